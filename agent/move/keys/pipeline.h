/* pipeline.h - lists the keys of a job's servers, and moves or deletes each.
 *
 * Other folders include only this header. ../README.md follows one key through the other files. A
 * "pass" is one listing of a server's keys. It takes the keys in one range of hashes, as many as
 * fit in memory. A "round" is the passes that together cover all hashes. ../chores/chore.h defines
 * the other terms.
 *
 * Threads:   the loop's.
 * Ownership: free the pipeline before the nodes.
 * Errors:    a key that fails is tried again. Other errors end the job: see servers/outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_PIPELINE_H
#define TWINRING_AGENT_MOVE_KEYS_PIPELINE_H

#include "agent/move/servers/job.h"

struct key_pipeline;

/* Call it after mover_nodes_build(). `gates` is copied. */
struct key_pipeline *pipeline_new(struct mover_job *m, const struct mover_plan *plan,
				  const struct pipeline_gates *gates);
void pipeline_free(struct key_pipeline *p);

/* Call it in each turn while keys move. It lists keys, and starts work on them. True: all keys are
 * done. */
bool pipeline_turn(struct key_pipeline *p, uint64_t now_us);
/* Call it when all keys are done. It fails the job if some keys could not be moved or deleted. */
void pipeline_fail_if_keys_stay(struct key_pipeline *p);

/* These continue the work that has begun. Call them in each turn and between turns, even while the
 * job is paused. */
void pipeline_tend(struct key_pipeline *p); /* waits for replicas; limits the values in flight */
void pipeline_list_more(struct key_pipeline *p); /* at servers with few queued keys */
void pipeline_send(struct key_pipeline *p);	 /* the batches that are due */

/* See struct mover_node_events. */
void pipeline_on_down(struct key_pipeline *p, const struct mover_node *node);
void pipeline_on_list_down(struct key_pipeline *p, const struct mover_node *node);
void pipeline_on_new_limits(struct key_pipeline *p);

/* The progress at one server. If the job does not list that server's keys, only `received` is
 * set. */
struct pipeline_progress {
	bool is_done;
	bool is_resting;  /* a pass has failed, and the next one waits */
	bool cannot_list; /* a memcached source that cannot list its keys */
	uint64_t total;	  /* keys that it says it has ... */
	double found;	  /* an estimate of how many of them the job must handle */
	double share;	  /* the finished fraction of the first round, 0..1 */
	double pass_left; /* keys that this pass has still to work on; negative: not known yet */
	uint64_t left;	  /* an estimate of the keys that still have to move */
	bool left_known;
	uint64_t received;     /* Redis: keys that have moved here, and so are nowhere else */
	double fastest_scan_s; /* Redis: seconds per key in the fastest SCAN; 0: not known */
};

struct pipeline_progress pipeline_progress(const struct key_pipeline *p,
					   const struct mover_node *node);
/* The bytes of the values that were read from a source, and are not written to a target yet. */
size_t pipeline_held_bytes(const struct key_pipeline *p);
/* How many keys of this round stay at their sources, because their targets cannot hold them. */
uint64_t pipeline_big_count(const struct key_pipeline *p);
/* One of the first such keys, counted from 0. False: `i` is past the end of the list. */
bool pipeline_big_key(const struct key_pipeline *p, uint32_t i, struct mover_big_key *out);

#endif
