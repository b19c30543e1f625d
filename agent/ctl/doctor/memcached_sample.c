/* The keys are listed with `metadump hash`. If that command lists nothing, or the server does not
 * know it, `metadump all` is used, which walks the LRUs.
 *
 * A server sends only one dump at a time. Asking for a second dump meanwhile would stall other
 * clients of the server. So this module waits while another client is receiving a dump.
 * agent/move/keys/mc_list.c has the details. */
#include "agent/ctl/doctor/memcached_sample.h"

#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/metadump.h"

static void ask(struct sample_visit *v, const char *request, server_answer_fn fn)
{
	server_conn_ask(v->conn, SERVER_LINES, slice_of(request), fn, v);
}

static void give_up(struct sample_visit *v, const char *command, struct slice answer)
{
	answer = slice_trim_newline(answer);
	sample_fail(v->sample, "%s: %.*s", command, (int)answer.n, answer.p);
	v->state = VISIT_IS_OVER;
}

static void wait_for(struct sample_visit *v, const char *why)
{
	v->memcached.waits_for = why;
	v->state = VISIT_WAITS;
}

static void cannot_list(struct sample_visit *v, const char *why)
{
	sample_rule_out(v->sample, "moving all its keys in a ring change", "%s", why);
	if (v->sample->total_keys > 0) sample_fail(v->sample, "it cannot list its keys: %s", why);
	v->state = VISIT_IS_OVER;
}

/* --- the keys ------------------------------------------------------------------------------ */

static void on_list(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	struct metadump_item item;
	if (a->why != NULL || v->state != VISIT_ASKS) return;
	if (a->more) {
		if (metadump_read(a->bytes, &item))
			sample_add_key(v->sample, (struct slice){ item.key, item.key_bytes });
		if (sample_is_full(v->sample)) v->state = VISIT_IS_OVER;
		return;
	}
	const enum metadump_end end = metadump_end_of(a->bytes);
	const bool has_listed = v->sample->key_count + v->sample->own_count > 0;
	if (has_listed || (end == METADUMP_COMPLETE && v->memcached.lists_by_lru)) {
		v->state = VISIT_IS_OVER;
	} else if (end == METADUMP_BUSY || end == METADUMP_DELAYED) {
		wait_for(v, "its crawler is busy; try again, or with a longer --timeout");
	} else if (!v->memcached.lists_by_lru) {
		v->memcached.lists_by_lru = true;
		ask(v, METADUMP_ALL, on_list);
		server_conn_expect_dump(v->conn, v->sample->total_keys);
	} else {
		give_up(v, "lru_crawler metadump", a->bytes);
	}
}

static void list(struct sample_visit *v)
{
	v->memcached.lists_by_lru = false;
	ask(v, METADUMP_HASH, on_list);
	server_conn_expect_dump(v->conn, v->sample->total_keys);
}

static void on_conns(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	if (a->why != NULL) return;
	if (a->more) v->memcached.lister_count += metadump_is_lister_or_watcher(a->bytes);
	else if (v->memcached.lister_count <= 0) list(v);
	else wait_for(v, "it is listing its keys for another client; try again later");
}

static void begin_list(struct sample_visit *v)
{
	if (v->memcached.no_list != NULL) cannot_list(v, v->memcached.no_list);
	else if (v->sample->total_keys == 0) v->state = VISIT_IS_OVER;
	else if (v->memcached.is_crawling) ask(v, "stats conns\r\n", on_conns);
	else list(v);
}

/* --- version and settings ------------------------------------------------------------------ */

static void read_setting(struct sample_visit *v, struct slice line)
{
	line = slice_trim_newline(line);
	if (slice_eq(line, SLICE("STAT cas_enabled no")))
		sample_rule_out(v->sample, "moving keys in a ring change", "it runs with -C");
	if (slice_eq(line, SLICE("STAT flush_enabled no")))
		sample_rule_out(v->sample, "a flush before it returns from an ejection",
				"it runs with -F");
	if (slice_eq(line, SLICE("STAT dump_enabled no"))) v->memcached.no_list = "it runs with -X";
	if (slice_eq(line, SLICE("STAT lru_crawler no")))
		v->memcached.no_list = "its LRU crawler is off";
}

static void on_settings(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	if (a->why != NULL) return;
	if (a->more) {
		read_setting(v, a->bytes);
		return;
	}
	const char *number = strchr(v->sample->version, ' ');
	if (number != NULL && !mc_version_has_meta(slice_of(number + 1)))
		sample_rule_out(v->sample, "meta commands, and moving keys in a ring change",
				"they need memcached 1.6.10");
	/* The first versions with metadump crash if the client disconnects during the dump. */
	if (sample_is_older(v->sample, 1, 5)) v->memcached.no_list = "it is older than 1.5";
	v->memcached.has_settings = true;
	begin_list(v);
}

static void read_stat(struct sample_visit *v, struct slice line)
{
	const struct slice version = SLICE("STAT version ");
	struct server_sample *s = v->sample;
	uint64_t number = 0;
	s->knows_total |= slice_number_after(line, "STAT curr_items ", &s->total_keys);
	s->knows_memory |= slice_number_after(line, "STAT bytes ", &s->memory_bytes);
	if (slice_number_after(line, "STAT lru_crawler_running ", &number))
		v->memcached.is_crawling = number != 0;
	if (slice_number_after(line, "STAT log_watchers ", &number))
		v->memcached.lister_count = -(int64_t)(number & INT32_MAX);
	line = slice_trim_newline(line);
	if (slice_begins(line, version))
		sample_set_version(s, "memcached",
				   (struct slice){ line.p + version.n, line.n - version.n });
}

static void on_stats(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	if (a->why != NULL) return;
	v->sample->answers = true;
	const bool may_log_in = !v->logs_in && v->sample->peer.login.user != NULL;
	if (a->more) read_stat(v, a->bytes);
	else if (may_log_in && slice_begins(a->bytes, SLICE("CLIENT_ERROR unauthenticated")))
		v->state = VISIT_NEEDS_LOGIN;
	else if (!slice_eq(a->bytes, SLICE("END\r\n"))) give_up(v, "stats", a->bytes);
	else if (!v->sample->knows_total)
		give_up(v, "stats", SLICE("no curr_items; is it a proxy?"));
	else if (v->memcached.has_settings) begin_list(v);
	else ask(v, "stats settings\r\n", on_settings);
}

void memcached_sample_ask(struct sample_visit *v)
{
	v->memcached.lister_count = 0;
	ask(v, "stats\r\n", on_stats);
}
