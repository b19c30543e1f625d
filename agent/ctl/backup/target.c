#include "agent/ctl/backup/target.h"

#include <stdlib.h>

#include "agent/view/out.h"
#include "agent/view/replica_status.h"
#include "common/base/clock.h"
#include "common/client/foreign_client.h"
#include "common/model/pool/own_names.h"
#include "common/model/pool/replication.h"
#include "common/model/usage/figure.h"
#include "common/proto/redis/codec_resp_types.h"
#include "common/proto/redis/redis_replies.h"

#define TEST_KEY SLICE(REDIS_TEST_PREFIX "restore")

enum { SNAPSHOT_POLL_US = 50000 };

struct target target_open(struct calls *calls, struct ctl *c, const struct pool_view *v)
{
	struct target t = { .calls = calls, .pool = view_pool(v) };
	const struct shard_statuses shards = replica_status(c->client, &calls->arena, v);
	if (view_ring(v, VIEW_WHOLE, &t.ring) != ERR_NONE)
		links_fail(&calls->links, "its ring cannot be built");
	for (uint32_t i = 0; i < t.pool->server_count && !calls_failed(calls); i++) {
		const struct server_spec *server = &t.pool->servers[i];
		const struct shard_status *shard = array_find(shards, server->ring_name);
		struct store_link *link = calls_open_primary(calls, t.pool, server, shard);
		*array_add(&calls->arena, &t.servers) = (struct target_server){
			.link = link,
			.has_replicas = shard != NULL,
			.is_protected = shard != NULL && shard->is_protected,
			.evicted_keys = redis_info_number(call_info(link), "evicted_keys"),
		};
	}
	return t;
}

void target_fini(struct target *t)
{
	ring_free(&t->ring);
}

void target_take_over(struct target *t)
{
	struct arena *a = &t->calls->arena;
	const struct slice name =
	    slice_of(arena_printf(a, OWN_NAME_PREFIX "restore-%u", t->pool->redis_db));
	array_each (s, t->servers) {
		int64_t own_id = 0;
		try_command(s->link, SLICE("CLIENT"), SLICE("SETNAME"), name);
		if (!resp_integer(try_command(s->link, SLICE("CLIENT"), SLICE("ID")), &own_id))
			continue;
		struct slice rest = resp_text(try_command(s->link, SLICE("CLIENT"), SLICE("LIST")));
		for (struct listed_client client; client_list_next(&rest, &client);)
			if (client.id != (uint64_t)own_id &&
			    slice_eq(client_list_field(client.line, "name"), name))
				try_command(s->link, SLICE("CLIENT"), SLICE("KILL"), SLICE("ID"),
					    client_list_field(client.line, "id"));
	}
}

/* --- checks -------------------------------------------------------------------------------- */

static void check_database_empty(struct target *t, struct store_link *l, uint64_t database)
{
	struct arena *a = &t->calls->arena;
	struct scan_page page = { 0 };
	call_select(l, database);
	do {
		const char *cursor = arena_printf(a, "%llu", (unsigned long long)page.cursor);
		if (!redis_scan_read(call_command(l, SLICE("SCAN"), slice_of(cursor),
						  SLICE("COUNT"), SLICE("100")),
				     &page))
			links_fail(l->set, "%s gives no list of keys", l->name);
		while (page.elements.left > 0 && !links_failed(l->set))
			if (!resp_key_is_ours(resp_text(resp_next(&page.elements))))
				links_fail(l->set,
					   "%s has keys in database %llu, and a restore fills only "
					   "what is empty",
					   l->name, (unsigned long long)database);
	} while (page.cursor != 0 && !links_failed(l->set));
}

void target_check_empty(struct target *t, int64_t database)
{
	array_each (s, t->servers) {
		struct slice info = call_info(s->link);
		for (struct info_database db; redis_info_next_database(&info, &db);)
			if (database == ALL_DATABASES || db.number == (uint64_t)database)
				check_database_empty(t, s->link, db.number);
	}
}

void target_check_version(struct target *t, struct store_link *reader)
{
	call_command(reader, SLICE("SET"), TEST_KEY, SLICE("x"));
	const struct slice dump = resp_text(call_command(reader, SLICE("DUMP"), TEST_KEY));
	call_command(reader, SLICE("DEL"), TEST_KEY);
	array_each (s, t->servers) {
		/* The key has expired already, so the server checks the dump and stores nothing. */
		const struct slice reply = try_command(s->link, SLICE("RESTORE"), TEST_KEY,
						       SLICE("1"), dump, SLICE("ABSTTL"));
		if (slice_begins(reply, SLICE("-ERR DUMP payload version")))
			links_fail(s->link->set,
				   "%s is older than the program of --server, or of another kind, "
				   "and cannot read its dumps",
				   s->link->name);
		else if (resp_is_error(reply)) link_refused(s->link, "RESTORE", reply);
	}
}

void target_check_memory(struct target *t, double bytes)
{
	if (calls_failed(t->calls)) return;
	double *shares = ring_shares(t->ring, t->pool->server_count);
	array_each (s, t->servers) {
		const struct slice info = call_info(s->link);
		const double limit = (double)redis_info_number(info, "maxmemory");
		const double used = (double)redis_info_number(info, "used_memory");
		const double needed = bytes * shares[s - t->servers.items] / 100;
		if (limit > 0 && used + needed > limit)
			links_fail(s->link->set,
				   "%s needs about %s more, but uses %s of its maxmemory of %s",
				   s->link->name, figure_bytes(needed).text,
				   figure_bytes(used).text, figure_bytes(limit).text);
	}
	free(shares);
}

static bool has_text(struct texts list, const char *text)
{
	array_each (known, list)
		if (text_eq(*known, text)) return true;
	return false;
}

static void add_new_texts(struct arena *a, struct texts *all, struct texts more)
{
	array_each (text, more)
		if (!has_text(*all, *text)) texts_add(a, all, *text);
}

void target_warn_of_gaps(struct target *t, const struct manifest *m)
{
	struct texts indexes = { 0 }, modules = { 0 };
	array_each (shard, m->shards) {
		add_new_texts(&t->calls->arena, &indexes, shard->indexes);
		add_new_texts(&t->calls->arena, &modules, shard->modules);
	}
	array_each (index, indexes)
		out_note("warning: the search index %s is not restored; create it again", *index);
	array_each (s, t->servers) {
		const struct texts loaded = call_modules(s->link);
		array_each (module, modules)
			/* Valkey 9.1 lists its own script engine as a module. */
			if (!calls_failed(t->calls) && !has_text(loaded, *module) &&
			    !text_eq(*module, "lua"))
				out_note("warning: %s does not list the module %s; a key of that "
					 "module would stop the restore",
					 s->link->name, *module);
	}
}

/* --- writing ------------------------------------------------------------------------------- */

static struct slice member_text(struct slice library, const char *name)
{
	return resp_text(resp_member(library, slice_of(name)));
}

/* Returns the code of the server's library with exactly this name; `p` is NULL if it has none. */
static struct slice find_library(struct store_link *l, struct slice name)
{
	const struct slice reply = call_command(l, SLICE("FUNCTION"), SLICE("LIST"),
						SLICE("LIBRARYNAME"), name, SLICE("WITHCODE"));
	for (struct slice rest = resp_elements(reply); rest.n > 0;) {
		const struct slice library = resp_next_value(&rest);
		if (slice_eq(member_text(library, "library_name"), name))
			return member_text(library, "library_code");
	}
	return (struct slice){ 0 };
}

void target_load_functions(struct target *t, struct store_link *reader)
{
	struct arena *a = &t->calls->arena;
	const struct slice reply =
	    call_command(reader, SLICE("FUNCTION"), SLICE("LIST"), SLICE("WITHCODE"));
	for (struct slice rest = resp_elements(reply); rest.n > 0;) {
		const struct slice library = resp_next_value(&rest);
		const struct slice name = member_text(library, "library_name");
		const struct slice code = member_text(library, "library_code");
		const char *text = arena_printf(a, "%.*s", (int)code.n, code.p);
		if (has_text(t->known_code, text)) continue;
		texts_add(a, &t->known_code, text);
		array_each (s, t->servers) {
			const struct slice theirs = find_library(s->link, name);
			if (theirs.p == NULL)
				call_command(s->link, SLICE("FUNCTION"), SLICE("LOAD"), code);
			else if (!slice_eq(theirs, code))
				out_note("warning: %s keeps its function library %s, which differs "
					 "from the backup's",
					 s->link->name, printable_text(a, name));
		}
	}
}

void target_select(struct target *t, uint64_t database)
{
	array_each (s, t->servers) call_select(s->link, database);
}

void target_await_replicas(struct target *t)
{
	array_each (s, t->servers)
		if (s->is_protected &&
		    slice_eq(call_command(s->link, SLICE("WAIT"), SLICE("1"), SLICE("20000")),
			     SLICE(":0\r\n")))
			links_fail(s->link->set, "no replica of %s confirms the keys",
				   s->link->name);
}

/* Returns INFO as it is afterwards. */
static struct slice await_snapshot(struct store_link *l)
{
	struct slice info = call_info(l);
	for (; redis_info_number(info, "rdb_bgsave_in_progress") != 0; info = call_info(l))
		clock_sleep_us(SNAPSHOT_POLL_US);
	return info;
}

/* A server that only writes snapshots may take an hour until its next one. A server that hides its
 * settings may be such a server. */
static void save_snapshot(struct store_link *l)
{
	const struct slice points = try_command(l, SLICE("CONFIG"), SLICE("GET"), SLICE("save"));
	const bool never_saves =
	    !resp_is_error(points) && resp_text(resp_element(points, 1)).n == 0;
	if (never_saves || redis_info_number(await_snapshot(l), "aof_enabled") != 0) return;
	const struct slice reply = try_command(l, SLICE("BGSAVE"));
	if (redis_refuses_command(reply))
		out_note(
		    "warning: %s refuses BGSAVE, so a crash before its next snapshot loses the "
		    "restored keys",
		    l->name);
	else if (resp_is_error(reply) &&
		 !slice_begins(reply, SLICE("-ERR Background save already")))
		link_refused(l, "BGSAVE", reply);
	else if (!redis_info_is(await_snapshot(l), "rdb_last_bgsave_status", "ok"))
		links_fail(l->set, "%s cannot save a snapshot; see its log", l->name);
}

void target_finish(struct target *t)
{
	target_select(t, t->pool->redis_db);
	array_each (s, t->servers) {
		/* A failover prefers the replica with the highest counter. */
		if (s->has_replicas)
			call_command(s->link, SLICE("INCR"), SLICE(REDIS_PROGRESS_KEY));
		if (redis_info_number(call_info(s->link), "evicted_keys") > s->evicted_keys)
			links_fail(s->link->set, "%s has evicted keys; give it more memory",
				   s->link->name);
		if (!s->is_protected) save_snapshot(s->link);
	}
	target_await_replicas(t);
}
