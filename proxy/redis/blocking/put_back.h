/* put_back.h - returns popped elements to their key if no client can receive them, for example
 * because the client of a BLPOP has disconnected.
 *
 * The proxy returns the elements with a push, such as LPUSH. If the push fails because keys are
 * moving or the server is unreachable, it is retried for a minute. In a pool with replicas, the
 * push is retried until it succeeds. Elements that are left when the worker exits are saved in a
 * file (element_file.h).
 *
 * Threads:   the worker's own.
 * Ownership: the elements are copied into a list of the worker.
 * Errors:    an element that may be lost is logged, and counted in the metric `pops_lost`.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_PUT_BACK_H
#define TWINRING_PROXY_REDIS_BLOCKING_PUT_BACK_H

#include <jansson.h>

#include "proxy/redis/blocking/wait_request.h"

struct stray_pop;

/* Put back the elements in the answer `a`. `req` is the pop that got this answer, and req->key is
 * its key. `command` is the client's blocking command, for which the pop was sent. The next
 * put_backs_send() sends the push. */
void put_back(const struct wait_sender *by, const struct wait_command *command,
	      const struct request *req, const struct answer *a);
/* Like put_back(), for a pop that has failed but may have run. For example, the primary has
 * returned elements, but no replica has confirmed the pop. Such elements go back only to that
 * primary. A promoted replica may still have them, so a push there could duplicate them. If the pop
 * got no reply at all, its elements are unknown, and the possible loss is only logged. */
void put_back_in_doubt(const struct wait_sender *by, const struct wait_command *command,
		       const struct request *req, const struct answer *a);

/* The callback core.retry.on_stray_pop. It is called when a server with replicas has answered a
 * nonblocking pop, such as LPOP, but the reply cannot be delivered to any client. The elements are
 * put back, unless that could duplicate them. */
void put_back_stray(struct core *core, const struct stray_pop *stray);

/* Sends the new pushes. Call it at the end of the loop iteration. The element that was popped last
 * is pushed first, which restores a list's order. */
void put_backs_send(struct worker *w);
/* Put back the elements that an earlier process has saved. `list` comes from
 * element_file_take(). */
void put_backs_adopt(struct worker *w, const json_t *list);
/* Call it when the worker exits. Saves the remaining elements in a file, or logs them as lost. */
void put_backs_close(struct worker *w);

#endif
