/* dual_redis.h - handles requests to a Redis pool while its keys move to other servers.
 * dual_redis.c has the rules for each phase of the ring change.
 *
 * A ring change goes through phases (enum phase). Keys move in DUAL. In STABLE and PREPARE, the
 * keys still belong to their old servers. A struct dual_way describes the move of one key: its
 * source, its owner and its phase.
 *
 * Threads:   the worker's own.
 * Ownership: a request belongs to its flow until it is answered.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_DUAL_REDIS_H
#define TWINRING_PROXY_ROUTES_MOVING_DUAL_REDIS_H

#include "proxy/routes/moving/dual.h"

/* The error text after "-TRYAGAIN " for a request that has timed out because its key is large, and
 * is still being copied. */
#define REDIS_STILL_MOVING "the key is large, and is still being moved"

/* Send a request for a moving key. The request gets exactly one answer, later. Do not call it in
 * the phase STABLE. In the phase PREPARE, call it only if this proxy is fenced. */
void dual_redis_send(const struct dual_way *way, struct request *req);

/* Send an MGET whose keys all have the source and owner of `way`, without splitting it into single
 * keys. The phase must be DUAL, and read_run_takes_groups() must be true for the request. */
void dual_redis_send_group(const struct dual_way *way, struct request *req);

/* True if sending `req` straight to its server could let it overtake other requests of its client.
 * `req` then needs a flow to keep its place in the order, even if its key is not moving. There are
 * two cases:
 * - The client has an earlier flow.
 * - `req` is one part of a split request, whose other parts may need a flow. */
bool dual_redis_must_wait(struct core *core, const struct request *req);
/* Send `req` to `owner`, after all earlier requests of its client. The request's key is not
 * moving. */
void dual_redis_wait(const struct transition *t, const struct server_pool *pool, struct dest *owner,
		     struct request *req);

/* True if the key is known to have moved, so that a write may go straight to the owner. For a
 * script, set `with_tag`: all keys with the same hash tag must then have moved too. */
bool dual_redis_has_arrived(struct core *core, const struct dual_way *way, struct slice key,
			    bool with_tag);
/* True if the transaction runs a script. `transaction` has MULTI and the commands after it. */
bool dual_redis_has_script(struct slice transaction);

/* True if the ring change alters the pool's hash tag setting, and `req` runs a script, alone or in
 * a transaction. A script may use undeclared keys that have the same tag as its declared keys.
 * While the hash tag setting changes, the undeclared keys may be on any server, even if the
 * declared keys do not move. */
bool dual_redis_is_retagged(const struct server_pool *pool, const struct request *req);
/* Send a request that has one key. dual_redis_is_retagged() must be true for the request. Returns
 * false, and sends nothing, if the current phase needs no special handling for it. */
bool dual_redis_send_retagged(const struct route *r, struct request *req);

/* True if all keys of the command share one server in the old ring, and also share one server in
 * the new ring. While the hash tag setting is changing, a weaker condition is enough: one server
 * must be responsible for all the keys at this moment. */
bool dual_redis_have_one_owner(const struct route *r, struct snapshot_view *view,
			       const struct command *cmd);
/* Send a request that has several keys, or that goes to all servers. This is
 * route_ops.send_keys. */
bool dual_redis_send_keys(const struct route *r, struct request *req, const struct command *cmd);
/* Send a transaction (RESP_TRANSACTION_PARTS) whose keys all have the same owner. The keys are
 * first moved to that owner, and the commands then run there together. If the transaction can take
 * the normal path, this function sends nothing and returns false. That happens, for example, if no
 * key is moving and the client has no earlier flow. */
bool dual_redis_send_together(const struct route *r, struct request *req);

#endif
