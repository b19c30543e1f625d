/* transition_status.h - how far a pool's change of rings is, and its sentences.
 *
 * Threads:   any; the functions are pure.
 * Ownership: texts and arrays are in the arena.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_TRANSITION_STATUS_H
#define TWINRING_COMMON_MODEL_STATUS_TRANSITION_STATUS_H

#include "common/model/status/server_diff.h"

/* The job that the coordinator runs. agent/store/tree.md lists all members of its document. */
struct job_status {
	const char *kind;
	double scanned, deleted, rate, eta_s, errors;
	int64_t moved;
	struct maybe_integer left, change_eta_s;
	json_t *document;
};

/* What the coordinator reports of the present step. */
struct step_report {
	struct maybe_integer hit_percent;
	struct texts blocked_on, obstacles;
	struct texts way_out; /* advice on the obstacles */
	struct job_status *job;
	json_t *notes;
	struct texts note_list;
};

struct slice_count {
	const char *phase;
	int64_t count;
};

enum transition_goal { GOAL_FORWARD, GOAL_BACK };

/* A proxy knows only `phase` and `change`. */
struct transition_status {
	const char *pool;
	const char *phase; /* phase_name(), "rolling", or "stable" without a transition */
	/* Servers that may still have stale values from a transition that is over. */
	struct texts unswept;
	struct server_diff *change; /* NULL: a ring cannot be read */
	bool is_running;

	bool is_in_tree;
	int64_t epoch, step;
	enum transition_goal goal;
	bool paused;
	const char *mode, *from, *to;
	struct texts lost;     /* servers whose data is given up */
	struct texts has_data; /* servers that have their keys at the new address already */
	struct {
		struct slice_count *items;
		size_t count;
	} slices; /* while the phase is "rolling" */
	struct step_report report;
	struct server_diff *then; /* the change that begins afterwards; or NULL */
};

extern const struct schema step_report_schema, transition_status_schema;

/* "97 % of 77,000 keys moved, about 1 s left" */
const char *transition_progress_text(struct arena *a, const struct transition_status *t);
/* "undoing: + s4   97 % of 77,000 keys moved" */
const char *transition_sentence(struct arena *a, const struct transition_status *t);
/* `t` may be NULL. */
struct maybe_integer transition_moved_percent(const struct transition_status *t);

#endif
