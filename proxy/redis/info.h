/* info.h - INFO and CONFIG GET: the proxy's part of the reply, and how the servers' replies are
 * merged into it.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_INFO_H
#define TWINRING_PROXY_REDIS_INFO_H

#include "proxy/redis/reply.h"

void answer_config_get(struct local_reply *a);
void answer_info(struct local_reply *a);
void answer_role(struct local_reply *a);
/* True if this INFO asks for the section `name`, which is in lower case. */
bool info_wants_section(const struct command *cmd, const char *name);

/* The parts from which the reply to INFO or CONFIG GET is merged. */
struct local_told {
	const struct op_info *info;
	const struct pool_spec *pool;
	struct slice own; /* the proxy's own part: the reply of local_redis() */
	/* The servers' replies, concatenated. A server's reply may be followed by an integer: the
	 * number of keys on that server, not counting Twinring's internal keys. */
	struct slice replies;
	uint8_t resp;	    /* the RESP version of all these replies: 2 or 3 */
	uint32_t database;  /* the database's number as the client knows it */
	bool has_databases; /* the client selects the server's own databases (server_database.h) */
};

/* Merge the proxy's answer and the servers' answers into one reply. Amounts are summed. For a
 * version, the oldest is shown. Any other value is shown only if all servers agree on it. */
void local_redis_complete(const struct local_told *t, struct scratch *out);

/* What the proxy asks the servers for a client's INFO, in a pool of several servers. */
struct info_question {
	/* The argument of INFO. Redis 6 accepts only one argument, so `section` is:
	 * - the section's name, if exactly one section is needed from the servers;
	 * - "", if the default sections are enough;
	 * - "all" otherwise. */
	const char *section;
	bool has_keyspace; /* the client wants the section Keyspace */
};

struct info_question info_question_of(const struct command *cmd);
/* Like local_redis_complete(), for INFO. It ignores t->replies, and takes the servers' part from
 * `sums`, the output of info_sums_put(). */
void info_complete(const struct local_told *t, struct slice sums, bool has_keyspace,
		   struct scratch *out);

#endif
