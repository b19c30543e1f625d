/* dual_redis.h - requests to a Redis pool while its keys move; dual_redis.c has the rules.
 *
 * Threads:   the worker's own.
 * Ownership: a request belongs to its flow until it is answered.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_DUAL_REDIS_H
#define TWINRING_PROXY_ROUTES_MOVING_DUAL_REDIS_H

#include "proxy/routes/moving/dual.h"

/* Behind "-TRYAGAIN ": the key exists, and a request has waited for its pieces as long as it may.
 */
#define REDIS_STILL_MOVING "the key is large, and is still being moved"

/* A request for a key that moves, in any phase but STABLE and an unfenced PREPARE. Exactly one
 * answer comes, later. */
void dual_redis_send(const struct dual_way *way, struct request *req);

/* An MGET in DUAL whose keys all go this way, and for which read_run_takes_groups() holds. */
void dual_redis_send_group(const struct dual_way *way, struct request *req);

/* True if `req` must be a flow even if its key needs none. That is so behind a flow of its client,
 * and for a part of a split request, whose other parts may need one. */
bool dual_redis_must_wait(struct core *core, const struct request *req);
/* A request for a key that stays, at the owner, behind all that its client has asked for before. */
void dual_redis_wait(const struct transition *t, const struct server_pool *pool, struct dest *owner,
		     struct request *req);

/* True if a write of the key may go straight to the owner. `with_tag`: the write is a script, which
 * needs all keys of the key's hash tag. */
bool dual_redis_has_arrived(struct core *core, const struct dual_way *way, struct slice key,
			    bool with_tag);
/* `transaction`: MULTI and its commands. */
bool dual_redis_has_script(struct slice transaction);

/* Is `req` a script, or a transaction with one, in a pool whose hash tag changes? Such a request
 * may need keys from all servers, even if the keys that it names stay. */
bool dual_redis_is_retagged(const struct server_pool *pool, const struct request *req);
/* Send such a request with one key. False: the phase has no rules for it. */
bool dual_redis_send_retagged(const struct route *r, struct request *req);

/* Do all its keys belong to one server, whichever ring is active when it runs? While the hash tag
 * changes, the present owner counts. */
bool dual_redis_have_one_owner(const struct route *r, struct snapshot_view *view,
			       const struct command *cmd);
/* A request with several keys, or for all servers: see route_type.send_keys. */
bool dual_redis_send_keys(const struct route *r, struct request *req, const struct command *cmd);
/* For RESP_TRANSACTION_PARTS whose commands have one owner: bring all their keys there, and run
 * them as one piece. False: nothing was sent, because no key has to wait. */
bool dual_redis_send_together(const struct route *r, struct request *req);

#endif
