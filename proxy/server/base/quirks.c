#include "proxy/server/base/quirks.h"

#include <string.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/server/base/redirection.h"

enum {
	READONLY_PAUSE_US = 250000, /* limits reconnects to a server that stays a replica */
	READONLY_LOG_US = 60000000,
};

bool quirks_on_hangup(struct quirks *q, const struct server_pool *pool,
		      const struct pool_server *server, struct handshake_trial *trial,
		      enum handshake_step step)
{
	const bool tries_again = handshake_trial_on_hangup(&q->handshake, trial, step);
	if (trial->proven & ~q->logged_steps)
		log_notice(
		    "pool %s: server %s closes connections on %s; continuing without that command",
		    pool->spec->name, server->spec->ring_name, handshake_step_name(trial->proven));
	q->logged_steps |= trial->proven;
	return tries_again;
}

bool quirks_forgive_error(struct quirks *q, const struct server_pool *pool,
			  const struct pool_server *server, const struct op_info *info,
			  struct slice error)
{
	const enum handshake_step step = handshake_step_of(pool->spec, server->spec, info);
	if (step == HANDSHAKE_STATS) return !handshake_must_ask_again(error);
	if (step != HANDSHAKE_AUTH || !handshake_needs_no_password(error)) return false;
	if (!q->has_logged_password)
		log_warn(
		    "pool %s: server %s has no password; the pool's password guards only the proxy",
		    pool->spec->name, server->spec->ring_name);
	q->has_logged_password = true;
	return true;
}

/* Search the whole reply, because a script or a transaction puts other text in front of the
 * server's error. */
static bool contains(struct slice error, const char *text)
{
	return memmem(error.p, error.n, text, strlen(text)) != NULL;
}

void quirks_see_error(const struct server_pool *pool, const struct pool_server *server,
		      struct slice error)
{
	static const char *const signs[] = { "-MOVED ", "-ASK ", "-CLUSTERDOWN ", "-CROSSSLOT ",
					     "-ERR SELECT is not allowed in cluster mode" };
	for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++) {
		if (!slice_begins(error, slice_of(signs[i]))) continue;
		if (!__atomic_exchange_n(&server->stats->is_cluster_node, true, __ATOMIC_RELAXED))
			log_error("pool %s: server %s " CLUSTER_NODE_TEXT, pool->spec->name,
				  server->spec->ring_name);
	}
}

bool quirks_is_stray_redirection(const struct server_pool *pool, const struct op_info *info,
				 struct slice error)
{
	if (pool->slots != NULL || pool->codec->protocol != PROTOCOL_REDIS) return false;
	const enum redirection_kind kind = redirection_read(error).kind;
	/* Return false for a script, because it may return any error text itself. Return false for
	 * a transaction too, because it has several replies. */
	return (kind == REDIRECTION_MOVED || kind == REDIRECTION_ASK) &&
	       info->shape != REPLY_T_EXEC && info->id != RESP_LEARNT &&
	       resp_command_of(info)->rule != RULE_SCRIPT;
}

bool quirks_close_for_readonly(struct quirks *q, const struct server_pool *pool,
			       const struct pool_server *server, struct slice error,
			       uint64_t opened_us)
{
	if (!slice_begins(error, SLICE("-READONLY ")) &&
	    !contains(error, "READONLY You can't write"))
		return false;
	const uint64_t now = clock_now_us();
	if (q->readonly_us && opened_us >= q->readonly_us &&
	    now < q->readonly_us + READONLY_PAUSE_US)
		return false;
	q->readonly_us = now;
	if (!q->readonly_logged_us || now >= q->readonly_logged_us + READONLY_LOG_US) {
		q->readonly_logged_us = now;
		log_warn("pool %s: server %s is a read-only replica; connecting again",
			 pool->spec->name, server->spec->ring_name);
	}
	return true;
}

void quirks_forget(struct quirks *q, const struct pool_server *server)
{
	q->handshake = (struct handshake_quirks){ 0 };
	q->refuses_digests = false;
	__atomic_store_n(&server->stats->is_cluster_node, false, __ATOMIC_RELAXED);
}

enum err quirks_refusal_of(struct slice reply)
{
	static const struct {
		struct slice begin;
		enum err e;
	} known[] = {
		{ { "-NOAUTH ", 8 }, ERR_NOAUTH },
		{ { "-WRONGPASS ", 11 }, ERR_WRONGPASS },
		{ { "-ERR invalid password", 21 }, ERR_WRONGPASS }, /* before Redis 6.0 */
		{ { "-ERR AUTH ", 10 }, ERR_NO_PASSWORD },
		{ { "-ERR Client sent AUTH", 21 }, ERR_NO_PASSWORD }, /* before Redis 6.0 */
		{ { "-ERR SELECT is not allowed", 26 }, ERR_NO_DB },  /* a node of a cluster */
		{ { "-ERR DB index ", 14 }, ERR_NO_DB },
		{ { "CLIENT_ERROR unauthenticated", 28 }, ERR_NOAUTH },
		{ { "CLIENT_ERROR authentication failure", 35 }, ERR_WRONGPASS },
	};
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (slice_begins(reply, known[i].begin)) return known[i].e;
	return ERR_CONNECT;
}
