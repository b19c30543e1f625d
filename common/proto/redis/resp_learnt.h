/* resp_learnt.h - Redis commands that our table lacks, as servers describe them: those of modules,
 * of newer versions, and renamed ones.
 *
 * A server's reply to COMMAND INFO says whether a command writes, and which arguments are keys.
 * That makes a row like those in resp_commands.def. Refused is what would change a connection that
 * clients share, what administers servers, and, with several servers, what has no keys. Unless it
 * is a module's, a command without keys must also read or write. A module's @dangerous command
 * needs allow_flush, unless it only reads.
 *
 * Threads:   a table belongs to one worker.
 * Ownership: the table's. Rows stay until learnt_free(), as requests point to them.
 * Errors:    what no server has described is refused, and asked for again a second later.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_RESP_LEARNT_H
#define TWINRING_COMMON_PROTO_REDIS_RESP_LEARNT_H

#include "common/proto/redis/resp_commands.h"
#include "common/proto/redis/resp_description.h"

enum {
	LEARNT_NAME_BYTES = 64,
	LEARNT_MAX = 2000, /* of one worker; Redis with its modules has some 500 */
};

struct learnt;		/* a command  */
struct learnt_commands; /* all of them */

enum learnt_state {
	LEARNT_NEW,   /* ask a server: learnt_ask()              */
	LEARNT_ASKED, /* one was asked, and has not answered yet */
	/* If servers answer differently, the later one of these counts: */
	LEARNT_FAILED,	  /* no server could be asked                */
	LEARNT_UNKNOWN,	  /* servers do not know it either           */
	LEARNT_FORBIDDEN, /* the pool's user may not ask */
	LEARNT_GOOD,	  /* there is a row                          */
};

struct learnt_commands *learnt_new(void);
void learnt_free(struct learnt_commands **all);

/* What is known of the command in cmd->argv? `pool`: codec_limits.pool; servers of another may mean
 * something else by the same name. Sets *row_out with LEARNT_GOOD. */
enum learnt_state learnt_find(const struct learnt_commands *all, uint64_t pool,
			      const struct command *cmd, const struct resp_command **row_out);

/* After LEARNT_NEW: append the question for the servers of the pool. The reply that counts goes to
 * learnt_tell(), once. */
struct learnt *learnt_ask(struct learnt_commands *all, uint64_t pool, const struct command *cmd,
			  struct scratch *question);
/* `reply`: whole, legal, RESP2; empty: there was none. */
void learnt_tell(struct learnt *l, struct slice reply);
/* The state that learnt_tell() would give a command. */
enum learnt_state learnt_judge(struct slice reply);
/* The route of the row that this description would make. OP_REFUSED: no pool forwards it. */
enum op_route learnt_route_of(const struct description *d);

/* For once a second: what servers did not know, they may know now. */
void learnt_forget_unknown(struct learnt_commands *all);

/* The command of our table that servers have renamed to this learnt row, or else RESP_LEARNT. */
enum resp_id learnt_original(const struct resp_command *row);
/* The ACL categories of a learnt row, for redis_user_may_run_learnt(). */
uint32_t learnt_categories(const struct resp_command *row);

/* Set the keys of `cmd`, whose row was learnt. May grow p->argv, which cmd->argv must be. False:
 * its arguments are not what the server has described. */
bool learnt_find_keys(const struct resp_command *row, struct parser *p, struct command *cmd);

#endif
