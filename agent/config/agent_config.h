/* agent_config.h - the agent's configuration: its file, in YAML or JSON, with the options of the
 * command line put over it.
 *
 * Threads:   a loaded configuration never changes.
 * Ownership: the caller frees it with agent_config_free().
 * Errors:    every problem is reported, with line and column or the name of the option.
 */
#ifndef TWINRING_AGENT_CONFIG_AGENT_CONFIG_H
#define TWINRING_AGENT_CONFIG_AGENT_CONFIG_H

#include <stdbool.h>
#include <stdio.h>

#include "agent/config/agent_options.h"
#include "agent/config/agent_values.h"
#include "common/model/config.h"
#include "common/model/document/settings.h"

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

enum nanny_role { NANNY_AUTO, NANNY_ALWAYS, NANNY_NEVER };

/* As the file has it: "auto", true or false. A new reference. */
json_t *nanny_role_json(enum nanny_role role);

struct agent_config {
	struct agent_source source;
	struct agent_secret digest; /* "user:password" */
	uint32_t session_timeout_ms;
	bool states_session; /* the file has that option */
	char *id, *host;     /* never NULL */
	char *rack;	     /* NULL: not known */
	enum nanny_role nanny;
	bool coordinator; /* may be elected */
	char *run_dir, *state_dir;
	char *scripts_dir;	    /* NULL: no health scripts */
	struct listen_spec metrics; /* text NULL: off */
	char *log_file;		    /* NULL: stderr */
	uint32_t log_level;
	uint32_t confirm_ms;	/* how often the agent asks the store whether its data is current */
	uint32_t ring_grace_ms; /* unused ring bodies are deleted after this time */
	uint32_t deregister_after_ms; /* silent agents are deregistered after this time; 0: never */
	uint32_t leave_at_stop_ms;    /* after TERM, wait so long to deregister; 0: do not */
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

#endif
