/* target_check.h - may the keys of a Redis pool move to the servers of its next ring?
 *
 * Every server of both rings must allow the commands that the change cannot do without, because an
 * abort swaps the roles. Every target must answer, and be a master.
 *
 * In a store a target must also keep keys as well as their source did: write to disk, evict
 * nothing, have room for them (agent/view/peaks.h), and have no lower limits for their size
 * (agent/server/size_settings.h). The keys must leave no search index behind
 * (agent/view/index_loss.h). Every source must answer, or be given up by an operator, or have
 * its data at the new address of its name already, as a promoted replica has.
 * The last is true when an operator says so, unless the new server is empty or a copy of another
 * one. It is also true when the old server does not answer, and the new one has its label and every
 * write that the old one had when it last answered.
 *
 * Pure. Ownership: all is borrowed for the call; has_data of the answer is the caller's.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_TARGET_CHECK_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_TARGET_CHECK_H

#include <jansson.h>

#include "agent/coordinate/transition/survey.h"
#include "agent/coordinate/transition/survey_warnings.h"
#include "agent/server/server_label.h"

struct target_question {
	const struct surveyed *servers;
	uint32_t count;
	const struct pool_spec *ring, *next;
	const struct pool_state *state;	 /* in transition, no key has moved yet */
	const struct label_order *order; /* the labels that the servers are to get */
	/* What operators say. has_data: names of servers that have their data at the new address
	 * already. had_data: the same, but said before the latest transition ended: the old server
	 * may have taken writes since. discard: see struct mover_plan. accept_worse: targets need
	 * not keep keys as well. */
	const json_t *has_data, *had_data, *discard;
	bool accept_worse;
};

struct target_answer {
	bool ok;
	char why[600];		  /* the first reason against it */
	const char *index_server; /* of `ring`, if that reason is its search index; else NULL */
	bool by_label;	  /* some of `has_data` is known from labels, not from an operator */
	json_t *has_data; /* names of servers whose data are at the new address, so that the old
			   * ones count as lost for this transition */
	char notes[SURVEY_WARNINGS_MAX]; /* lines: good to know, but no reason against it */
};

void target_check(const struct target_question *q, struct target_answer *out);

#endif
