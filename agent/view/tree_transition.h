/* tree_transition.h - a pool's transition, from its state and the coordinator's report in the tree.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the results are in the arena, and outlive the view.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_TREE_TRANSITION_H
#define TWINRING_AGENT_VIEW_TREE_TRANSITION_H

#include "agent/view/view.h"
#include "common/model/status/pool_status.h"

/* The node pools/P/status, which the coordinator writes. agent/store/tree.md explains it. */
struct coordinator_report {
	struct maybe_integer spec_version;
	int64_t epoch, step, since_ms;
	enum spec_state state;
	struct spec_problem *rejected, *problem;
	const char *problem_text; /* the form in which the first releases stored `problem` */
	const char *server_problem;
	struct texts blocked_on, warnings;
	struct split_status *split;
	json_t *deregistered_at; /* {AGENT: TIME} */
	struct reported_transition {
		struct step_report step;
		struct texts has_data;
	} transition;
};

struct coordinator_report coordinator_report_of(struct arena *a, const struct pool_view *v);
/* Without a transition, its phase is "stable". */
struct transition_status *tree_transition_of(struct arena *a, const struct pool_view *v);

#endif
