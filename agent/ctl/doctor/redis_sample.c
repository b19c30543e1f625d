#include "agent/ctl/doctor/redis_sample.h"

#include <stdio.h>

#include "agent/ctl/doctor/redis_rights.h"
#include "agent/server/redis_memory.h"
#include "common/proto/redis/redis_replies.h"

/* A SCAN with this COUNT blocks the server for about 0.1 ms. Only one SCAN is in flight. */
#define PAGE_KEYS "250"
/* These limit the number of SCAN calls. A call returns few keys if the hash table is sparse or many
 * keys have expired, so the limit assumes only PAGE_KEYS_LEAST keys per call. */
enum { PAGE_KEYS_LEAST = 25, PAGES_EXTRA = 20 };

/* --- the keys ------------------------------------------------------------------------------ */

static void scan(struct sample_visit *v, uint64_t cursor);

static void on_select(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	if (a->why != NULL) return;
	if (resp_is_error(a->bytes)) v->state = VISIT_IS_OVER;
	else scan(v, 0);
}

static void scan_next_database(struct sample_visit *v)
{
	char text[16];
	snprintf(text, sizeof(text), "%u", v->redis.databases[--v->redis.database_count]);
	v->redis.page_count = 0;
	server_conn_command(v->conn, on_select, v, "SELECT", text);
}

static void on_page(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	struct server_sample *s = v->sample;
	struct scan_page page;
	if (a->why != NULL) return;
	if (!redis_scan_read(a->bytes, &page)) {
		const struct slice error = slice_trim_newline(a->bytes);
		sample_fail(s, "SCAN: %.*s", (int)error.n, error.p);
	}
	while (page.elements.left > 0) sample_add_key(s, resp_text(resp_next(&page.elements)));
	const bool is_spent =
	    ++v->redis.page_count >= s->wanted_count / PAGE_KEYS_LEAST + PAGES_EXTRA;
	const bool is_database_done = page.cursor == 0 || is_spent;
	if (sample_is_full(s) || (is_database_done && v->redis.database_count == 0))
		v->state = VISIT_IS_OVER;
	else if (is_database_done) scan_next_database(v);
	else scan(v, page.cursor);
}

static void scan(struct sample_visit *v, uint64_t cursor)
{
	char text[24];
	snprintf(text, sizeof(text), "%llu", (unsigned long long)cursor);
	server_conn_command(v->conn, on_page, v, "SCAN", text, "COUNT", PAGE_KEYS);
}

static void begin_scan(struct sample_visit *v)
{
	if (v->sample->wanted_count > 0) scan(v, 0);
	else v->state = VISIT_IS_OVER;
}

/* --- version and settings ------------------------------------------------------------------ */

static void on_size(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	struct server_sample *s = v->sample;
	int64_t count = 0;
	if (a->why != NULL) return;
	if (resp_integer(a->bytes, &count) && count >= 0 && v->redis.database_count == 0) {
		s->total_keys = (uint64_t)count;
		s->knows_total = true;
	}
	if (sample_is_older(s, 6, 0))
		sample_rule_out(s, "RESP3 and client-side caching", "they need Redis 6.0");
	if (sample_is_older(s, 6, 2))
		sample_rule_out(s, "ring changes, and promotions by Twinring",
				"they need Redis 6.2");
	if (s->is_cluster_seed) v->state = VISIT_IS_OVER;
	else redis_rights_ask(v, begin_scan);
}

/* If the server refuses INFO, the version comes from HELLO, which every user may send. */
static void on_hello(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	if (a->why != NULL || resp_is_error(a->bytes)) return;
	const struct slice name = resp_text(resp_member(a->bytes, SLICE("server")));
	sample_set_version(v->sample, slice_eq(name, SLICE("valkey")) ? "Valkey" : "Redis",
			   resp_text(resp_member(a->bytes, SLICE("version"))));
}

static void read_memory(struct server_sample *s, struct slice reply)
{
	struct redis_memory memory = { .database = s->has_all_databases ? REDIS_MEMORY_ALL_DATABASES
									: s->peer.login.db };
	redis_memory_read(&memory, reply);
	s->knows_total = true;
	s->knows_memory = memory.is_known;
	s->total_keys = memory.keys;
	s->memory_bytes = memory.data_bytes;
	struct slice id = redis_info_field(resp_text(reply), SLICE("master_replid"));
	if (id.n == 0) id = slice_of(memory.run_id);
	if (id.n > 0) snprintf(s->identity, sizeof(s->identity), "%.*s", (int)id.n, id.p);
	if (memory.evicts && memory.limit_bytes > 0)
		sample_rule_out(s, "use as a storage pool", "its maxmemory-policy evicts keys");
}

static void read_info(struct sample_visit *v, struct slice info)
{
	struct server_sample *s = v->sample;
	sample_set_version(s, "Redis", redis_info_field(info, SLICE("redis_version")));
	sample_set_version(s, "Valkey", redis_info_field(info, SLICE("valkey_version")));
	const bool is_node = redis_info_is(info, "cluster_enabled", "1");
	if (is_node && !s->is_cluster_seed)
		sample_fail(s, "it is a node of a Redis Cluster: the pool needs distribution: "
			       "redis_cluster");
	if (!is_node && s->is_cluster_seed) sample_fail(s, "it is not a node of a Redis Cluster");
	if (!is_node && redis_info_is(info, "role", "slave"))
		sample_rule_out(s, "writes and ring changes", "it is a replica");
	for (struct info_database db; redis_info_next_database(&info, &db);) {
		if (db.number == 0) s->keys_in_db0 = db.keys;
		else if (s->has_all_databases && v->redis.database_count < VISIT_DATABASES_MAX)
			v->redis.databases[v->redis.database_count++] = db.number;
	}
}

static void on_info(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	if (a->why != NULL) return;
	v->sample->answers = true;
	const struct slice info = resp_text(a->bytes);
	if (info.n > 0) {
		read_info(v, info);
		read_memory(v->sample, a->bytes);
	} else {
		server_conn_command(v->conn, on_hello, v, "HELLO");
		if (redis_refuses_command(a->bytes))
			sample_rule_out(v->sample, "checks of memory and persistence, and replicas",
					"it refuses INFO");
	}
	server_conn_command(v->conn, on_size, v, "DBSIZE");
}

static void on_auth(void *ctx, const struct server_answer *a)
{
	const struct sample_visit *v = ctx;
	v->sample->has_no_password = a->why == NULL && handshake_needs_no_password(a->bytes);
}

void redis_sample_ask(struct sample_visit *v)
{
	const struct server_login *login = &v->sample->peer.login;
	if (login->db != 0 && login->password != NULL && login->user == NULL)
		server_conn_command(v->conn, on_auth, v, "AUTH", login->password);
	server_conn_command(v->conn, on_info, v, "INFO");
}
