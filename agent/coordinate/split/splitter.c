#include "agent/coordinate/split/splitter.h"

#include <stdio.h>

#include "agent/change/split_change.h"
#include "agent/coordinate/spec/apply_spec.h"
#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/split/split_cleanup.h"
#include "agent/coordinate/split/split_copy.h"
#include "agent/coordinate/split/split_switch.h"
#include "common/base/memory.h"

struct split *splitter_new(struct managed_pool *mp)
{
	struct split *s = xcalloc(1, sizeof(*s));
	s->mp = s->node.mp = mp;
	return s;
}

void splitter_forget(struct managed_pool *mp)
{
	split_reset(mp->split);
	mp->handed_database = 0;
}

/* What the specs want. The source's spec must await a split. */
static void read_wish(const struct managed_pool *mp, struct split_record *out)
{
	const struct database_spec *d =
	    split_change_find(mp->body->pools, options_wanted(mp)->pool);
	const struct server_spec *server =
	    options_wanted(managed_pool_find(mp->c, d->pool))->pool->servers;
	*out = (struct split_record){ .database = d->number,
				      .instance_count = server_instance_count(server) };
	snprintf(out->pool, sizeof(out->pool), "%s", d->pool);
	for (uint32_t i = 0; i < out->instance_count; i++) {
		const struct replica_spec instance = server_instance_at(server, i);
		instance_address_of(&instance.endpoint, out->instances[i]);
	}
}

static bool maps(const struct pool_spec *pool, const struct split_record *record)
{
	const struct database_spec *d = pool_database(pool, record->database);
	return d != NULL && d->pool != NULL && strcmp(d->pool, record->pool) == 0;
}

/* True if the specs no longer want the recorded split. A spec that cannot be read withdraws
 * nothing. */
static bool is_withdrawn(const struct split *s)
{
	const struct spec *wanted = options_wanted(s->mp);
	struct split_record wish;
	if (wanted != NULL && !maps(wanted->pool, &s->plan)) return true;
	if (!apply_spec_awaits_split(s->mp) || s->plan.ring_epoch != 0) return false;
	read_wish(s->mp, &wish);
	return wish.instance_count != s->plan.instance_count ||
	       memcmp(wish.instances, s->plan.instances, sizeof(wish.instances)) != 0;
}

static void run_fenced(struct split *s, const struct split_pass *pass)
{
	const struct pool_state *state = &s->mp->state;
	if (state->fenced_database != s->plan.database || is_withdrawn(s)) {
		split_switch_lift(s, pass, "the split was aborted");
	} else if (s->plan.ring_epoch == 0) {
		split_switch_cut(s, pass);
	} else if (s->plan.ring_epoch == state->ring_epoch) {
		s->mp->handed_database = s->plan.database;
		split_switch_map(s, pass);
	} else {
		split_switch_lift(s, pass, "the pause was interrupted");
	}
}

static void run_recorded(struct split *s, const struct split_pass *pass)
{
	split_connect(s, &s->node.record);
	if (s->mp->state.fenced_database != 0) run_fenced(s, pass);
	else if (maps(split_source(s), &s->plan)) split_cleanup_run(s);
	else if (is_withdrawn(s)) split_copy_undo(s);
	else if (s->plan.ring_epoch != 0)
		split_say(s, SPLIT_ABORTED, "%s. Nothing is lost: the database stays in pool %s",
			  s->failure[0] != '\0' ? s->failure : "the switch has failed",
			  s->mp->name);
	else if (!apply_spec_awaits_split(s->mp))
		split_say(s, SPLIT_COPYING, "waiting for the specs of both pools");
	else if (split_copy_run(s)) split_switch_fence(s, pass);
}

void splitter_run(struct managed_pool *mp, const struct split_pass *pass)
{
	struct split *s = mp->split;
	struct split_record wish;
	bool is_pending;
	const struct pool_spec *ring = managed_pool_ring(mp, &is_pending);
	mp->handed_database = 0;
	if (ring == NULL ||
	    (!pool_is_single(ring) && ring->database_count == 0 && !splitter_is_active(mp)))
		return;
	const enum split_node_state node = split_node_read(&s->node);
	if (node == SPLIT_NODE_PENDING) return;
	if (s->node.record.database != 0) {
		run_recorded(s, pass);
	} else if (mp->state.fenced_database != 0) {
		split_switch_lift(s, pass, "the tree has no record of the split");
	} else if (node == SPLIT_NODE_INVALID) {
		managed_pool_set_problem(mp, "split",
					 "is not a record of a split; delete the node");
	} else if (apply_spec_awaits_split(mp)) {
		read_wish(mp, &wish);
		split_connect(s, &wish);
		split_copy_begin(s);
	} else {
		split_reset(s);
	}
}

bool splitter_is_active(const struct managed_pool *mp)
{
	return mp->split->plan.database != 0;
}

json_t *splitter_describe(const struct managed_pool *mp)
{
	const struct split *s = mp->split;
	if (!splitter_is_active(mp)) return NULL;
	return json_pack("{s:i, s:s, s:s, s:s, s:i, s:s?}", "database", (int)s->plan.database,
			 "pool", s->plan.pool, "phase", split_phase_name(s->phase), "detail",
			 s->detail, "percent", (int)s->percent, "primary",
			 s->primary != NULL ? s->primary->instance.address : NULL);
}
