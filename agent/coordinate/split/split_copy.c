#include "agent/coordinate/split/split_copy.h"

#include <stdio.h>

#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/spec/shared_servers.h"
#include "common/base/clock.h"

enum {
	FRESH_US = 2000000,
	IN_SYNC_US = 500000, /* an instance that gets a write so soon is in sync */
	/* After a full sync, Redis sends no writes until the next acknowledgement, which takes up
	 * to a second. That second must not fall into the pause. */
	SETTLE_US = 1200000,
	UNDO_WAIT_US = 10000000, /* for an instance that does not answer */
};

static void poll_all(struct split *s)
{
	if (s->primary != NULL)
		split_instance_poll(s->primary, SPLIT_POLL_MS,
				    clock_now_us() - SPLIT_LIST_EVERY_US);
	for (uint32_t i = 0; i < s->plan.instance_count; i++)
		split_instance_poll(s->instances[i], SPLIT_POLL_MS, 0);
}

static bool has_fresh_primary(struct split *s)
{
	const uint64_t since_us = clock_now_us() - FRESH_US;
	if (split_instance_is_ready(s->primary, since_us) && s->primary->listed_us > since_us &&
	    s->primary->instance.view.role.is_master)
		return true;
	if (s->primary == NULL || s->primary->instance.failing_us != 0)
		split_say(s, SPLIT_COPYING, "waiting for the primary of pool %s", s->mp->name);
	return false;
}

static bool is_in_ring(const struct topology *ring, const struct split_instance *instance)
{
	const struct endpoint endpoint = { (char *)instance->instance.host,
					   instance->instance.port };
	for (uint32_t i = 0; ring != NULL && i < ring->pools->server_count; i++)
		if (server_instance_index(&ring->pools->servers[i], &endpoint) >= 0) return true;
	return false;
}

/* True if a pool uses the instance. The label also shows a pool that was removed, or that has
 * another name for the instance. */
static bool is_taken(const struct split *s, const struct split_instance *instance,
		     char why[REPORT_WHY_SIZE])
{
	const struct replica_view *v = &instance->instance.view;
	const char *pool = instance->instance.is_answering && v->has_label ? v->label.pool : NULL;
	for (const struct managed_pool *mp = s->mp->c->pools; mp != NULL; mp = mp->next)
		if (mp->has_spec && mp->has_state &&
		    (is_in_ring(mp->body, instance) ||
		     (mp->state.transition != NULL && is_in_ring(mp->next_body, instance))))
			pool = mp->name;
	if (pool != NULL)
		snprintf(why, REPORT_WHY_SIZE, "%s belongs to pool %.200s",
			 instance->instance.address, pool);
	return pool != NULL;
}

static bool is_admitted(const struct split *s, uint32_t index, char why[REPORT_WHY_SIZE])
{
	const struct instance *instance = &s->instances[index]->instance;
	const bool accepts_worse = options_wanted(split_target(s))->moving.accept_worse;
	for (uint32_t i = 0; i < index; i++) {
		if (!instance_is(instance, s->instances[i]->instance.view.role.process)) continue;
		snprintf(why, REPORT_WHY_SIZE, "%.250s and %.250s are the same Redis",
			 s->plan.instances[i], instance->address);
		return false;
	}
	return !is_taken(s, s->instances[index], why) &&
	       split_survey_admits(&s->primary->instance, instance, accepts_worse, why);
}

void split_copy_begin(struct split *s)
{
	char why[REPORT_WHY_SIZE];
	poll_all(s);
	if (!has_fresh_primary(s)) return;
	bool is_good = split_survey_has_only_proxies(&s->primary->survey, why);
	for (uint32_t i = 0; is_good && i < s->plan.instance_count; i++) {
		if (!s->instances[i]->instance.is_tried) return;
		is_good = is_admitted(s, i, why);
	}
	if (!is_good) {
		split_say(s, SPLIT_BLOCKED, "%s", why);
		return;
	}
	split_node_write(&s->node, &s->plan);
	split_announce(s, "copying to %s", s->plan.instances[0]);
}

/* The address that the first instance replicates from, or NULL if there is none now. */
static const char *choose_upstream(const struct split *s)
{
	const struct primary_record *record = split_source_record(s);
	const char *chosen = NULL;
	if (record == NULL) return s->primary->instance.address;
	for (uint32_t i = 0; i < record->follower_count; i++) {
		const struct follower_entry *f = &record->followers[i];
		if (f->state == FOLLOWER_ACTIVE &&
		    (chosen == NULL || split_instance_follows(s->instances[0], f->address)))
			chosen = f->address;
	}
	return chosen;
}

static void say_late(struct split *s, const struct split_instance *late, const char *upstream)
{
	const struct instance *instance = &late->instance;
	const struct replica_view *v = &instance->view;
	const char *address = instance->address;
	s->percent = v->role.is_linked ? 99 : late->survey.percent;
	if (upstream == NULL)
		split_say(s, SPLIT_COPYING, "waiting for a replica of pool %s that is in sync",
			  s->mp->name);
	else if (instance->why[0] != '\0')
		split_say(s, SPLIT_COPYING, "%s %s: %s", address,
			  instance->is_answering ? "refuses a command" : "does not answer",
			  instance->why);
	else if (v->is_loading) split_say(s, SPLIT_COPYING, "%s loads the snapshot", address);
	else if (v->role.is_syncing) split_say(s, SPLIT_COPYING, "%s gets a snapshot", address);
	else if (v->role.is_linked) split_say(s, SPLIT_COPYING, "%s catches up", address);
	else
		split_say(s, SPLIT_COPYING, "%s connects to %s. If this lasts, see its log",
			  address, late == s->instances[0] ? upstream : s->plan.instances[0]);
}

/* An instance that skips or evicts something reaches the offset all the same. */
static bool is_whole(const struct split *s, const struct split_instance *instance,
		     char why[REPORT_WHY_SIZE])
{
	const bool accepts_worse = options_wanted(split_target(s))->moving.accept_worse;
	return split_survey_is_fit(&s->primary->instance, &instance->instance, accepts_worse, why);
}

static bool is_in_sync(struct split *s, const char *upstream)
{
	struct split_mark *mark = &s->recent_write;
	if (clock_now_us() > mark->taken_us + IN_SYNC_US) *mark = split_mark_take(s);
	const struct split_instance *late = split_mark_find_late(s, mark);
	if (late == NULL && !split_instance_follows(s->instances[0], upstream))
		late = s->instances[0];
	if (late != NULL) say_late(s, late, upstream);
	if (late != NULL && !late->instance.view.role.is_linked) s->linked_us = 0;
	else if (late == NULL && s->linked_us == 0) s->linked_us = clock_now_us();
	return late == NULL && clock_now_us() > s->linked_us + SETTLE_US;
}

bool split_copy_run(struct split *s)
{
	char why[REPORT_WHY_SIZE];
	s->undone_us = 0;
	poll_all(s);
	if (!has_fresh_primary(s)) return false;
	const char *upstream = choose_upstream(s);
	for (uint32_t i = 0; i < s->plan.instance_count; i++) {
		struct split_instance *instance = s->instances[i];
		if (!split_instance_is_ready(instance, 0)) continue;
		if (is_taken(s, instance, why) || !is_whole(s, instance, why)) {
			split_say(s, SPLIT_BLOCKED, "%s", why);
			return false;
		}
		if (!instance->instance.view.is_loading &&
		    !split_instance_give_events(instance, s->primary->events))
			split_instance_follow(instance, i == 0 ? upstream : s->plan.instances[0]);
	}
	if (!is_in_sync(s, upstream)) return false;
	s->percent = 100;
	for (uint32_t i = 0; i < s->plan.instance_count; i++) {
		if (!s->instances[i]->survey.is_writing_aof) continue;
		split_say(s, SPLIT_COPYING, "%s writes its AOF", s->plan.instances[i]);
		return false;
	}
	if (split_survey_has_only_proxies(&s->primary->survey, why)) return true;
	split_say(s, SPLIT_BLOCKED, "%s", why);
	return false;
}

void split_copy_undo(struct split *s)
{
	char why[REPORT_WHY_SIZE];
	const char *left = NULL;
	if (s->undone_us == 0) s->undone_us = clock_now_us();
	split_say(s, SPLIT_ABORTING, "emptying the new instances");
	poll_all(s);
	if (!shared_servers_know_neighbours(s->mp) || !shared_servers_read_neighbours(s->mp))
		return;
	for (uint32_t i = 0; i < s->plan.instance_count; i++) {
		struct split_instance *instance = s->instances[i];
		const struct replica_view *v = &instance->instance.view;
		const bool is_ready =
		    split_instance_is_ready(instance, s->undone_us) && v->knows_keys;
		if (is_taken(s, instance, why) ||
		    (is_ready && v->role.is_master && v->key_count == 0))
			continue;
		if (is_ready) split_instance_lead(instance, SPLIT_KEEP_NOTHING);
		if (is_ready || clock_now_us() < s->undone_us + UNDO_WAIT_US || v->is_loading)
			return;
		left = instance->instance.address;
	}
	split_announce(s, "aborted; the database stays in pool %s%s%s", s->mp->name,
		       left != NULL ? ". It may still be copied to " : "", text_or(left, ""));
	split_node_delete(&s->node);
}
