#include "agent/ctl/backup/restore.h"

#include "agent/ctl/backup/backup.h"
#include "agent/ctl/backup/key_copy.h"
#include "agent/ctl/backup/reader.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/view/out.h"
#include "common/model/pool/advice.h"

enum { NOT_RESTORED = -1 };

struct restore {
	struct calls calls;
	const struct restore_order *order;
	struct manifest manifest;
	struct target *target; /* NULL: the backup is only verified */
	struct snapshot_reader reader;
	const char *mark; /* the value of `restoring` */
	struct key_counts counts;
};

/* --- databases ----------------------------------------------------------------------------- */

/* For a database of a snapshot: the number by which clients select it afterwards. */
static int64_t restored_as(const struct restore *r, int64_t saved)
{
	const struct manifest *m = &r->manifest;
	if (!m->is_single && saved != m->redis_db) return NOT_RESTORED; /* it is another pool's */
	array_each (other, m->other_pools)
		if (m->is_single && other->database == saved) return NOT_RESTORED;
	const int64_t known = m->is_single ? saved : 0;
	if (r->order->from == ALL_DATABASES) return known;
	return known == r->order->from ? r->order->into : NOT_RESTORED;
}

/* As the target's servers number it; or ALL_DATABASES. */
static int64_t server_database(const struct restore *r, int64_t selected)
{
	return pool_is_single(r->target->pool) ? selected : r->target->pool->redis_db;
}

static void check_database(struct restore *r, int64_t selected)
{
	if (selected > 0 && !pool_is_single(r->target->pool))
		links_fail(
		    &r->calls.links,
		    "only a pool with 'distribution: single' has a database %lld. Choose one "
		    "database with --database, and add --into 0",
		    (long long)selected);
	const struct database_spec *moved = pool_database(r->target->pool, (uint64_t)selected);
	if (moved != NULL && pool_is_single(r->target->pool))
		links_fail(&r->calls.links,
			   "its database %u has moved to pool %s. Restore one database at a time "
			   "with --database, and that one into pool %s with --into 0",
			   moved->number, moved->pool, moved->pool);
	if (selected != NOT_RESTORED)
		target_select(r->target, (uint64_t)server_database(r, selected));
}

/* Checks that the target has each database, and returns the memory that their keys take. */
static double plan_databases(struct restore *r)
{
	double bytes = 0;
	bool is_any_found = r->order->from == ALL_DATABASES;
	array_each (shard, r->manifest.shards) {
		double keys = 0, wanted = 0;
		array_each (db, shard->databases) {
			const int64_t selected = restored_as(r, db->number);
			check_database(r, selected);
			keys += (double)db->keys;
			if (selected != NOT_RESTORED) wanted += (double)db->keys;
		}
		if (wanted > 0) bytes += (double)shard->data_bytes * wanted / keys;
		is_any_found |= wanted > 0;
	}
	if (!is_any_found)
		links_fail(&r->calls.links, "the backup has no keys in database %lld%s",
			   (long long)r->order->from,
			   r->manifest.is_single ? "" : ". Its only database counts as number 0");
	return bytes;
}

/* --- copying ------------------------------------------------------------------------------- */

static void start_reader(struct restore *r, const struct saved_shard *shard)
{
	if (r->reader.link == NULL)
		r->reader = reader_start(&r->calls, r->order->program, r->order->folder, shard);
}

static void copy_shard(struct restore *r)
{
	struct slice info = call_info(r->reader.link);
	if (r->target != NULL) target_load_functions(r->target, r->reader.link);
	for (struct info_database db; redis_info_next_database(&info, &db);) {
		const int64_t selected = restored_as(r, (int64_t)db.number);
		if (selected == NOT_RESTORED) continue;
		if (r->target != NULL) check_database(r, selected);
		keys_copy(&r->calls, r->reader.link, &db, r->target, &r->counts);
	}
}

static void copy_shards(struct restore *r, const struct ctl *c)
{
	array_each (shard, r->manifest.shards) {
		const uint64_t before = r->counts.copied + r->counts.present;
		start_reader(r, shard);
		if (!calls_failed(&r->calls)) copy_shard(r);
		reader_end(&r->calls, &r->reader);
		if (calls_failed(&r->calls)) return;
		if (!c->json)
			out_line(
			    "%s: %llu keys", shard->server,
			    (unsigned long long)(r->counts.copied + r->counts.present - before));
	}
}

static void print_counts(const struct restore *r, const struct ctl *c, const char *what)
{
	const struct key_counts *n = &r->counts;
	char taken[32];
	out_time((uint64_t)r->manifest.taken_at_ms, taken);
	if (c->json)
		out_json(json_pack("{s:I, s:I, s:I}", "keys", (json_int_t)n->copied, "present",
				   (json_int_t)n->present, "expired", (json_int_t)n->expired));
	else
		out_line("%llu keys of %s %s; %llu have expired since %s",
			 (unsigned long long)n->copied, r->manifest.pool, what,
			 (unsigned long long)n->expired, taken);
	if (n->present > 0 && !c->json)
		out_line("%llu more keys were there already, and stay as they are",
			 (unsigned long long)n->present);
	array_each (other, r->manifest.other_pools)
		out_note("note: `databases` led to the pool %s, which this backup does not have",
			 other->pool);
}

/* --- closing and opening the target -------------------------------------------------------- */

struct mark_change {
	const char *from, *to; /* NULL: the option is not set */
};

static enum ctl_exit edit_mark(void *ctx, const struct pool_view *now, struct scratch *text_out)
{
	const struct mark_change *change = ctx;
	if (now->spec == NULL || !text_eq(now->spec->pool->restoring, change->from)) {
		ctl_say("%s: somebody else has changed its option 'restoring' meanwhile",
			now->name);
		return CTL_CONFLICT;
	}
	const struct edit edit = { .op = change->to != NULL ? EDIT_SET : EDIT_REMOVE,
				   .path = { { "restoring" } },
				   .depth = 1,
				   .value = change->to != NULL ? json_string(change->to) : NULL };
	const enum ctl_exit e = spec_change_edits(now, &edit, 1, text_out);
	json_decref(edit.value);
	return e;
}

static enum ctl_exit change_mark(struct ctl *c, const char *pool, struct mark_change mark,
				 const char *what)
{
	return spec_change(c, &(struct spec_change){ .pool = pool,
						     .fn = edit_mark,
						     .ctx = &mark,
						     .done = what,
						     .wait = true,
						     .is_quiet = true,
						     .is_guarded = true });
}

/* A failure does not matter: a restore that cannot reach a primary has ended by itself. */
static void stop_running_restore(struct ctl *c, const struct pool_view *v)
{
	struct calls calls;
	if (c->dry_run || view_pool(v) == NULL) return;
	calls_init(&calls);
	struct target target = target_open(&calls, c, v);
	target_take_over(&target);
	target_fini(&target);
	links_fini(&calls.links);
	arena_fini(&calls.arena);
}

enum ctl_exit restore_abandon(struct ctl *c, const char *pool)
{
	struct pool_views views = { 0 };
	enum ctl_exit e = views_read(c, pool, VIEW_SPEC | VIEW_STATE, &views);
	const char *mark =
	    e == CTL_OK && views.items->spec != NULL ? views.items->spec->pool->restoring : NULL;
	if (e == CTL_OK && mark == NULL) {
		ctl_say("%s is not being restored", pool);
		e = CTL_REFUSED;
	}
	if (e == CTL_OK) {
		stop_running_restore(c, views.items);
		e = change_mark(c, pool, (struct mark_change){ .from = mark }, "restore abandoned");
		stop_running_restore(c, views.items); /* one that has just begun */
	}
	if (e == CTL_OK && !c->dry_run && c->json) out_json(json_pack("{s:b}", "done", true));
	else if (e == CTL_OK && !c->dry_run)
		out_line("%s: open again; the keys that were restored so far stay", pool);
	views_fini(&views);
	return e;
}

/* --- the steps ----------------------------------------------------------------------------- */

static const char *mark_of(struct restore *r)
{
	const struct restore_order *o = r->order;
	if (o->from == ALL_DATABASES) return r->manifest.id;
	return arena_printf(&r->calls.arena, "%s-%lld:%lld", r->manifest.id, (long long)o->from,
			    (long long)o->into);
}

static void check_target(struct restore *r, bool continues)
{
	const double bytes = plan_databases(r);
	if (!continues) {
		target_check_empty(r->target, server_database(r, r->order->into));
		target_check_memory(r->target, bytes);
	}
	start_reader(r, r->manifest.shards.items);
	if (!calls_failed(&r->calls)) target_check_version(r->target, r->reader.link);
	if (!calls_failed(&r->calls)) target_warn_of_gaps(r->target, &r->manifest);
}

static void check_closed_everywhere(struct restore *r, struct ctl *c)
{
	struct fleet_status report;
	if (report_read(c, r->order->pool, CLIENT_ONCE, &report) != CTL_OK)
		links_fail(&r->calls.links, "it is not known whether all hosts have closed it");
	else if (report.pools.items->tree.blocked_on.count > 0)
		links_fail(&r->calls.links, "a host has not closed it: %s",
			   report.pools.items->tree.blocked_on.items[0]);
	fleet_status_fini(&report);
}

/* A write may have come between the first check and the moment at which all proxies refused it. */
static enum ctl_exit close_target(struct restore *r, struct ctl *c, bool continues)
{
	const char *pool = r->order->pool;
	const struct mark_change mark = { .from = continues ? r->mark : NULL, .to = r->mark };
	const enum ctl_exit e = change_mark(c, pool, mark, "restore begun");
	if (e != CTL_OK) return e;
	check_closed_everywhere(r, c);
	if (!continues) target_check_empty(r->target, server_database(r, r->order->into));
	if (!calls_failed(&r->calls)) return CTL_OK;
	if (continues) return CTL_FAILED;
	const struct mark_change back = { .from = r->mark };
	return change_mark(c, pool, back, "restore refused") == CTL_OK ? CTL_REFUSED : CTL_FAILED;
}

/* Another run may have opened the target since this one read the spec. */
static bool take_over(struct restore *r, struct ctl *c)
{
	struct pool_views views = { 0 };
	target_take_over(r->target);
	const bool is_closed = views_read(c, r->order->pool, VIEW_SPEC, &views) == CTL_OK &&
			       views.items->spec != NULL &&
			       text_eq(views.items->spec->pool->restoring, r->mark);
	if (!is_closed) links_fail(&r->calls.links, "another command has ended this restore");
	views_fini(&views);
	return is_closed;
}

static enum ctl_exit run_steps(struct restore *r, struct ctl *c, bool continues)
{
	const char *pool = r->order->pool;
	check_target(r, continues);
	if (calls_failed(&r->calls)) return CTL_REFUSED;
	if (c->dry_run) {
		if (c->json) out_json(json_pack("{s:b}", "dry_run", true));
		else out_line("%s: the checks have passed, and nothing was written", pool);
		return CTL_OK;
	}
	enum ctl_exit e = close_target(r, c, continues);
	if (e != CTL_OK) return e;
	if (!take_over(r, c)) return CTL_REFUSED;
	copy_shards(r, c);
	fflush(stdout);
	target_finish(r->target);
	if (calls_failed(&r->calls)) return CTL_FAILED;
	e = change_mark(c, pool, (struct mark_change){ .from = r->mark }, "restore done");
	if (e == CTL_OK) print_counts(r, c, "restored");
	return e;
}

static enum ctl_exit restore_into(struct restore *r, struct ctl *c, const struct pool_view *v)
{
	const char *running = v->spec->pool->restoring;
	r->mark = mark_of(r);
	if (running != NULL && !text_eq(running, r->mark)) {
		ctl_say("%s is closed for the restore of another backup or database; %s", v->name,
			ADVISE(ABANDON_RESTORE, .pool = v->name));
		return CTL_REFUSED;
	}
	if (!view_spec_is_applied(v)) {
		ctl_say("%s: its spec is not in force yet; see: %s", v->name,
			ADVISE(SEE_STATUS, .pool = v->name));
		return CTL_REFUSED;
	}
	enum ctl_exit e = agents_check_live(c, "would let clients use the target meanwhile");
	if (e != CTL_OK) return e;
	struct target target = target_open(&r->calls, c, v);
	r->target = &target;
	e = run_steps(r, c, running != NULL);
	reader_end(&r->calls, &r->reader);
	target_fini(&target);
	r->target = NULL;
	return e;
}

enum ctl_exit restore_pool(struct ctl *c, const struct restore_order *order)
{
	struct restore r = { .order = order };
	struct pool_views views = { 0 };
	calls_init(&r.calls);
	enum ctl_exit e = backup_read_pool(c, order->pool, &views);
	if (e == CTL_OK && !manifest_read(&r.calls.arena, order->folder, &r.manifest))
		e = CTL_REFUSED;
	if (e == CTL_OK) e = restore_into(&r, c, views.items);
	calls_fini(&r.calls, order->pool, e);
	if (e == CTL_FAILED)
		ctl_say("%s stays closed, unless another command has taken over; %s", order->pool,
			ADVISE(ABANDON_RESTORE, .pool = order->pool));
	views_fini(&views);
	return e;
}

enum ctl_exit restore_verify(const struct ctl *c, const struct restore_order *order)
{
	struct restore r = { .order = order };
	calls_init(&r.calls);
	const bool is_whole = manifest_read(&r.calls.arena, order->folder, &r.manifest);
	if (is_whole) copy_shards(&r, c);
	if (is_whole && !calls_failed(&r.calls)) print_counts(&r, c, "can be read");
	const enum ctl_exit e = calls_fini(&r.calls, order->folder, CTL_FAILED);
	return is_whole ? e : CTL_FAILED;
}
