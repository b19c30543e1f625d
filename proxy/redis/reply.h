/* reply.h - writes the replies to Redis commands that the proxy answers itself.
 *
 * A client that asks what it talks to gets the answers of a standalone Redis.
 *
 * Threads:   the worker's own.
 * Ownership: replies are appended to the caller's buffer.
 */
#ifndef TWINRING_PROXY_REDIS_REPLY_H
#define TWINRING_PROXY_REDIS_REPLY_H

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_version.h"
#include "proxy/session/local.h"

struct local_reply {
	struct local_env *env;
	const struct command *cmd;
	struct scratch *out;
	bool ask_servers;    /* LOCAL_ASK            */
	bool wrong_password; /* LOCAL_WRONG_PASSWORD */
};

/* "-ERR ..."; the code is part of the text. What the text quotes may hold line ends. */
void put_error(struct local_reply *a, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void put_status(struct local_reply *a, const char *text);
void put_int(struct local_reply *a, int64_t v);
void put_bulk(struct local_reply *a, const char *text);
void put_nil(struct local_reply *a);
void put_array(struct local_reply *a, uint64_t n);
/* Maps and sets in RESP3; arrays, of twice as many in case of a map, in RESP2. */
void put_map(struct local_reply *a, uint64_t pairs);
void put_set(struct local_reply *a, uint64_t n);
/* For people: a verbatim string in RESP3, a bulk in RESP2. */
void put_text(struct local_reply *a, struct slice text);

/* The version that the proxy names for its servers. */
void local_version_text(const struct local_env *env, char out[REDIS_VERSION_BYTES]);

/* Argument i of the command; cmd->argc was checked. */
static inline struct slice arg(const struct local_reply *a, uint32_t i)
{
	return a->cmd->argv[i];
}

/* -?[0-9]+ within 64 bits, nothing else. */
bool arg_integer(struct slice s, int64_t *value_out);
/* Returns Redis' error for a timeout that is out of range, or NULL. */
const char *arg_timeout_error(long double ms);
/* Converts a valid timeout. Returns 0, which means none, also for one of many thousand years. */
uint64_t arg_timeout_us(long double ms);

#endif
