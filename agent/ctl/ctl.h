/* ctl.h - the parts that all commands of twinringctl use.
 *
 * Threads:   one; calls block.
 * Ownership: see each type.
 * Errors:    the function that finds an error prints it on stderr and returns the exit status. Its
 *            callers return that status and print nothing.
 */
#ifndef TWINRING_AGENT_CTL_CTL_H
#define TWINRING_AGENT_CTL_CTL_H

#include <jansson.h>

#include "agent/ctl/agent_defaults.h"
#include "agent/store/store_client.h"
#include "agent/view/view.h"

enum ctl_exit {
	CTL_OK,
	CTL_FAILED,
	CTL_USAGE,
	CTL_REFUSED,  /* refused: nothing was changed                    */
	CTL_CONFLICT, /* somebody else changed it again and again        */
	CTL_AWAY,     /* the store cannot be reached                     */
};

/* The options of all commands. Texts are borrowed from the command line or the environment. */
struct ctl {
	const char *source;		/* "zk:..." or "file:..."; NULL: not given     */
	const char *digest_file;	/* NULL: none                                  */
	const char *run_dir;		/* where the proxies' control sockets are      */
	const char *agent_file;		/* of --agent-config; NULL: not given           */
	struct agent_defaults defaults; /* what the agent's file says; owned   */
	uint32_t timeout_ms;
	bool has_digest; /* ctl_open() has logged in with one           */
	bool json;
	bool dry_run;
	bool secrets;		     /* print passwords as they are                 */
	bool allows_open_tree;	     /* --open, or TWINRING_OPEN_TREE=1 */
	bool makes_tree;	     /* the command's                               */
	struct store_client *client; /* NULL until ctl_open()                       */
};

enum { CTL_OPERANDS_MAX = 256, CTL_OPTIONS_MAX = 32 };

struct ctl_option {
	const char *name; /* without the dashes; NULL ends a table  */
	char letter;	  /* 0: none                                */
	const char *arg;  /* what follows; NULL: nothing            */
	const char *help;
};

struct args {
	const struct ctl_command *command;
	const char *operands[CTL_OPERANDS_MAX];
	unsigned count;
	const char *values[CTL_OPTIONS_MAX]; /* as in command->options; NULL: not given */
};

/* What the shell offers for an operand. */
enum operand { OPERAND_NONE, OPERAND_POOL, OPERAND_FILE };

/* An option with which `operands` begins, as in "--from FILE NAME", is required. */
struct ctl_command {
	const char *name;		  /* "pool add": one word or two             */
	const char *operands;		  /* "NAME [KEY=VALUE]...", for people       */
	const char *help;		  /* one line                                */
	const char *more;		  /* paragraphs for --help, or NULL          */
	unsigned least, most;		  /* operands                                */
	enum operand first;		  /* what the first operand is               */
	bool writes;			  /* takes --dry-run                         */
	bool makes_tree;		  /* the source may be empty as yet          */
	bool hidden;			  /* neither in --help nor in the completion */
	const struct ctl_option *options; /* its own, or NULL             */
	enum ctl_exit (*run)(struct ctl *c, const struct args *a);
};

/* False: the source is a directory that does not exist. ZooKeeper is not asked. */
bool ctl_tree_exists(const struct ctl *c);
/* Connect to the store, if that was not done before. */
enum ctl_exit ctl_open(struct ctl *c);
/* Give the options that are not given the values of the agent's configuration. */
enum ctl_exit ctl_take_defaults(struct ctl *c);
/* If ZooKeeper has refused a call, say that the tree is closed, and what opens it. */
void ctl_explain_refusal(const struct ctl *c);
/* The exit status for this answer of the store. Prints the error, if there is one, with `path`. */
enum ctl_exit ctl_exit_of(enum store_rc rc, const char *path);

/* Every pool of the tree, or only `pool` unless that is NULL. Says what is wrong. */
enum ctl_exit views_read(struct ctl *c, const char *pool, unsigned parts, struct pool_views *out);
/* Can a pool have this name? Says why not. */
bool view_name_ok(const char *pool);
/* As hosts_read() and tree_status_read(), and says what is wrong. */
enum ctl_exit agents_read(struct ctl *c, struct arena *a, int64_t wanted,
			  struct host_statuses *out);
enum ctl_exit report_read(struct ctl *c, const char *pool, enum client_watch watch,
			  struct fleet_status *out);
/* Refuses if a host is silent. `danger` says what that host would do: "would ...". */
enum ctl_exit agents_check_live(struct ctl *c, const char *danger);

/* Print "twinringctl: ..." on stderr, without control characters. */
void ctl_say(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* --- commands that go on until Ctrl-C ------------------------------------------------------ */

/* From now on SIGINT and SIGTERM end follow_wait instead of the process. */
void follow_begin(void);
void follow_end(void);
/* Has such a signal come? */
bool follow_is_stopped(void);
/* Go on after this error? Yes, if the store may come back. */
bool follow_goes_on(const struct ctl *c, enum ctl_exit last);
/* Wait until a watched node changes, for `most_ms` (0: as long as it takes). False: Ctrl-C. Without
 * a source: wait for `most_ms`. */
bool follow_wait(struct ctl *c, uint32_t most_ms);

#endif
