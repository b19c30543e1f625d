#include "agent/ctl/backup/backup.h"

#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/change/split_change.h"
#include "agent/ctl/backup/calls.h"
#include "agent/ctl/backup/download.h"
#include "agent/ctl/backup/manifest.h"
#include "agent/view/out.h"
#include "agent/view/replica_status.h"
#include "common/base/clock.h"
#include "common/base/disk.h"
#include "common/client/redis_role.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/replica_report.h"
#include "common/model/pool/secret_mask.h"
#include "common/model/usage/figure.h"
#include "common/proto/redis/redis_replies.h"

enum {
	AT_ONCE = 8, /* servers; each forks, and may wait seconds before it does */
	CATCH_UP_US = 30000000,
	POLL_US = 20000,
};

struct backup {
	struct calls calls;
	const char *folder;
	const struct pool_spec *pool;
	struct shard_statuses shards;
	struct manifest manifest;
};

static bool is_being_split(const struct pool_view *v)
{
	return v->state.fenced_database > 0 ||
	       (v->spec != NULL && split_change_find(view_pool(v), v->spec->pool) != NULL);
}

enum ctl_exit backup_read_pool(struct ctl *c, const char *pool, struct pool_views *out)
{
	const enum ctl_exit e = views_read(c, pool, VIEW_SPEC | VIEW_STATE, out);
	if (e != CTL_OK) return e;
	const struct pool_view *v = out->items;
	const struct pool_spec *p = view_pool(v);
	if (p == NULL || v->spec == NULL)
		ctl_say("%s is not in force, or has no valid spec; see: %s", pool,
			ADVISE(SEE_STATUS, .pool = pool));
	else if (p->protocol != PROTOCOL_REDIS || pool_is_cluster(p) ||
		 v->spec->mode != MODE_STORAGE || p->distribution == RING_RANDOM)
		ctl_say("%s is no storage pool of Redis servers", pool);
	else if (v->next != NULL)
		ctl_say("%s: keys are moving; wait for the end of that change: %s", pool,
			ADVISE(SEE_TRANSITION, .pool = pool));
	else if (is_being_split(v))
		ctl_say("%s: a database is being split off; wait for the end of that change: %s",
			pool, ADVISE(SEE_STATUS, .pool = pool));
	else return CTL_OK;
	return CTL_REFUSED;
}

/* --- one server ---------------------------------------------------------------------------- */

/* The replica in sync that lags least, or NULL. */
static const struct instance_status *find_replica(const struct shard_status *shard)
{
	const struct instance_status *best = NULL;
	if (shard == NULL) return NULL;
	array_each (i, shard->instances)
		if (text_eq(i->role, replica_role_name(REPLICA_ROLE_REPLICA)) &&
		    (best == NULL || i->lag_bytes.value < best->lag_bytes.value))
			best = i;
	return best;
}

static struct redis_role call_role(struct store_link *l)
{
	struct redis_role role = { 0 };
	redis_role_read(&role, call_command(l, SLICE("INFO"), SLICE("replication")));
	return role;
}

static void await_offset(struct store_link *replica, const struct redis_role *primary)
{
	const uint64_t end_us = clock_now_us() + CATCH_UP_US;
	while (!links_failed(replica->set)) {
		const struct redis_role role = call_role(replica);
		if (role.is_linked && strcmp(role.history, primary->history) == 0 &&
		    role.offset >= primary->offset)
			return;
		if (clock_now_us() > end_us)
			links_fail(replica->set, "%s does not catch up with its primary",
				   replica->name);
		clock_sleep_us(POLL_US);
	}
}

static struct store_link *open_source(struct backup *b, const struct server_spec *server)
{
	const struct shard_status *shard = array_find(b->shards, server->ring_name);
	const struct instance_status *replica = find_replica(shard);
	struct store_link *primary = calls_open_primary(&b->calls, b->pool, server, shard);
	if (replica == NULL) return primary;
	const struct redis_role role = call_role(primary);
	link_close(primary);
	struct store_link *l = calls_open(&b->calls, b->pool, server, replica->address);
	await_offset(l, &role);
	return l;
}

static void describe_source(struct arena *a, struct download *d, struct saved_shard *out)
{
	struct store_link *l = d->link;
	struct slice info = call_info(l);
	const struct slice valkey = redis_info_field(info, SLICE("valkey_version"));
	if (valkey.n > 0) d->valkey_version = printable_text(a, valkey);
	out->instance = strrchr(arena_text(a, l->name), ' ') + 1;
	out->version = arena_printf(
	    a, "%s %s", valkey.n > 0 ? "Valkey" : "Redis",
	    printable_text(a,
			   valkey.n > 0 ? valkey : redis_info_field(info, SLICE("redis_version"))));
	out->data_bytes = (int64_t)redis_info_number(info, "used_memory_dataset");
	for (struct info_database db; redis_info_next_database(&info, &db);)
		*array_add(a, &out->databases) =
		    (struct saved_database){ (int64_t)db.number, (int64_t)db.keys };
	out->modules = call_modules(l);
	for (struct slice rest = resp_elements(try_command(l, SLICE("FT._LIST"))); rest.n > 0;)
		texts_add(a, &out->indexes, printable_text(a, resp_text(resp_next_value(&rest))));
}

static const char *path_of(struct backup *b, const struct saved_shard *shard)
{
	return arena_printf(&b->calls.arena, "%s/%s", b->folder, shard->file);
}

static void save_servers(struct backup *b, uint32_t first, uint32_t count)
{
	struct arena *a = &b->calls.arena;
	struct download downloads[AT_ONCE] = { 0 };
	uint32_t begun = 0;
	for (; begun < count && !calls_failed(&b->calls); begun++) {
		const struct server_spec *server = &b->pool->servers[first + begun];
		struct saved_shard *shard = array_add(a, &b->manifest.shards);
		/* A server's name may have any characters. */
		*shard = (struct saved_shard){ .server = server->ring_name,
					       .file = arena_printf(a, "%u.rdb", first + begun) };
		downloads[begun] =
		    (struct download){ .link = open_source(b, server), .path = path_of(b, shard) };
		describe_source(a, &downloads[begun], shard);
	}
	for (uint32_t i = 0; i < begun; i++) download_begin(&downloads[i]);
	for (uint32_t i = 0; i < begun; i++)
		while (!downloads[i].is_done && !calls_failed(&b->calls))
			io_loop_turn(&b->calls.links.loop);
	for (uint32_t i = 0; i < begun; i++) download_end(&downloads[i]);
}

/* --- the pool ------------------------------------------------------------------------------ */

static bool make_empty_folder(const char *folder)
{
	DIR *dir = disk_make_folders(folder, 0700) ? opendir(folder) : NULL;
	if (dir == NULL) {
		ctl_say("%s: %s", folder, strerror(errno));
		return false;
	}
	bool is_empty = true;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;)
		is_empty &= text_eq(e->d_name, ".") || text_eq(e->d_name, "..") ||
			    text_eq(e->d_name, "lost+found");
	closedir(dir);
	if (!is_empty) ctl_say("%s is not empty; each backup needs a folder of its own", folder);
	return is_empty;
}

static void describe_pool(struct backup *b, const struct pool_view *v)
{
	struct arena *a = &b->calls.arena;
	struct scratch with_hashes = { 0 }, spec = { 0 };
	secret_mask_text((struct slice){ v->spec_node.data, v->spec_node.n }, v->spec->pool,
			 &with_hashes);
	secret_mask_hashes(slice_of(arena_take(a, &with_hashes)), &spec);
	b->manifest = (struct manifest){ .format = MANIFEST_FORMAT,
					 .pool = v->name,
					 .twinring = TWINRING_VERSION,
					 .taken_at_ms = (int64_t)(clock_wall_us() / 1000),
					 .is_single = pool_is_single(b->pool),
					 .redis_db = b->pool->redis_db,
					 .spec = arena_take(a, &spec) };
	for (uint32_t i = 0; i < b->pool->database_count; i++) {
		const struct database_spec *d = &b->pool->databases[i];
		if (d->pool != NULL)
			*array_add(a, &b->manifest.other_pools) =
			    (struct other_pool){ d->pool, d->number };
	}
}

/* A key that has moved meanwhile may be in no snapshot, even if the change was aborted. */
static void check_same_ring(struct backup *b, struct ctl *c, const struct pool_view *before)
{
	struct pool_views now = { 0 };
	if (views_read(c, before->name, VIEW_SPEC | VIEW_STATE, &now) != CTL_OK ||
	    !now.items->has_state)
		links_fail(&b->calls.links, "it is not known whether keys have moved meanwhile");
	else if (now.items->next != NULL || now.items->state.ring_epoch != before->state.ring_epoch)
		links_fail(&b->calls.links, "its ring has changed meanwhile; back it up again");
	else if (is_being_split(now.items))
		links_fail(&b->calls.links, "a split has begun meanwhile; back it up after that");
	views_fini(&now);
}

static void print_backup(struct backup *b, const struct ctl *c)
{
	if (c->json) out_json(manifest_json(&b->manifest));
	array_each (shard, b->manifest.shards)
		if (!c->json)
			out_line("%s: %s from %s in %s", shard->server,
				 figure_bytes((double)shard->bytes).text, shard->instance,
				 path_of(b, shard));
	array_each (other, b->manifest.other_pools)
		out_note("note: `databases` leads to the pool %s, which this backup does not have",
			 other->pool);
	if (!c->json) out_line("%s: saved in %s", b->manifest.pool, b->folder);
}

static void save_pool(struct backup *b, struct ctl *c, const struct pool_view *v)
{
	struct arena *a = &b->calls.arena;
	const uint32_t count = b->pool->server_count;
	describe_pool(b, v);
	b->shards = replica_status(c->client, a, v);
	for (uint32_t first = 0; first < count && !calls_failed(&b->calls); first += AT_ONCE)
		save_servers(b, first, count - first < AT_ONCE ? count - first : AT_ONCE);
	if (!calls_failed(&b->calls)) check_same_ring(b, c, v);
	array_each (shard, b->manifest.shards) {
		if (calls_failed(&b->calls)) break;
		shard->sha256 = file_checksum(a, path_of(b, shard), &shard->bytes);
		if (shard->sha256 == NULL)
			links_fail(&b->calls.links, "%s: %s", path_of(b, shard), strerror(errno));
	}
	if (!calls_failed(&b->calls) && !manifest_write(a, b->folder, &b->manifest))
		links_fail(&b->calls.links, "the manifest is not written");
	if (!calls_failed(&b->calls)) print_backup(b, c);
	else
		array_each (shard, b->manifest.shards) unlink(path_of(b, shard));
}

enum ctl_exit backup_pool(struct ctl *c, const char *pool, const char *folder)
{
	struct pool_views views = { 0 };
	enum ctl_exit e = backup_read_pool(c, pool, &views);
	umask(0077);
	if (e == CTL_OK && view_pool(views.items)->restoring != NULL) {
		ctl_say("%s is being restored", pool);
		e = CTL_REFUSED;
	}
	if (e == CTL_OK && !make_empty_folder(folder)) e = CTL_REFUSED;
	if (e == CTL_OK) {
		struct backup b = { .folder = folder, .pool = view_pool(views.items) };
		calls_init(&b.calls);
		save_pool(&b, c, views.items);
		e = calls_fini(&b.calls, arena_printf(&b.calls.arena, "%s is not saved", pool),
			       CTL_FAILED);
	}
	views_fini(&views);
	return e;
}
