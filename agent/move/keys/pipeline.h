/* pipeline.h - lists the keys of a job's servers, and moves or deletes each.
 *
 * This is the only header for other folders. README.md follows a key through the others.
 *
 * Threads:   the loop's.
 * Ownership: free the pipeline before the nodes.
 * Errors:    a key that fails is tried again. Others end the job: see servers/outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_PIPELINE_H
#define TWINRING_AGENT_MOVE_KEYS_PIPELINE_H

#include "agent/move/servers/job.h"

struct key_pipeline;

/* After mover_nodes_build(). `gates` is copied. */
struct key_pipeline *pipeline_new(struct mover_job *m, const struct mover_plan *plan,
				  const struct pipeline_gates *gates);
void pipeline_free(struct key_pipeline *p);

/* In each turn of the keys' stage: list and begin keys. True: all keys are done. */
bool pipeline_turn(struct key_pipeline *p, uint64_t now_us);
/* When all keys are done: the job fails if some of them could not move, or could not be deleted. */
void pipeline_fail_if_keys_stay(struct key_pipeline *p);

/* These serve the keys that have begun, in each turn and between two turns, also in a pause. */
void pipeline_tend(struct key_pipeline *p); /* waits for replicas; limits the values in flight */
void pipeline_list_more(struct key_pipeline *p); /* where few keys wait */
void pipeline_send(struct key_pipeline *p);	 /* the batches that are due */

/* See struct mover_node_events. */
void pipeline_on_down(struct key_pipeline *p, const struct mover_node *node);
void pipeline_on_list_down(struct key_pipeline *p, const struct mover_node *node);
void pipeline_on_new_limits(struct key_pipeline *p);

/* How far the pipeline is at one server. All but `received` is 0 if its keys are not listed. */
struct pipeline_progress {
	bool is_done;
	bool is_resting;  /* a pass has failed, and the next one waits */
	bool cannot_list; /* a memcached that gives keys away */
	uint64_t total;	  /* keys that it says it has ... */
	double found;	  /* ... and those of them that are for the job: an estimate */
	double share;	  /* of the first round that is done, 0..1 */
	double pass_left; /* keys that this pass has still to work on; negative: not known yet */
	uint64_t left;	  /* moving keys that are not moved: an estimate */
	bool left_known;
	uint64_t received;     /* Redis: keys that have moved here, and so are nowhere else */
	double fastest_scan_s; /* Redis: for each key of a SCAN; 0: not known */
};

struct pipeline_progress pipeline_progress(const struct key_pipeline *p,
					   const struct mover_node *node);
/* Of values between source and target. */
size_t pipeline_held_bytes(const struct key_pipeline *p);
/* How many keys of this round stay, because their targets cannot hold them ... */
uint64_t pipeline_big_count(const struct key_pipeline *p);
/* ... and the first of them, from 0 on. False: there are not so many. */
bool pipeline_big_key(const struct key_pipeline *p, uint32_t i, struct mover_big_key *out);

#endif
