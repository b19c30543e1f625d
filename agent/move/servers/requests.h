/* requests.h - when a job may send its next batch or scan to a Redis server, and how large.
 *
 * Redis runs one request at a time, and a client waits for all that came before its own. So a
 * server that the job shares with clients (latency.h) gets one short request at a time, and a pause
 * after each. A distant server gets several requests at once, or round trips would take most of the
 * job's time. A server without clients gets long requests, which cost less CPU time for each key.
 *
 * Threads, ownership: as job.h.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_REQUESTS_H
#define TWINRING_AGENT_MOVE_SERVERS_REQUESTS_H

#include "agent/move/servers/job.h"
#include "common/proto/redis/redis_batch.h"

struct request_sizes {
	uint32_t batch_keys, release_keys; /* of one script, at most */
	uint32_t list_count, drop_count;   /* COUNT of a SCAN for keys, and for kept copies */
	uint32_t window; /* keys of this source in flight: at least a batch for each step */
};

/* The scripts of one step at one server. */
struct mover_batch_pace {
	struct mover_node *node;
	enum redis_batch_step step;
	uint64_t sent_us; /* of the last one */
	struct batch_size size;
};

const struct request_sizes *mover_request_sizes(const struct mover_node *n, uint64_t now_us);
/* The most keys for the next script of `b`. */
uint32_t mover_request_keys(const struct mover_batch_pace *b, uint64_t now_us);
/* Record that the script of `b` has finished `keys` keys. */
void mover_request_done(struct mover_batch_pace *b, uint32_t keys, uint64_t now_us);
/* May the job send a request to this server now? After false, it tries again at the next answer, at
 * mover_job.share_timer, or in the next turn. */
bool mover_may_send(struct mover_node *n, uint64_t now_us);
/* As mover_may_send(), for a SCAN that lists keys. Scans and batches alternate. */
bool mover_may_list(struct mover_node *n, uint64_t now_us);

#endif
