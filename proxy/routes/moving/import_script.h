/* import_script.h - runs one script of an import on a server, by its digest if the server has it.
 *
 * Threads:   the worker's own.
 * Ownership: the flow keeps the request until it is answered.
 * Errors:    as flow_call().
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_SCRIPT_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_SCRIPT_H

#include "proxy/routes/moving/redis_flow.h"

/* Like flow_call(). The request is the EVAL in core.text, followed by `tail`. `from` is the buffer
 * that contains `tail`, or NULL. `f` must be the leader of an import. */
void import_script_run(struct redis_flow *f, struct dest *d, enum redis_import_step step,
		       struct slice tail, struct buf *from, flow_answer_fn fn);

#endif
