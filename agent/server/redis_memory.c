#include "agent/server/redis_memory.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_replies.h"
#include "common/proto/redis/redis_tags.h"

enum { FILL_PERCENT = 95 };

static uint64_t less(uint64_t bytes, uint64_t part)
{
	return bytes > part ? bytes - part : 0;
}

static void read_load(struct redis_memory *m, struct slice info)
{
	char user[24], system[24];
	m->commands_per_s = redis_info_number(info, "instantaneous_ops_per_sec");
	if (!redis_info_copy(info, "used_cpu_user", user, sizeof(user)) ||
	    !redis_info_copy(info, "used_cpu_sys", system, sizeof(system)))
		return;
	const double seconds = strtod(user, NULL) + strtod(system, NULL);
	const uint64_t cpu_us = seconds > 0 && seconds < 1e10 ? (uint64_t)(seconds * 1e6) : 0;
	const uint64_t now_us = clock_now_us();
	if (m->read_us != 0 && now_us > m->read_us)
		m->cpu_percent = (uint32_t)(less(cpu_us, m->cpu_us) * 100 / (now_us - m->read_us));
	m->cpu_us = cpu_us;
	m->read_us = now_us;
}

void redis_memory_read(struct redis_memory *m, struct slice reply)
{
	struct slice info = resp_text(reply);
	read_load(m, info);
	m->used_bytes = less(redis_info_number(info, "used_memory"),
			     redis_info_number(info, "mem_not_counted_for_evict"));
	m->is_known = m->used_bytes > 0;
	m->limit_bytes = redis_info_number(info, "maxmemory");
	const struct slice policy = redis_info_field(info, SLICE("maxmemory_policy"));
	m->evicts = policy.n > 0 && !slice_eq(policy, SLICE("noeviction"));
	redis_info_copy(info, "run_id", m->run_id, sizeof(m->run_id));
	const uint64_t own_bytes = redis_info_number(info, "used_memory_startup") +
				   redis_info_number(info, "mem_clients_normal") +
				   redis_info_number(info, "mem_replication_backlog");
	double all_keys = 0, expiring_keys = 0;
	m->keys = 0;
	for (struct info_database db; redis_info_next_database(&info, &db);) {
		all_keys += (double)db.keys;
		expiring_keys += (double)db.expires;
		if (db.number == m->database || m->database == REDIS_MEMORY_ALL_DATABASES)
			m->keys += db.keys;
	}
	m->evicts_most =
	    slice_begins(policy, SLICE("allkeys")) || (m->evicts && expiring_keys > all_keys / 2);
	const double part = m->keys > 0 ? (double)m->keys / all_keys : 0;
	m->data_bytes = (uint64_t)((double)less(m->used_bytes, own_bytes) * part);
}

uint64_t redis_memory_fill_limit(const struct redis_memory *m)
{
	return m->evicts_most ? 0 : m->limit_bytes / 100 * FILL_PERCENT;
}

static void memory_on_info(void *ctx, const struct server_answer *a)
{
	if (!a->why) redis_memory_read(ctx, a->bytes);
}

static void memory_on_names(void *ctx, const struct server_answer *a)
{
	struct redis_memory *m = ctx;
	struct resp_cursor rest;
	int64_t count, bytes, tagged;
	if (a->why || !resp_enter(a->bytes, &rest) || rest.left != 3) return;
	if (!resp_integer(resp_next(&rest), &count) || !resp_integer(resp_next(&rest), &bytes) ||
	    !resp_integer(resp_next(&rest), &tagged) || count <= 0 || tagged < 0 || tagged > count)
		return;
	m->name_bytes = (uint32_t)(bytes / count);
	m->tagged_part = (double)tagged / (double)count;
}

void redis_memory_init(struct redis_memory *m, const struct pool_spec *ring,
		       const struct pool_spec *next)
{
	const struct hash_cut *cut = redis_tags_cut(ring, next);
	*m = (struct redis_memory){ .database = ring->redis_db };
	if (cut) m->tag_opener[0] = cut->tag[0] ? cut->tag[0] : cut->stop[0];
}

void redis_memory_ask_again(struct redis_memory *m, struct server_conn *c)
{
	server_conn_command(c, memory_on_info, m, "INFO");
}

void redis_memory_ask(struct redis_memory *m, struct server_conn *c)
{
	server_conn_command(c, memory_on_info, m, "INFO");
	server_conn_command(c, memory_on_names, m, "EVAL", lua_survey_names, "0", m->tag_opener);
}
