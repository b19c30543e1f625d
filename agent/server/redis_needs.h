/* redis_needs.h - the commands that a ring change sends to Redis servers, and a test of them (the
 * "trial").
 *
 * Managed servers do not have some commands, and ACLs forbid some. The trial runs each command
 * once, on keys of its own. One script writes and deletes these keys, so no client sees them, and
 * the trial also works on a full server. deploy/doc/reference/servers.md lists the same commands.
 *
 * Threads:   the loop's.
 * Ownership: the caller owns a trial. It must last until its connection is freed.
 * Errors:    if the connection breaks, the result is incomplete: begin again on the next one.
 */
#ifndef TWINRING_AGENT_SERVER_REDIS_NEEDS_H
#define TWINRING_AGENT_SERVER_REDIS_NEEDS_H

#include "common/client/server_conn.h"
#include "common/base/scratch.h"
#include "common/proto/redis/codec_resp.h"

/* What a command is needed for. */
enum redis_need {
	NEED_ALWAYS,
	NEED_STRINGS, /* to copy keys of this type by value */
	NEED_LISTS,
	NEED_SORTED_SETS,
	NEED_STREAMS,
	NEED_DUMPS,	 /* to copy a key in one piece                    */
	NEED_FIELD_TTLS, /* of hash fields                                */
	NEED_ANY_KEY,	 /* missing if an ACL limits the user to some keys */
	NEED_KILL,	 /* to close the connections of deregistered proxies */
	NEED_TRACKING,	 /* to be notified of new keys */
	NEED_INFO,
	NEED_TOKENS, /* to notice a restart without INFO */
	NEED_SNAPSHOTS,
	NEED_FUNCTIONS,
	NEED_QUIET, /* to hide the move from subscribers to keyspace notifications */
	NEED_USAGE, /* to keep the idle times or frequencies of keys */
	NEED_MAX
};

enum trial_place { IN_SCRIPT, ALONE };

struct needed_command {
	const char *command;
	const char *arguments; /* each has a space in front */
	enum redis_need need;
	enum trial_place place;
};

/* The commands of the trial, counted from 0. NULL: there are no more. */
const struct needed_command *redis_needed_command(size_t index);

/* What one server has refused. */
struct redis_lacks {
	char commands[NEED_MAX][200]; /* "XADD, XDEL"; "": none         */
	char error[160];	      /* its first error for NEED_ALWAYS */
};

struct redis_trial {
	struct redis_lacks lacks;
	struct scratch dump;  /* of a small string, in this server's format; empty: it gave none */
	size_t next;	      /* the row of the table that the next answer belongs to            */
	bool met_busy_server; /* some answers were inconclusive, so `lacks` is not complete */
};

/* Send the trial. `t` is complete when a request that is sent after this call is answered. */
void redis_trial_begin(struct redis_trial *t, struct server_conn *c);
void redis_trial_fini(struct redis_trial *t);

static inline bool redis_lacks(const struct redis_lacks *l, enum redis_need need)
{
	return l->commands[need][0] != '\0';
}

/* What TYPE returns for the keys that this need is about. NULL: the need is not about one type. */
const char *redis_need_type(enum redis_need need);

/* Detect restarts of a server without INFO: load a unique script, the "token". The answer is its
 * SHA-1. If a server has lost this script, it was restarted, or a client has sent SCRIPT FLUSH. */
void redis_load_token(struct server_conn *c, server_answer_fn fn, void *ctx);
/* Does the server still have that script? The answer is RESP_SCRIPT_FOUND, another array, or an
 * error. */
void redis_find_token(struct server_conn *c, struct slice sha, server_answer_fn fn, void *ctx);

#endif
