/* put_back.h - returns popped elements to their key if no client can receive them.
 *
 * While keys move, or the server is unreachable, the push is tried again: for a minute, and in a
 * pool with replicas until it is done. What is left when the worker exits goes into a file:
 * element_file.h.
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

/* `a` has the elements that `req`, a pop of req->key for `command`, has taken. They leave with the
 * next put_backs_send(). */
void put_back(const struct wait_sender *by, const struct wait_command *command,
	      const struct request *req, const struct answer *a);
/* Like put_back(), for a pop that has failed but may have run. If its elements are known, they go
 * back to the primary that returned them. */
void put_back_in_doubt(const struct wait_sender *by, const struct wait_command *command,
		       const struct request *req, const struct answer *a);

/* For core.retry.on_stray_pop: any plain pop, at a server with replicas. */
void put_back_stray(struct core *core, const struct stray_pop *stray);

/* At the end of the loop iteration. The element that was taken last leaves first, so a list gets
 * its order back. */
void put_backs_send(struct worker *w);
/* Put back what an earlier process has left. `list` is of element_file_take(). */
void put_backs_adopt(struct worker *w, const json_t *list);
/* The worker exits. */
void put_backs_close(struct worker *w);

#endif
