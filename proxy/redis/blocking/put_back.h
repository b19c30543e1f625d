/* put_back.h - returns popped elements to their key if no client can receive them.
 *
 * While keys move, or the server is unreachable, the push is retried for a minute. In a pool with
 * replicas it is retried until it succeeds. Elements that are left when the worker exits are saved
 * in a file: element_file.h.
 *
 * Threads:   the worker's own.
 * Ownership: the elements are copied into a list of the worker.
 * Errors:    an element that may be lost gets a line in the log, and counts in `pops_lost`.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_PUT_BACK_H
#define TWINRING_PROXY_REDIS_BLOCKING_PUT_BACK_H

#include <jansson.h>

#include "proxy/redis/blocking/wait_request.h"

struct stray_pop;

/* Put back the elements in `a`, the answer to `req`. `req` is a pop of req->key on behalf of
 * `command`. The push is sent by the next put_backs_send(). */
void put_back(const struct wait_sender *by, const struct wait_command *command,
	      const struct request *req, const struct answer *a);
/* Like put_back(), for a pop that has failed but may have run. If its elements are known, they go
 * back to the primary that returned them. */
void put_back_in_doubt(const struct wait_sender *by, const struct wait_command *command,
		       const struct request *req, const struct answer *a);

/* For core.retry.on_stray_pop. Handles any nonblocking pop at a server with replicas. */
void put_back_stray(struct core *core, const struct stray_pop *stray);

/* Call it at the end of the loop iteration. The element that was popped last is pushed first, which
 * restores a list's order. */
void put_backs_send(struct worker *w);
/* Put back what an earlier process has left. `list` comes from element_file_take(). */
void put_backs_adopt(struct worker *w, const json_t *list);
/* The worker exits. */
void put_backs_close(struct worker *w);

#endif
