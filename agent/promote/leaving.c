/* leaving.c - removes followers from the record. */
#include "agent/promote/leaving.h"

#include "agent/promote/counting.h"
#include "agent/promote/fitness.h"
#include "agent/promote/lag.h"

bool leaving_set_alone(const struct server_case *c, const char *why, struct step *out)
{
	struct primary_record next = c->record;
	next.alone = true;
	return step_record(out, &next, "the primary continues alone: %s", why);
}

bool leaving_is_useless(const struct server_case *c, const struct follower_entry *follower)
{
	const struct instance *instance = case_instance(c, follower->address);
	if (!instance || !instance->is_listed) return true;
	if (instance->is_answering)
		return !instance_is(instance, follower->process) || !fitness_is_good(c, instance);
	/* A silent follower is not useless while it is in a full sync. Its silence is normal,
	 * because Redis answers nobody while it frees its old data, and disconnecting the follower
	 * would restart the sync. If the follower is really dead, the primary closes the connection
	 * after repl-timeout. */
	const struct replica_client *client =
	    replica_view_replica(&case_primary(c)->view, follower->process);
	return case_has_failed(c, instance) && !(client && client->is_in_full_sync);
}

bool leaving_nobody_waits(const struct server_case *c)
{
	return c->record.alone && !c->settings.needs_two && case_primary(c)->view.copies == 1 &&
	       !lag_any_in_sync(c, IN_SYNC_US);
}

bool leaving_is_due(const struct server_case *c, const struct follower_entry *follower)
{
	const struct instance *instance = case_instance(c, follower->address);
	if (!leaving_is_useless(c, follower)) return false;
	if (!instance || !instance->is_listed || !leaving_nobody_waits(c)) return true;
	if (instance->is_answering)
		return !instance_is(instance, follower->process) ||
		       !fitness_can_follow(c, instance);
	return !replica_view_replica(&case_primary(c)->view, follower->process);
}

bool leaving_is_done(const struct server_case *c)
{
	for (uint32_t i = 0; i < c->record.follower_count; i++) {
		const struct follower_entry *follower = &c->record.followers[i];
		if (replica_view_has_user(&case_primary(c)->view, follower->process) &&
		    (follower->state == FOLLOWER_DISCONNECTED || leaving_is_useless(c, follower)))
			return false;
	}
	return true;
}

static const char *why_leaving(const struct instance *instance,
			       const struct follower_entry *follower)
{
	if (!instance || !instance->is_listed) return "was removed";
	if (!instance->is_answering) return "does not answer";
	return instance_is(instance, follower->process) ? "is unfit" : "has restarted";
}

/* True if the primary cannot acknowledge a write without a replica. In that case every acknowledged
 * write has reached a follower, however much the followers lag. */
static bool never_alone(const struct server_case *c)
{
	return c->settings.needs_two || replica_view_refuses_writes(&case_primary(c)->view);
}

/* True if writes should keep waiting for a follower. Both of these must hold:
 * - Some follower is neither useless nor slow (lag.h).
 * - Some follower is in sync, or it is too early to tell. It is too early just after a promotion,
 *   or after the primary or the coordinator has stalled. */
static bool expects_follower(const struct server_case *c)
{
	const uint64_t stale_us = case_stale_us(c);
	bool any_stays = false;
	for (uint32_t i = 0; i < c->record.follower_count; i++) {
		const struct follower_entry *follower = &c->record.followers[i];
		any_stays |= !leaving_is_useless(c, follower) &&
			     !case_instance(c, follower->address)->memory.is_slow;
	}
	const bool is_promoted = c->memory.recorded_us <= c->expect_until_us &&
				 c->memory.well_us <= c->expect_until_us + stale_us;
	const uint64_t early_us = is_promoted ? c->expect_until_us : c->memory.well_us + stale_us;
	const uint64_t asked_us = case_primary(c)->view.asked_us;
	const bool is_early = asked_us < early_us || (c->memory.unseen_us > early_us &&
						      asked_us < c->memory.unseen_us + stale_us);
	return any_stays && (is_early || lag_any_in_sync(c, stale_us));
}

static bool may_have_its_data(const struct server_case *c, const struct instance *instance,
			      const struct follower_entry *follower)
{
	return !instance->is_answering ||
	       (instance_is(instance, follower->process) &&
		!primary_record_is_damaged(&c->record, instance->address));
}

/* Record the follower as disconnected. Also record a "cutoff": a position just beyond all writes
 * that this follower has got so far.
 *
 * The cutoff helps if the primary later restarts while this follower is silent. The restart may
 * have lost writes that the follower still has, so without a cutoff the coordinator would have to
 * wait for the follower to answer. But if the restarted primary's position is at or beyond the
 * cutoff, the primary has every write that the follower had at the cutoff, and the coordinator need
 * not wait.
 *
 * A follower that is recorded as disconnected may in fact still be connected to the primary, and
 * receive writes beyond the cutoff. After a restart of the primary, the coordinator does not wait
 * for such a follower either, so those later writes may be lost. That breaks no guarantee: the
 * primary was alone when it acknowledged them. */
static bool give_up(const struct server_case *c, uint32_t index, const char *fate, struct step *out)
{
	const struct follower_entry *follower = &c->record.followers[index];
	if (follower->state == FOLLOWER_DISCONNECTED) return false;
	struct primary_record next = c->record;
	next.followers[index].state = FOLLOWER_DISCONNECTED;
	next.cutoff = counting_cutoff(c);
	return step_record(out, &next, "replica %s %s, and %s", follower->address,
			   why_leaving(case_instance(c, follower->address), follower), fate);
}

static bool drop_follower(struct server_case *c, uint32_t index, struct step *out)
{
	struct instance *primary = case_primary(c);
	const struct follower_entry *follower = &c->record.followers[index];
	struct instance *instance = case_instance(c, follower->address);
	if (replica_view_has_user(&primary->view, follower->process)) {
		if (instance) instance->memory.revoked_us = 0;
		memcpy(out->process, follower->process, sizeof(out->process));
		return step_command(out, STEP_REVOKE, primary);
	}
	if (instance && instance->memory.revoked_us == 0)
		instance->memory.revoked_us = primary->view.asked_us;
	struct primary_record next = c->record;
	if (!next.alone && follower->state != FOLLOWER_HELD &&
	    !(instance && lag_any_has_all(c, instance->memory.revoked_us))) {
		if (instance && expects_follower(c)) {
			case_hurry(c, JOINING_POLL_MS);
			return false;
		}
		if (instance && instance->is_listed && may_have_its_data(c, instance, follower) &&
		    never_alone(c))
			return give_up(c, index, "is disconnected", out);
		next.alone = true;
	}
	next.followers[index] = next.followers[--next.follower_count];
	next.cutoff = counting_cutoff(c);
	if (instance) instance->memory.progress.proven_us = instance->memory.held_us = 0;
	return step_record(out, &next, "replica %s %s", follower->address,
			   why_leaving(instance, follower));
}

/* If a replica has skipped writes or evicted keys, list it as damaged in the record. Otherwise the
 * damage could be forgotten: a restart or CONFIG RESETSTAT clears the statistics that show the
 * damage, although the data is still missing. */
static bool record_damage(struct server_case *c, struct step *out)
{
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		if (instance == case_primary(c) || !instance->is_listed ||
		    !instance->is_answering || !fitness_is_damaged(c, instance))
			continue;
		instance->memory.has_lost_history = false;
		if (primary_record_is_damaged(&c->record, instance->address)) continue;
		struct primary_record next = c->record;
		primary_record_add_damaged(&next, instance->address);
		return step_record(out, &next, "%s has skipped or evicted writes",
				   instance->address);
	}
	return false;
}

bool leaving_next(struct server_case *c, struct step *out)
{
	if (record_damage(c, out)) return true;
	/* Set `alone` before disconnecting the last follower. Otherwise writes would still wait for
	 * a replica that is gone. */
	if (!c->record.alone && !never_alone(c) && !expects_follower(c))
		return leaving_set_alone(c, "no replica is in sync", out);
	for (uint32_t i = 0; i < c->record.follower_count; i++) {
		const struct follower_entry *follower = &c->record.followers[i];
		if (leaving_is_due(c, follower)) {
			if (drop_follower(c, i, out)) return true;
			continue;
		}
		struct instance *instance = case_instance(c, follower->address);
		instance->memory.revoked_us = 0;
		if (!instance->is_answering && leaving_is_useless(c, follower) &&
		    give_up(c, i, "keeps its connection", out))
			return true;
	}
	return false;
}
