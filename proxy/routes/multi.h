/* multi.h - splits requests with several keys by server, and merges the replies.
 *
 * There is one part for each server, not for each key. A request whose keys all live on one server
 * is not split. The parts are requests of their own. When the last is answered, the codec merges
 * the replies, and the client's request is answered. All parts leave at once, except the late
 * parts of a transaction (late_parts.h).
 *
 * Threads:   the worker's own.
 * Ownership: the parts hold the client's request until the last of them is answered.
 * Errors:    the request is answered with them.
 */
#ifndef TWINRING_PROXY_ROUTES_MULTI_H
#define TWINRING_PROXY_ROUTES_MULTI_H

#include "proxy/core/route.h"

/* Route `req`, made from `cmd`, whose route is OP_SAME, OP_SPLIT or OP_ALL. Exactly one answer
 * comes, later. */
void multi_send(struct core *core, const struct route *root, struct request *req,
		const struct command *cmd);
/* The same for a request to Redis whose command is gone: it is read again from `req->head`. */
void multi_send_again(struct core *core, const struct route *root, struct request *req);
/* Read `head` as a request to Redis of the same kind as `req`. False: it is none. The command lies
 * in `head` and in *p, for which the caller calls parser_fini() in any case. */
bool multi_read_again(const struct request *req, struct slice head, struct parser *p,
		      struct command *cmd_out);
/* The request that `part` is a part of; NULL: of none, or it has its answer. */
struct request *multi_parent(const struct request *part);
/* Free the working memory, core.multi.scratch. */
void multi_fini(struct core *core);

#endif
