/* mover_state.h - the parts of a job, for mover.c and the files that report on it.
 *
 * Threads:   the loop's.
 * Ownership: mover.c makes and frees all parts.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_STATE_H
#define TWINRING_AGENT_MOVE_MOVER_STATE_H

#include "agent/move/chores/checkpoint.h"
#include "agent/move/chores/delayed_flush.h"
#include "agent/move/chores/dropping.h"
#include "agent/move/chores/events.h"
#include "agent/move/chores/functions.h"
#include "agent/move/chores/partial_copies.h"
#include "agent/move/chores/late_dumps.h"
#include "agent/move/chores/room.h"
#include "agent/move/keys/pipeline.h"
#include "agent/move/mover.h"

/* In order. mover.c says which of them a job has. */
enum mover_stage {
	STAGE_SET_UP,	 /* the targets get libraries, settings, a delayed flush */
	STAGE_KEYS,	 /* keys are listed and worked on */
	STAGE_COPY,	 /* the replicas get what was done with the keys */
	STAGE_SAVE,	 /* the targets save */
	STAGE_DROP,	 /* a store's sources delete the copies that they kept */
	STAGE_COPY_LAST, /* the replicas get the rest */
	STAGE_END,
};

/* The keys that have ended lately, and the time that they took. */
struct mover_speed {
	double keys, seconds;
	uint64_t ended_before;
};

struct mover {
	struct mover_job job;
	const struct mover_events *events;
	void *ctx;
	enum mover_stage stage;
	struct key_pipeline *pipeline;

	struct mover_flush *flush;
	struct mover_roles *roles;
	struct mover_redis_events *redis_events;
	struct mover_functions *functions;
	struct mover_room *room;
	struct mover_checkpoint *checkpoint;
	struct mover_partial_copies *partial_copies;
	struct mover_late_dumps *late_dumps;
	struct mover_replicating *copying;
	struct mover_saving *saving;
	struct mover_dropping *dropping;

	struct mover_speed speed;
	uint64_t second_us;	/* when on_progress was last called */
	uint64_t worked_before; /* moved and deleted, a second ago */
	double per_s;		/* smoothed                        */
	uint32_t big_told;	/* keys that on_big_key has got */
	bool told;		/* on_done was called */
};

#endif
