/* agent_config.h - the agent's configuration: its file, in YAML or JSON, and its command line.
 *
 * Threads:   a loaded configuration never changes. agent_options_parse(): only the main thread.
 * Ownership: the caller frees it with agent_config_free(); options borrow texts of argv.
 * Errors:    every problem is reported, with line and column or the name of the option.
 */
#ifndef TWINRING_AGENT_CONFIG_AGENT_CONFIG_H
#define TWINRING_AGENT_CONFIG_AGENT_CONFIG_H

#include <stdbool.h>
#include <stdio.h>

#include "common/model/config.h"
#include "common/model/document/settings.h"

/* --- the command line of twinring-agent ---------------------------------------------------- */

/* Options of the command line replace those of the file. agent_config_load() checks both with the
 * same tables. */

#define AGENT_CONFIG_FILE "/etc/twinring/agent.yml"

struct agent_options {
	bool help; /* for agent_options_inform(), like `version`                   */
	bool version;
	bool test_config;	 /* say whether the configuration is right, and exit */
	bool dump_config;	 /* print the effective configuration, and exit      */
	bool daemonize;		 /* go to the background                             */
	bool leave;		 /* tell the agent that runs here to leave for good  */
	const char *config_file; /* NULL: not given; AGENT_CONFIG_FILE, if it exists */
	const char *pid_file;	 /* NULL: none                                       */

	/* These replace options of the file; NULL: not given. */
	const char *source;
	const char *id;
	const char *role;
	const char *run_dir;
	const char *state_dir;
	const char *metrics;
	const char *log_level;
	const char *log_file;
};

/* false: the reason and the usage were written to `messages`; exit with 1. */
bool agent_options_parse(int argc, char **argv, struct agent_options *out, FILE *messages);

/* Print --help or --version, if given, to `out`. true: exit with 0. */
bool agent_options_inform(const struct agent_options *o, FILE *out);

enum agent_source_kind { AGENT_SOURCE_ZK, AGENT_SOURCE_FILE };

struct agent_source {
	enum agent_source_kind kind;
	char *text;	   /* as typed: "zk:HOST:PORT,.../chroot" or "file:DIR"; never NULL */
	const char *where; /* the part after the kind: servers and chroot, or the directory */
};

/* A secret and the file, private to its owner, that it was read from. */
struct agent_secret {
	char *path; /* NULL: none */
	char *text; /* without the end of its line; NULL: none */
};

struct text_list {
	char **items; /* `count` of them and a NULL; NULL: none */
	uint32_t count;
};

struct webhook_spec {
	char *url;		 /* http or https */
	struct text_list events; /* empty: all */
	uint32_t timeout_ms;
	struct agent_secret secret; /* signs the body */
};

/* Files for clients that shard by themselves; "{pool}" in a path stands for the pool's name. */
struct output_spec {
	char *pool;		  /* "*": every pool */
	char *ketama;		  /* path or NULL */
	char *nutcracker;	  /* path or NULL */
	char *listen;		  /* where a nutcracker that uses the file is to listen */
	struct text_list command; /* run after a change */
};

struct agent_config {
	struct agent_source source;
	struct agent_secret digest; /* "user:password" */
	uint32_t session_timeout_ms;
	char *id, *host; /* never NULL */
	char *rack;	 /* NULL: not known */
	bool nanny;
	bool coordinator; /* may be elected */
	char *run_dir, *state_dir;
	char *scripts_dir;	    /* NULL: no health scripts */
	struct listen_spec metrics; /* text NULL: off */
	char *log_file;		    /* NULL: stderr */
	uint32_t log_level;
	uint32_t confirm_ms;	/* how often the agent asks the store whether its data is current */
	uint32_t ring_grace_ms; /* unused ring bodies are deleted after this time */
	uint32_t deregister_after_ms; /* silent agents are deregistered after this time; 0: never */
	uint32_t reread_ms;	      /* how often the whole tree is read again */
	uint32_t cache_max_age_ms;    /* no proxy starts with an older topology; 0: any age */
	struct webhook_spec *webhooks;
	uint32_t webhook_count;
	struct output_spec *outputs;
	uint32_t output_count;
};

/* Read the file and the command line. *issues_out has every problem, with file:line:column or the
 * name of the option; *config_out is NULL if one of them is an error. Without o->config_file the
 * default file is read, if it exists. */
enum err agent_config_load(const struct agent_options *o, struct agent_config **config_out,
			   struct config_issues *issues_out);
/* The same from memory; `label` stands for the file name in messages. */
enum err agent_config_parse(const char *text, size_t n, const char *label,
			    const struct agent_options *o, struct agent_config **config_out,
			    struct config_issues *issues_out);

/* The effective configuration, defaults included, secrets left out: a new reference. */
json_t *agent_config_to_json(const struct agent_config *c);

/* Every option there is, in Markdown. */
void agent_config_document(FILE *out);

/* Sets *c to NULL; NULL is a no-op. */
void agent_config_free(struct agent_config **c);

/* --- the options of the agent's configuration, as tables for settings.h -------------------- */

enum { WEBHOOKS_MAX = 64, OUTPUTS_MAX = 256 };

extern const struct settings agent_settings;   /* struct agent_config */
extern const struct settings webhook_settings; /* struct webhook_spec */
extern const struct settings output_settings;  /* struct output_spec  */

/* --- kinds of values that only the agent's configuration has ------------------------------- */

enum { AGENT_ID_MAX = 128, AGENT_SECRET_MAX = 4096, TEXT_LIST_MAX = 64 };

/* `set` of those with a secret reads the file. */
extern const struct setting_ops agent_source_ops;  /* struct agent_source                  */
extern const struct setting_ops agent_secret_ops;  /* struct agent_secret                  */
extern const struct setting_ops agent_digest_ops;  /* the same, and it is user:password    */
extern const struct setting_ops agent_id_ops;	   /* char *: a name for a node in the tree */
extern const struct setting_ops agent_url_ops;	   /* char *                               */
extern const struct setting_ops agent_path_ops;	   /* char *: absolute                     */
extern const struct setting_ops agent_command_ops; /* struct text_list: a program's words  */
extern const struct setting_ops agent_events_ops;  /* struct text_list: names, or `all`    */

/* Why `id` cannot be an agent's id, as static text; NULL: it can. */
const char *agent_id_fault(const char *id);

/* Read a file that has one secret. false: `why` has the reason. */
bool agent_secret_read(const char *path, char **text_out, char *why, size_t cap);

/* --- events, for webhooks and for the log in the tree -------------------------------------- */

/* clang-format off */
#define AGENT_EVENT_TABLE(X)                                                                      \
	X(APPLIED,     "applied",     "the coordinator made a spec the state of its pool")         \
	X(REFUSED,     "refused",     "the coordinator refused a spec")                            \
	X(EJECTED,     "ejected",     "a server left its pool's ring")                             \
	X(RETURNED,    "returned",    "a server is back in its pool's ring")                       \
	X(QUARANTINED, "quarantined", "an ejected server stays out until an operator acts")        \
	X(STATE_BROKEN, "state broken", "a pool's state is invalid; the coordinator waits for an operator")                                                                              \
	X(STATE_WHOLE, "state whole", "the pool's state is valid again")                                                 \
	X(PUT_BACK,    "put back",    "the tree had an older state than the agents; it has the newer one again")                                                                                 \
	X(TRANSITION_BEGUN, "transition begun", "a pool begins to get another ring")             \
	X(STEP,        "step",        "a transition entered its next phase")                                  \
	X(TRANSITION_DONE, "transition done", "the new ring is in force")                                     \
	X(TRANSITION_UNDONE, "transition undone", "the old ring stays in force")                     \
	X(BIG_KEY,     "big key",     "the new server cannot hold a key, so it stays where it is; " \
	  "a store's transition waits")                                                            \
	X(GIVEN_UP,    "keys given up", "a cache stopped moving its keys: says how many become misses") \
	X(SWEEP_UNFINISHED, "sweep unfinished", "a transition ended, and a server may still have old copies") \
	X(SWEPT,       "swept",       "the old copies at such a server are deleted")               \
	X(EMPTIED,     "emptied",     "such a server was emptied, as it takes over keys of an ejected one") \
	X(RESTARTED,   "server restarted", "a server restarted while keys move: the transition is paused")             \
	X(PANIC_BEGUN, "panic begun", "more servers of a pool are bad than may be ejected")        \
	X(PANIC_ENDED, "panic ended", "fewer servers of the pool are bad again")                                                 \
	X(BLIND_BEGUN, "blind begun", "too few nannies vote to eject a pool's servers")            \
	X(BLIND_ENDED, "blind ended", "enough nannies vote again")                                                 \
	X(DEREGISTERED, "deregistered", "an agent was silent for `deregister_after_ms`: no change waits for it any more") \
	X(STORE_LOST,  "store lost",  "this agent has no connection to the store")                 \
	X(STORE_BACK,  "store back",  "this agent is connected to the store again")                                          \
	X(TREE_REFUSED, "tree refused", "this agent cannot follow the tree and keeps the last good one") \
	X(TREE_GOOD,   "tree good",   "this agent follows the tree again")
/* clang-format on */

enum agent_event {
#define AGENT_EVENT_ENUM(id, name, help) AGENT_EVENT_##id,
	AGENT_EVENT_TABLE(AGENT_EVENT_ENUM)
#undef AGENT_EVENT_ENUM
	    AGENT_EVENT_MAX
};

/* NULL beyond the last. */
const char *agent_event_name(unsigned event);
const char *agent_event_help(unsigned event);

#endif
