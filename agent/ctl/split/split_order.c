#include "agent/ctl/split/split_order.h"

#include <stdio.h>

#include "agent/change/split_change.h"
#include "agent/ctl/open_tree.h"
#include "agent/ctl/spec/change_wait.h"
#include "agent/ctl/spec/new_settings.h"
#include "agent/ctl/spec/pool_removal.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/ctl/split/instance_check.h"
#include "agent/view/out.h"
#include "agent/view/tree_transition.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/replication.h"

enum { ALL_PARTS = VIEW_SPEC | VIEW_STATE | VIEW_STATUS, NUMBER_SIZE = 16 };

/* An entry of `databases`. */
struct mapping {
	uint32_t database;
	const char *pool; /* NULL: remove the entry */
};

static enum ctl_exit edit_mapping(void *ctx, const struct pool_view *now, struct scratch *text_out)
{
	const struct mapping *m = ctx;
	char number[NUMBER_SIZE];
	snprintf(number, sizeof(number), "%u", m->database);
	const struct edit edit = { .op = m->pool != NULL ? EDIT_SET : EDIT_REMOVE,
				   .path = { { .key = "databases" }, { .key = number } },
				   .depth = 2,
				   .value = m->pool != NULL ? json_string(m->pool) : NULL };
	const enum ctl_exit e = spec_change_edits(now, &edit, 1, text_out);
	json_decref(edit.value);
	return e;
}

static enum ctl_exit write_mapping(struct ctl *c, const char *source, struct mapping m,
				   const char *done)
{
	return spec_change(c, &(struct spec_change){ .pool = source,
						     .fn = edit_mapping,
						     .ctx = &m,
						     .done = done,
						     .is_quiet = true,
						     .is_guarded = true });
}

/* Wait until the coordinator has applied the spec, and has no split left. */
static enum ctl_exit await_end(struct ctl *c, const char *source, uint32_t database,
			       bool *is_mapped_out)
{
	struct pool_views views = { 0 };
	enum ctl_exit e = views_read(c, source, VIEW_SPEC, &views);
	if (e == CTL_OK) e = change_wait_split(c, source, views.items->spec_node.stat.mzxid);
	views_fini(&views);
	const bool is_read = views_read(c, source, VIEW_STATE, &views) == CTL_OK;
	const struct pool_spec *ring = is_read ? view_pool(views.items) : NULL;
	*is_mapped_out = ring != NULL && pool_database(ring, database) != NULL;
	views_fini(&views);
	return is_read ? e : CTL_FAILED;
}

/* --- beginning ----------------------------------------------------------------------------- */

static bool is_under_way(const struct split_order *o, const struct pool_view *source)
{
	const struct database_spec *d =
	    source->spec != NULL ? pool_database(source->spec->pool, o->database) : NULL;
	return d != NULL && text_eq(d->pool, o->target);
}

static bool may_give(const struct split_order *o, const struct pool_view *v)
{
	struct arena a = { 0 };
	const struct pool_spec *ring = view_pool(v);
	const struct split_status *split = coordinator_report_of(&a, v).split;
	const struct database_spec *d = ring != NULL ? pool_database(ring, o->database) : NULL;
	bool may = false;
	if (split != NULL)
		ctl_say("%s: split one database at a time; %s; see: %s", v->name,
			split_sentence(&a, split), ADVISE(SEE_STATUS, .pool = v->name));
	else if (ring == NULL || !view_spec_is_applied(v))
		ctl_say("%s: its spec is not in force yet; see: %s", v->name,
			ADVISE(SEE_STATUS, .pool = v->name));
	else if (!pool_is_single(ring))
		ctl_say("%s lacks 'distribution: single', so it has no databases of its own; %s",
			v->name, ADVISE(ADD_SERVER, .pool = v->name));
	else if (d != NULL)
		ctl_say("%s: database %u has already moved to pool %s", v->name, d->number,
			d->pool);
	else may = true;
	arena_fini(&a);
	return may;
}

static void tell_effects(const struct split_order *o, const struct pool_spec *source)
{
	out_note("database %u of %s moves to the new pool %s. Clients keep their address and their "
		 "SELECT, and wait during the switch. After that:",
		 o->database, o->source, o->target);
	out_note(
	    "- FLUSHALL is refused, and so are MOVE, COPY and transactions across the two pools");
	out_note("- a script must not select a database of the other pool");
	out_note("- channels and users stay those of %s", o->source);
	if (o->instance_count == 1 && pool_is_replicated(source))
		out_note("warning: %s has no replica, and %s has. Name a second instance to keep "
			 "the database protected",
			 o->target, o->source);
}

static void warn_of_settings(const struct pool_spec *source, struct spec target)
{
	target.moving.accept_worse =
	    true; /* unlike a ring change, a split does not wait for them */
	new_settings_warn(source, &target);
}

/* Checks the target's spec, and the source's spec with the mapping. */
static enum ctl_exit check_all(struct ctl *c, const struct split_order *o,
			       const struct pool_view *source, struct slice text)
{
	struct pool_view target = { .name = (char *)o->target };
	struct scratch source_text = { 0 };
	struct spec *spec = NULL, *mapped = NULL;
	struct config_issues issues = { 0 };
	struct err_at at;
	enum ctl_exit e = spec_check(c, &target, text, o->target, &spec, NULL);
	if (e == CTL_OK)
		e = edit_mapping(&(struct mapping){ o->database, o->target }, source, &source_text);
	if (e == CTL_OK)
		spec_parse(source_text.p, source_text.n, o->source, o->source, &mapped, &issues);
	if (mapped != NULL && !split_change_is_valid(view_pool(source), mapped, spec, &at)) {
		ctl_say("%s: %s", o->source, at.why);
		e = CTL_REFUSED;
	}
	if (e == CTL_OK) e = instances_check(c, source, spec);
	if (e == CTL_OK) warn_of_settings(view_pool(source), *spec);
	if (e == CTL_OK && !open_tree_allows_spec(c, o->target, text)) e = CTL_REFUSED;
	config_issues_fini(&issues);
	spec_free(&mapped);
	spec_free(&spec);
	scratch_fini(&source_text);
	return e;
}

/* True if the pool was made for a split of `source` that has not mapped it, and so serves nobody.
 */
static bool is_unused_target(const struct pool_view *v, const struct pool_view *source)
{
	const struct pool_spec *p = v->spec != NULL ? v->spec->pool : NULL;
	return p != NULL && text_eq(p->split_from, source->name) && view_pool(source) != NULL &&
	       !split_change_is_done(view_pool(source), p);
}

static enum ctl_exit check_name(struct ctl *c, const struct split_order *o,
				const struct pool_view *source)
{
	struct pool_view v = { 0 };
	const enum store_rc rc = view_read(c->client, o->target, VIEW_SPEC | VIEW_STATE, &v);
	enum ctl_exit e = rc == STORE_NO_NODE ? CTL_OK : ctl_exit_of(rc, o->target);
	if (e == CTL_OK && v.spec_node.rc == STORE_OK && rc == STORE_OK) {
		if (is_unused_target(&v, source) && !v.has_state)
			ctl_say("pool '%s' is left from an earlier split; %s", o->target,
				ADVISE(ABORT_SPLIT, .pool = o->source));
		else ctl_say("pool '%s' exists already; the split needs a new name", o->target);
		e = CTL_REFUSED;
	}
	view_fini(&v);
	return e;
}

static enum ctl_exit write_specs(struct ctl *c, const struct split_order *o, struct slice text)
{
	struct tombstone earlier;
	char done[400];
	snprintf(done, sizeof(done), "split of database %u to pool %.300s begun", o->database,
		 o->target);
	/* The instances are empty, so an earlier pool of this name has no keys there. */
	enum ctl_exit e = pool_create(c, o->target, text, true, &earlier);
	if (e == CTL_OK) {
		e = write_mapping(c, o->source, (struct mapping){ o->database, o->target }, done);
		if (e == CTL_REFUSED || e == CTL_CONFLICT) pool_uncreate(c, o->target, &earlier);
	}
	tombstone_fini(&earlier);
	return e;
}

static enum ctl_exit order_split(struct ctl *c, const struct split_order *o,
				 const struct pool_view *source)
{
	struct scratch text = { 0 };
	char path[STORE_PATH_MAX];
	enum ctl_exit e = may_give(o, source) ? check_name(c, o, source) : CTL_REFUSED;
	if (e == CTL_OK) e = agents_check_live(c, "would refuse the pool after the split");
	if (e == CTL_OK) e = target_spec_write(o, source, &text);
	if (e == CTL_OK) e = check_all(c, o, source, scratch_slice(&text));
	if (e == CTL_OK) tell_effects(o, view_pool(source));
	view_path(o->target, "spec", path);
	if (e == CTL_OK && c->dry_run) spec_show_dry(c, path, scratch_slice(&text));
	else if (e == CTL_OK) e = write_specs(c, o, scratch_slice(&text));
	scratch_fini(&text);
	return e;
}

static void print_result(const struct ctl *c, const struct split_order *o, bool has_moved)
{
	if (c->json)
		out_json(json_pack("{s:s, s:i, s:s, s:b}", "pool", o->source, "database",
				   (int)o->database, "new_pool", o->target, "moved", has_moved));
	else if (has_moved)
		out_line("%s: database %u has moved to pool %s", o->source, o->database, o->target);
	else
		out_line("%s: the split goes on in the background; see: %s", o->source,
			 ADVISE(SEE_STATUS, .pool = o->source));
}

enum ctl_exit split_begin(struct ctl *c, const struct split_order *order)
{
	struct pool_views views = { 0 };
	bool has_moved = false;
	enum ctl_exit e = views_read(c, order->source, ALL_PARTS, &views);
	const bool is_repeated = e == CTL_OK && is_under_way(order, views.items);
	if (is_repeated) {
		const struct pool_spec *ring = view_pool(views.items);
		has_moved = ring != NULL && pool_database(ring, order->database) != NULL;
		out_note("%s: this split was ordered before, with the instances of pool %s",
			 order->source, order->target);
	} else if (e == CTL_OK) {
		e = order_split(c, order, views.items);
	}
	views_fini(&views);
	if (e != CTL_OK || c->dry_run) return e;
	if (order->waits) e = await_end(c, order->source, order->database, &has_moved);
	if (e == CTL_OK && order->waits && !has_moved) {
		ctl_say("%s: the split was aborted", order->source);
		return CTL_FAILED;
	}
	if (e == CTL_OK) print_result(c, order, has_moved);
	return e;
}

/* --- aborting ------------------------------------------------------------------------------ */

static enum ctl_exit refuse_abort(const char *source, struct mapping m)
{
	ctl_say("%s: database %u has already moved to pool %s, so the split only goes forward",
		source, m.database, m.pool);
	return CTL_REFUSED;
}

/* The coordinator may map the database just after the spec was changed. It then refuses that spec.
 */
static enum ctl_exit withdraw(struct ctl *c, const char *source, struct mapping m)
{
	bool is_mapped = false;
	enum ctl_exit e =
	    write_mapping(c, source, (struct mapping){ m.database, NULL }, "split aborted");
	if (e == CTL_OK || e == CTL_REFUSED) {
		const enum ctl_exit end = await_end(c, source, m.database, &is_mapped);
		if (e == CTL_OK) e = end;
	}
	if (!is_mapped && e == CTL_FAILED)
		ctl_say(
		    "%s: the abort is not finished, and pool %s still exists; repeat this command",
		    source, m.pool);
	if (!is_mapped) return e;
	e = write_mapping(c, source, m, "split resumed");
	return e == CTL_OK ? refuse_abort(source, m) : e;
}

/* A target that has never had a state can only be left from an interrupted command. */
static enum ctl_exit remove_targets(struct ctl *c, const char *source_name, const char *target,
				    uint32_t *count_out)
{
	struct pool_views all = { 0 };
	const struct pool_view *source = NULL;
	enum ctl_exit e = views_read(c, NULL, ALL_PARTS, &all);
	array_each (v, all)
		if (text_eq(v->name, source_name)) source = v;
	array_each (v, all) {
		if (e != CTL_OK || source == NULL || !is_unused_target(v, source) ||
		    (v->has_state && !text_eq(v->name, target)))
			continue;
		if (v->has_state)
			out_note("note: the instances of pool %s keep an outdated copy of the "
				 "database. Flush them before you use them again",
				 v->name);
		++*count_out;
		if (!c->dry_run) e = pool_removal_run(c, v, true);
	}
	views_fini(&all);
	return e;
}

enum ctl_exit split_abort(struct ctl *c, const char *source)
{
	struct pool_views views = { 0 };
	struct arena a = { 0 };
	struct mapping m = { 0 };
	uint32_t removed_count = 0;
	enum ctl_exit e = views_read(c, source, ALL_PARTS, &views);
	const struct pool_view *v = views.items;
	const struct database_spec *d =
	    e == CTL_OK && v->spec != NULL ? split_change_find(view_pool(v), v->spec->pool) : NULL;
	const struct split_status *split = e == CTL_OK ? coordinator_report_of(&a, v).split : NULL;
	if (d != NULL) m = (struct mapping){ d->number, d->pool };
	else if (split != NULL) m = (struct mapping){ (uint32_t)split->database, split->pool };
	if (m.pool != NULL && view_pool(v) != NULL &&
	    pool_database(view_pool(v), m.database) != NULL)
		e = refuse_abort(source, m);
	else if (m.pool != NULL && !c->dry_run) e = withdraw(c, source, m);
	if (e == CTL_OK) e = remove_targets(c, source, m.pool, &removed_count);
	if (e == CTL_OK && m.pool == NULL && removed_count == 0) {
		ctl_say("%s has no split that could be aborted", source);
		e = CTL_REFUSED;
	}
	if (e == CTL_OK && c->json)
		out_json(json_pack("{s:s, s:b}", "pool", source, "aborted", !c->dry_run));
	else if (e == CTL_OK)
		out_line("%s: the split %s aborted; all keys stay in this pool", source,
			 c->dry_run ? "would be" : "is");
	arena_fini(&a);
	views_fini(&views);
	return e;
}
