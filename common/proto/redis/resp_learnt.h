/* resp_learnt.h - Redis commands that our table lacks, as servers describe them: those of modules,
 * of newer versions, and renamed ones.
 *
 * A server's reply to COMMAND INFO says whether a command writes, and which arguments are keys.
 * That makes a row like those in resp_commands.def. Refused is what would change a connection that
 * clients share, what administers servers, and, with several servers, what has no keys.
 *
 * Threads:   a table belongs to one worker.
 * Ownership: the table's. Rows stay until learnt_free(), as requests point to them.
 * Errors:    what no server has described is refused, and asked for again a second later.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_RESP_LEARNT_H
#define TWINRING_COMMON_PROTO_REDIS_RESP_LEARNT_H

#include "common/proto/redis/resp_commands.h"

struct learnt;		/* a command  */
struct learnt_commands; /* all of them */

enum learnt_state {
	LEARNT_NEW,	/* ask a server: learnt_ask()              */
	LEARNT_ASKED,	/* one was asked, and has not answered yet */
	LEARNT_GOOD,	/* there is a row                          */
	LEARNT_UNKNOWN, /* servers do not know it either           */
	LEARNT_FAILED,	/* no server could be asked                */
};

struct learnt_commands *learnt_new(void);
void learnt_free(struct learnt_commands **all);

/* What is known of the command in cmd->argv? `pool`: codec_limits.pool; servers of another may mean
 * something else by the same name. Sets *row_out with LEARNT_GOOD. */
enum learnt_state learnt_find(const struct learnt_commands *all, uint64_t pool,
			      const struct command *cmd, const struct resp_command **row_out);

/* After LEARNT_NEW: append the question for a server of the pool. What the server says goes to
 * learnt_tell(), once. */
struct learnt *learnt_ask(struct learnt_commands *all, uint64_t pool, const struct command *cmd,
			  struct scratch *question);
/* `reply`: whole, legal, RESP2; empty: there was none, or an error. */
void learnt_tell(struct learnt *l, struct slice reply);

/* For once a second: what servers did not know, they may know now. */
void learnt_forget_unknown(struct learnt_commands *all);

/* Set the keys of `cmd`, whose row was learnt. May grow p->argv, which cmd->argv must be. False:
 * its arguments are not what the server has described. */
bool learnt_find_keys(const struct resp_command *row, struct parser *p, struct command *cmd);

#endif
