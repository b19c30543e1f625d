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

/* INFO and CONFIG GET: our own answer, and the servers'. */
struct local_told {
	const struct op_info *info;
	const struct pool_spec *pool;
	struct slice own; /* the reply of local_redis() */
	/* The servers' replies, concatenated. An integer after a reply is the number of that
	 * server's keys, not counting our reserved keys. */
	struct slice replies;
	uint8_t resp;	    /* 2 or 3; of all the replies */
	uint32_t database;  /* the database's number as the client knows it */
	bool has_databases; /* client_has_databases() */
};

/* Merge our answer and the servers' into one reply. It has sums, the oldest version, and the values
 * on which all servers agree. */
void local_redis_complete(const struct local_told *t, struct scratch *out);

/* What several servers are asked for a client's INFO. */
struct info_question {
	/* The section that the client wants from the servers. Redis 6 takes only one, so for
	 * several sections this is "all", or "" for the default ones. */
	const char *section;
	bool has_keyspace; /* the client wants the section Keyspace */
};

struct info_question info_question_of(const struct command *cmd);
/* local_redis_complete() for INFO, with the result of info_sums_put() in place of t->replies. */
void info_complete(const struct local_told *t, struct slice sums, bool has_keyspace,
		   struct scratch *out);

#endif
