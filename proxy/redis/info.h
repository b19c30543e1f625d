/* info.h - INFO and CONFIG GET: the proxy's part, and how the servers' replies join it.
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
	struct slice own; /* of local_redis()           */
	/* Concatenated. An integer after a reply is the number of that server's keys without our
	 * own. */
	struct slice replies;
	uint8_t resp;	    /* 2 or 3; of all the replies */
	uint32_t database;  /* as the client calls it     */
	bool has_databases; /* client_has_databases() */
};

/* Write both as one reply: sums, the oldest version, and what is the same on all servers. */
void local_redis_complete(const struct local_told *t, struct scratch *out);

/* What several servers are asked for a client's INFO. */
struct info_question {
	/* The one section that the client wants of them. For several it is "all", or "" for the
	 * default ones: Redis 6 takes only one. */
	const char *section;
	bool has_keyspace; /* the client wants that section */
};

struct info_question info_question_of(const struct command *cmd);
/* local_redis_complete() for INFO, with the result of info_sums_put() in place of t->replies. */
void info_complete(const struct local_told *t, struct slice sums, bool has_keyspace,
		   struct scratch *out);

#endif
