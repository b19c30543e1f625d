/* requests.h - decides when a job may send its next request to a Redis server, and how large that
 * request may be. A job is one run of the code that moves keys. A request is a SCAN, or a script
 * that performs one step of a move for a batch of keys.
 *
 * Redis runs one request at a time, so each request of the job delays the clients' requests that
 * are queued behind it.
 * - A server with clients (latency.h) gets one short request at a time, and a pause after each.
 * - A server that has clients but is far away on the network gets several requests at once.
 *   Otherwise round trips would take most of the job's time.
 * - A server without clients gets long requests, which cost less CPU time per key.
 *
 * Threads, ownership: as job.h.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_REQUESTS_H
#define TWINRING_AGENT_MOVE_SERVERS_REQUESTS_H

#include "agent/move/servers/job.h"
#include "common/proto/redis/redis_batch.h"

struct request_sizes {
	/* The most keys in one script; `release_keys` is for the step BATCH_RELEASE. */
	uint32_t batch_keys, release_keys;
	/* The COUNT argument of SCAN. `list_count` applies when listing keys, and `drop_count` when
	 * deleting the backup copies of moved keys. */
	uint32_t list_count, drop_count;
	/* The most keys of one server that may be moving at once. It is large enough for each step
	 * of a move to have a full batch. */
	uint32_t window;
};

/* The state for adjusting the batch size. There is one for each server and each step of a move. */
struct mover_batch_pace {
	struct mover_node *node;
	enum redis_batch_step step;
	uint64_t sent_us; /* when the last script was sent */
	struct batch_size size;
};

const struct request_sizes *mover_request_sizes(const struct mover_node *n, uint64_t now_us);
/* The most keys for the next script of `b`. */
uint32_t mover_request_keys(const struct mover_batch_pace *b, uint64_t now_us);
/* Record that the last script of `b` has finished. `keys` is how many keys it processed. */
void mover_request_done(struct mover_batch_pace *b, uint32_t keys, uint64_t now_us);
/* True if the job may send a request to this server now. If not, the job tries again at the next
 * reply, when mover_job.share_timer fires, or on its next tick. */
bool mover_may_send(struct mover_node *n, uint64_t now_us);
/* As mover_may_send(), for a SCAN that lists keys. If the server gets one request at a time and
 * keys are waiting to move, scans alternate with batches. */
bool mover_may_list(struct mover_node *n, uint64_t now_us);

#endif
