/* dual_redis.h - requests to a Redis pool while its keys move. dual_redis.c has the rules, and
 * redis_flow.h defines the terms.
 *
 * Threads:   the worker's own.
 * Ownership: a request belongs to its flow until it is answered.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_DUAL_REDIS_H
#define TWINRING_PROXY_ROUTES_MOVING_DUAL_REDIS_H

#include "proxy/routes/moving/dual.h"

/* The text after "-TRYAGAIN " for a request that has timed out while its key is copied in
 * pieces. */
#define REDIS_STILL_MOVING "the key is large, and is still being moved"

/* Send a request for a moving key. Not for the phase STABLE, nor for PREPARE unless this proxy is
 * fenced. The request gets exactly one answer, later. */
void dual_redis_send(const struct dual_way *way, struct request *req);

/* Send an MGET in the phase DUAL whose keys all have the source and owner of `way`.
 * read_run_takes_groups() must be true for it. */
void dual_redis_send_group(const struct dual_way *way, struct request *req);

/* True if `req` must become a flow even if its own key needs none. That is so if its client has an
 * earlier flow, or if `req` is part of a split request whose other parts may need one. */
bool dual_redis_must_wait(struct core *core, const struct request *req);
/* Send a request for a key that is not moving to `owner`, after all earlier requests of its
 * client. */
void dual_redis_wait(const struct transition *t, const struct server_pool *pool, struct dest *owner,
		     struct request *req);

/* True if a write of the key may go straight to the owner. `with_tag` is true for a script, which
 * needs all keys with the key's hash tag. */
bool dual_redis_has_arrived(struct core *core, const struct dual_way *way, struct slice key,
			    bool with_tag);
/* `transaction` has MULTI and the commands after it. */
bool dual_redis_has_script(struct slice transaction);

/* True if `req` is a script, or a transaction with one, in a pool whose hash tag setting is
 * changing. Such a request may need keys from all servers, even if the keys that it names do not
 * move. */
bool dual_redis_is_retagged(const struct server_pool *pool, const struct request *req);
/* Send such a request, which has one key. Returns false if the current phase needs no special
 * handling for it. */
bool dual_redis_send_retagged(const struct route *r, struct request *req);

/* True if all keys of the command belong to one server, whichever ring is active when it runs.
 * While the hash tag setting changes, only the current owner counts. */
bool dual_redis_have_one_owner(const struct route *r, struct snapshot_view *view,
			       const struct command *cmd);
/* A request with several keys, or for all servers: see route_type.send_keys. */
bool dual_redis_send_keys(const struct route *r, struct request *req, const struct command *cmd);
/* For a RESP_TRANSACTION_PARTS whose commands have one owner: move all their keys there, and run
 * the commands together. Returns false, and sends nothing, if no key has to wait. */
bool dual_redis_send_together(const struct route *r, struct request *req);

#endif
