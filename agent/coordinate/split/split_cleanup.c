#include "agent/coordinate/split/split_cleanup.h"

#include "agent/coordinate/pool/replicas.h"
#include "common/base/clock.h"
#include "common/base/mutation.h"

enum { FRESH_US = 1000000, ASK_AGAIN_US = 2000000, KEPT_POLL_MS = 500 };
/* The fence has disconnected clients without a proxy. They get this long to show up again. */
enum { RECONNECT_US = 1000000 };

static bool may_ask(struct split *s)
{
	if (clock_now_us() < s->asked_us + ASK_AGAIN_US) return false;
	s->asked_us = clock_now_us();
	return true;
}

static bool keep(struct split *s, const char *because)
{
	split_say(s, SPLIT_KEPT, "pool %s %s, so the old keys are kept at %s", s->plan.pool,
		  because, s->primary->instance.address);
	return false;
}

/* An instance that the record names may have confirmed writes, whatever its last view says. */
static bool has_restarted_with_copy(const struct split_instance *s,
				    const struct primary_record *record)
{
	const struct replica_view *v = &s->instance.view;
	bool is_recorded =
	    record->is_unverified || strcmp(record->primary.address, s->instance.address) == 0;
	for (uint32_t i = 0; i < record->follower_count; i++)
		is_recorded |= instance_is(&s->instance, record->followers[i].process);
	return !is_recorded && v->role.is_master && !v->has_label &&
	       v->key_count > s->survey.key_count;
}

/* The full sync has left each instance a snapshot with all databases, and without the target's
 * label. An instance that has restarted from it could not rejoin, so it is emptied. The others
 * replace that snapshot. Returns true if all that answer have begun to. */
static bool replace_snapshots(struct split *s, const struct primary_record *record)
{
	bool is_done = true;
	for (uint32_t i = 0; i < s->plan.instance_count; i++) {
		struct split_instance *instance = s->instances[i];
		const struct replica_view *v = &instance->instance.view;
		split_instance_poll(instance, SPLIT_POLL_MS, 0);
		if (!split_instance_is_ready(instance, s->cleaning_us) || !v->knows_keys) {
			is_done &= s->has_saved[i] || instance->instance.failing_us != 0;
		} else if (has_restarted_with_copy(instance, record)) {
			split_instance_lead(instance, SPLIT_KEEP_NOTHING);
		} else if (v->has_label && !s->has_saved[i]) {
			is_done = false;
			s->has_saved[i] = !instance->survey.is_saving;
			if (s->has_saved[i]) split_instance_save(instance);
		}
	}
	return is_done;
}

/* Each of the following functions returns true if the target has all keys, and keeps them through
 * a restart. Otherwise it says why not. */

static bool is_saved(struct split *s)
{
	struct split_instance *first = s->instances[0];
	split_instance_poll(first, SPLIT_POLL_MS, 0);
	const bool is_ready = split_instance_is_ready(first, clock_now_us() - FRESH_US);
	if (first->instance.is_answering && !instance_is(&first->instance, s->plan.process))
		return keep(s, "has restarted, and may have lost keys");
	if (is_ready && s->saved_s != 0 && first->survey.saved_s > s->saved_s) return true;
	const bool has_failed = first->instance.view.has_failed_snapshot || first->instance.why[0];
	if (first->instance.is_answering && has_failed) keep(s, "cannot write a snapshot");
	else split_say(s, SPLIT_CLEANING, "waiting for a snapshot at %s", first->instance.address);
	if (!is_ready || first->survey.is_saving || !may_ask(s)) return false;
	s->saved_s = first->survey.saved_s;
	split_instance_save(first);
	return false;
}

static bool is_protected(struct split *s, const struct primary_record *record)
{
	const bool has_replaced = record != NULL && replace_snapshots(s, record);
	if (record != NULL && record->intact_since != 0) return keep(s, "may have lost writes");
	if (has_replaced && !record->alone && !record->is_unverified) return true;
	split_say(s, SPLIT_CLEANING, "waiting until pool %s is protected", s->plan.pool);
	return false;
}

static bool is_target_safe(struct split *s)
{
	const struct managed_pool *target = split_target(s);
	char address[INSTANCE_ADDRESS_SIZE];
	if (target != NULL && (!target->has_state || target->body == NULL)) return false;
	if (target == NULL) return keep(s, "is gone");
	const struct pool_spec *ring = target->body->pools;
	instance_address_of(&ring->servers->endpoint, address);
	/* Only the first server's history goes back to the cut. */
	if (ring->server_count > 1 || target->state.transition != NULL)
		return keep(s, "was expanded before the split had ended");
	if (s->plan.instance_count > 1 && pool_is_replicated(ring))
		return is_protected(s, replicas_record(target, ring->servers->ring_name));
	return strcmp(address, s->plan.instances[0]) == 0 ? is_saved(s)
							  : keep(s, "has another server");
}

void split_cleanup_run(struct split *s)
{
	const uint64_t now_us = clock_now_us();
	char why[REPORT_WHY_SIZE];
	if (s->phase != SPLIT_CLEANING && s->phase != SPLIT_KEPT)
		split_say(s, SPLIT_CLEANING, "its old keys are about to be deleted");
	s->percent = 100;
	if (s->cleaning_us == 0) s->cleaning_us = now_us;
	if (s->primary == NULL) return;
	split_instance_poll(s->primary, s->phase == SPLIT_KEPT ? KEPT_POLL_MS : SPLIT_POLL_MS,
			    now_us - SPLIT_LIST_EVERY_US);
	const struct replica_view *v = &s->primary->instance.view;
	if (!split_instance_is_ready(s->primary, now_us - FRESH_US) || !v->role.is_master ||
	    v->is_loading || s->primary->listed_us == 0)
		return;
	if (s->primary->survey.key_count == 0) {
		split_announce(s, "done; pool %s has no copy of it", s->mp->name);
		split_node_delete(&s->node);
	} else if (!split_survey_has_only_proxies(&s->primary->survey, why)) {
		split_say(s, SPLIT_KEPT, "the old keys are kept, because %.500s", why);
	} else if (is_target_safe(s) && !s->primary->survey.is_saving &&
		   s->primary->surveyed_us > s->flushed_us &&
		   s->primary->listed_us > s->cleaning_us + RECONNECT_US) {
		failpoint("split flushes");
		split_say(s, SPLIT_CLEANING, "deleting the old keys at %s",
			  s->primary->instance.address);
		s->flushed_us = now_us;
		split_instance_flush_database(s->primary);
	}
}
