#include "agent/promote/case_report.h"

#include <stdio.h>

#include "agent/promote/admission.h"

#define SAY(why, ...) snprintf(why, COPIES_WHY_SIZE, __VA_ARGS__)

/* `primary`: the one in office; NULL: there is none. */
static void report_copy(const struct server_case *c, const struct copy *primary,
			const struct copy *copy, struct copy_report *out)
{
	const struct copy_view *v = &copy->view;
	*out = (struct copy_report){ .role = COPY_AWAY, .lag_bytes = -1 };
	memcpy(out->address, copy->address, sizeof(out->address));
	memcpy(out->rack, copy->rack, sizeof(out->rack));
	SAY(out->problem, "%s", copy->why);
	if (!copy->is_answering) return;
	if (copy == primary) {
		out->role = COPY_PRIMARY;
		out->lag_bytes = 0;
	} else if (case_is_follower(c, copy)) {
		const bool is_in_step =
		    (v->role.is_linked || !primary) && case_is_in_step(c, copy, case_stale_us(c));
		out->role = is_in_step ? COPY_REPLICA : COPY_SYNCING;
		if (!primary || strcmp(v->role.history, primary->view.role.history) != 0) return;
		const uint64_t all = primary->view.role.offset;
		out->lag_bytes = all > v->role.offset ? (int64_t)(all - v->role.offset) : 0;
	} else if (primary) {
		admission_may_join(c, primary, copy, out->problem);
	}
}

/* `r` has its copies. Leaves r->why empty if the primary can fail without harm. */
static void explain_protection(const struct server_case *c, struct copies_report *r)
{
	const struct copy_report *in_step = NULL, *other = NULL;
	for (uint32_t i = 0; i < r->copy_count; i++) {
		const struct copy_report *copy = &r->copies[i];
		if (copy->role == COPY_REPLICA) in_step = copy;
		else if (copy->role != COPY_PRIMARY && (!other || copy->problem[0])) other = copy;
	}
	if (in_step && !c->record.alone) return;
	if (in_step || !other) SAY(r->why, "no replica has confirmed all writes yet");
	else if (other->problem[0])
		SAY(r->why, "no replica is in step: %.100s: %.400s", other->address,
		    other->problem);
	else SAY(r->why, "no replica is in step: %s is catching up", other->address);
}

bool case_report(const struct server_case *c, struct copies_report *out)
{
	const struct copy *primary = case_primary(c);
	for (uint32_t i = 0; i < c->copy_count; i++)
		if (c->copies[i]->is_listed && !c->copies[i]->is_tried) return false;
	if (primary && !primary->is_answering && !case_has_failed(c, primary)) return false;
	/* A term that was raised in vain reaches the label a moment later. */
	if (primary &&
	    !(copy_is(primary, c->record.primary.process) && primary->view.role.is_master &&
	      strcmp(primary->view.label.process, c->record.primary.process) == 0))
		primary = NULL;
	*out = (struct copies_report){ .term = c->has_record ? c->record.term : 0,
				       .needs_operator = c->needs_operator };
	for (uint32_t i = 0; i < c->copy_count && out->copy_count <= PRIMARIES_FOLLOWERS_MAX; i++)
		if (c->copies[i]->is_listed)
			report_copy(c, primary, c->copies[i], &out->copies[out->copy_count++]);
	if (primary) memcpy(out->primary, primary->address, sizeof(out->primary));
	if (c->why[0]) SAY(out->why, "%s", c->why);
	else if (primary) explain_protection(c, out);
	else if (c->has_record)
		SAY(out->why, "%s is being made the primary%s%s", c->record.primary.address,
		    case_primary(c)->why[0] ? ": " : "", case_primary(c)->why);
	else SAY(out->why, "replication is being set up");
	out->is_protected = out->why[0] == '\0';
	return true;
}
