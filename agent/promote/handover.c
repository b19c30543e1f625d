#include "agent/promote/handover.h"

#include <stdio.h>

#include "agent/promote/succession.h"
#include "agent/promote/upkeep.h"

enum {
	DRAIN_US = 1000000,	/* writes pause at most so long for the target to catch up */
	FINISH_US = 3000000,	/* and so long if a copy stops answering after that */
	PATIENCE_US = 10000000, /* a wish waits so long for its target to be in step */
	RETRY_US = 60000000,	/* after a handover that nobody asked for has failed */
	DRAIN_POLL_MS = 5,
	TARGET_POLL_MS = 50,
};

/* `address` "": any. NULL: none is in step. */
static struct copy *choose_target(const struct server_case *c, const char *address, uint64_t age_us)
{
	struct copy *best = NULL;
	for (uint32_t i = 0; i < c->copy_count; i++) {
		struct copy *copy = c->copies[i];
		if (address[0] && strcmp(address, copy->address) != 0) continue;
		if (case_is_follower(c, copy) && copy->view.role.is_linked &&
		    case_is_in_step(c, copy, age_us) && succession_prefers(copy, best))
			best = copy;
	}
	return best;
}

static bool start(struct server_case *c, const struct copy *target, struct step *out)
{
	c->notes.handover = (struct planned_handover){ .phase = HANDOVER_PAUSING,
						       .target = copy_process_of(target) };
	c->notes.raised_term = 0;
	return succession_raise_term(c, out);
}

static bool begin_for_wish(struct server_case *c, struct step *out)
{
	struct planned_handover *h = &c->notes.handover;
	const char *to = c->wish.to;
	const struct copy *named = to[0] ? case_copy(c, to) : NULL;
	if (to[0] && (!named || !named->is_listed))
		return step_refuse(out, "%s is no address of %s", to, c->settings.server);
	if (named && case_has_failed(c, named))
		return step_refuse(out, "%s does not answer: %s", to, named->why);
	const struct copy *target = choose_target(c, to, IN_STEP_US);
	if (target) return start(c, target, out);
	if (h->wanted_us == 0) h->wanted_us = c->now_us;
	case_hurry(c, TARGET_POLL_MS);
	if (c->record.follower_count > 0 && c->now_us < h->wanted_us + PATIENCE_US) return false;
	h->wanted_us = 0;
	if (to[0]) return step_refuse(out, "%s is not in step with the primary", to);
	return step_refuse(out, "no replica is in step with the primary");
}

bool handover_begin(struct server_case *c, struct step *out)
{
	if (c->has_wish) return begin_for_wish(c, out);
	const struct copy *primary = case_primary(c);
	const struct case_notes *n = &c->notes;
	const struct copy *target = choose_target(c, "", case_stale_us(c));
	if (!target || (n->handover.failed_us != 0 && c->now_us < n->handover.failed_us + RETRY_US))
		return false;
	const bool leads_back = c->settings.is_automatic &&
				primary->rack_rank == RACK_NOT_PREFERRED &&
				target->rack_rank != RACK_NOT_PREFERRED && n->protected_us != 0 &&
				c->now_us >= n->protected_us + case_stale_us(c);
	if (primary->is_listed && !leads_back) return false;
	case_hurry(c, TARGET_POLL_MS);
	return case_is_in_step(c, target, IN_STEP_US) && start(c, target, out);
}

/* upkeep.c makes a primary that was cut a master again. */
static bool undo(struct server_case *c, struct copy *primary, const char *why, struct step *out)
{
	struct planned_handover *h = &c->notes.handover;
	h->phase = HANDOVER_UNDOING;
	snprintf(h->why, sizeof(h->why), "%.100s %s", h->target.address, why);
	return step_order(out, STEP_UNPAUSE, primary);
}

static bool end_undone(struct server_case *c, struct step *out)
{
	const struct planned_handover was = c->notes.handover;
	c->notes.handover = (struct planned_handover){ .failed_us = c->now_us };
	case_hurry(c, DRAIN_POLL_MS);
	return c->has_wish && step_refuse(out, "%s; the primary goes on", was.why);
}

/* The primary is cut, so its offset is final. */
static bool finish(struct server_case *c, struct copy *primary, struct copy *target,
		   struct step *out)
{
	const struct planned_handover *h = &c->notes.handover;
	for (uint32_t i = 0; i < c->copy_count; i++) {
		struct copy *copy = c->copies[i];
		if (case_is_follower(c, copy) && !copy->is_busy && !copy->view.is_loading &&
		    !copy_view_is_cut(&copy->view))
			return step_order(out, STEP_CUT, copy);
	}
	if (target->is_busy || !copy_view_is_cut(&target->view)) return false;
	/* During the pause only pings have added to the offset. */
	if (!h->is_cut_in_time && target->view.role.offset < primary->view.role.offset)
		return undo(c, primary, "lacks writes that came after the pause", out);
	const struct primary_record next = succession_record(c, target);
	succession_expect_replica(c);
	out->is_promotion = true;
	return step_record(out, &next, "%s is the primary in term %llu: planned, in place of %s",
			   target->address, (unsigned long long)next.term, primary->address);
}

bool handover_next(struct server_case *c, struct step *out)
{
	struct planned_handover *h = &c->notes.handover;
	struct copy *primary = case_primary(c), *target = case_copy(c, h->target.address);
	case_hurry(c, DRAIN_POLL_MS);
	if (h->phase == HANDOVER_UNDOING) return end_undone(c, out);
	if (!copy_is(target, h->target.process)) return undo(c, primary, "does not answer", out);
	if (h->phase == HANDOVER_PAUSING) {
		if (h->pause_sent_us != 0)
			return undo(c, primary, "cannot take over: no pause", out);
		h->pause_sent_us = c->now_us;
		return step_order(out, STEP_PAUSE, primary);
	}
	h->is_drained |= target->notes.proven_us >= h->paused_us;
	if (c->now_us > h->pause_sent_us + (h->is_drained ? FINISH_US : DRAIN_US))
		return undo(c, primary, "has not caught up in time", out);
	if (!h->is_drained) return false;
	if (!copy_view_is_cut(&primary->view)) return step_order(out, STEP_CUT, primary);
	return finish(c, primary, target, out);
}
