/* redis_needs.h - the commands that a ring change sends to Redis servers, and a test of whether a
 * server allows them (the "trial").
 *
 * A managed Redis service may not offer some of these commands, and an ACL may forbid some. The
 * trial runs each command once, on special test keys. A single script writes these keys and deletes
 * them again, so no client sees them. That script can write even on a server that has reached
 * maxmemory. deploy/doc/reference/servers.md lists the same commands.
 *
 * Threads:   the event loop's thread.
 * Ownership: the caller owns a trial. The trial must last until its connection is freed.
 * Errors:    if the connection breaks, the result is incomplete: begin again after reconnecting.
 */
#ifndef TWINRING_AGENT_SERVER_REDIS_NEEDS_H
#define TWINRING_AGENT_SERVER_REDIS_NEEDS_H

#include "common/client/server_conn.h"
#include "common/base/scratch.h"
#include "common/proto/redis/codec_resp.h"

/* What a command is needed for. */
enum redis_need {
	NEED_ALWAYS,  /* for every ring change */
	NEED_STRINGS, /* this need and the next three: to copy keys of that type without DUMP */
	NEED_LISTS,
	NEED_SORTED_SETS,
	NEED_STREAMS,
	NEED_DUMPS,	  /* to copy a whole key with DUMP and RESTORE */
	NEED_FIELD_TTLS,  /* to copy the TTLs of hash fields */
	NEED_MEMBER_TTLS, /* to copy the TTLs of set members */
	NEED_BLESS,	  /* to copy the flags that protect keys from eviction */
	NEED_ANY_KEY,	  /* to access every key; refused if an ACL limits the user to some keys */
	NEED_KILL,	  /* to close the connections of deregistered proxies */
	NEED_TRACKING,	  /* to be notified of new keys */
	NEED_INFO,
	NEED_TOKENS, /* to notice a restart without INFO */
	NEED_SNAPSHOTS,
	NEED_FUNCTIONS,
	NEED_QUIET, /* to hide the keyspace notifications that moving a key causes */
	NEED_USAGE, /* to keep the idle times or frequencies of keys */
	NEED_MAX
};

enum trial_place { IN_SCRIPT, ALONE };

struct needed_command {
	const char *command;
	const char *arguments; /* each argument has a space in front */
	enum redis_need need;
	enum trial_place place;
};

/* Returns the trial's command number `index`, counted from 0, or NULL after the last one. */
const struct needed_command *redis_needed_command(size_t index);

/* What one server has refused. */
struct redis_lacks {
	char commands[NEED_MAX][200]; /* the refused commands, such as "XADD, XDEL", or "" */
	char error[160];	      /* the first error reply to a command of NEED_ALWAYS */
};

struct redis_trial {
	struct redis_lacks lacks;
	/* a DUMP of a small string, which shows this server's format; may be empty */
	struct scratch dump;
	size_t next; /* where to look in the table of commands when the next answer arrives */
	/* the server was too busy to answer some commands, so `lacks` is not complete */
	bool met_busy_server;
};

/* Send the trial. There is no callback: `t` is complete once any later request on `c` has been
 * answered. */
void redis_trial_begin(struct redis_trial *t, struct server_conn *c);
void redis_trial_fini(struct redis_trial *t);

static inline bool redis_lacks(const struct redis_lacks *l, enum redis_need need)
{
	return l->commands[need][0] != '\0';
}

/* True if the need is for something that keys have only on newer servers. */
static inline bool redis_need_is_attribute(enum redis_need need)
{
	return need == NEED_FIELD_TTLS || need == NEED_MEMBER_TTLS || need == NEED_BLESS;
}

/* Returns the Redis type, as TYPE names it, that this need is about. Returns NULL if the need is
 * not about one type. */
const char *redis_need_type(enum redis_need need);

/* The next two functions detect restarts of a server that does not allow INFO. redis_load_token()
 * loads a unique script, the "token", and `fn` gets the script's SHA-1. If the script is later
 * gone, either the server has restarted or a client has sent SCRIPT FLUSH. */
void redis_load_token(struct server_conn *c, server_answer_fn fn, void *ctx);
/* Ask whether the server still has the token `sha`. The reply is RESP_SCRIPT_FOUND if the token is
 * there, and a different array if it is gone. The reply can also be an error. */
void redis_find_token(struct server_conn *c, struct slice sha, server_answer_fn fn, void *ctx);

#endif
