#include "agent/promote/report_node.h"

#include "agent/store/chain.h"
#include "common/base/clock.h"
#include "common/base/memory.h"

enum { GATHER_US = 20000, RETRY_US = 1000000 };

struct report_node {
	struct store *store;
	char path[STORE_PATH_MAX];
	json_t *servers; /* {SERVER: REPORT}; JSON null while an expected report is missing */
	bool is_started, is_writing, is_missing;
	bool is_urgent, has_new_lag;
	uint64_t written_us;
	struct io_timer timer;
};

static void plan_write(struct report_node *n)
{
	if (!n->is_started || n->is_writing || (!n->is_urgent && !n->has_new_lag)) return;
	const uint64_t now_us = clock_now_us();
	const uint64_t due_us =
	    n->written_us + (n->is_urgent ? GATHER_US : REPLICA_REPORT_LAG_MS * 1000);
	io_timer_set(&n->timer, due_us > now_us ? due_us - now_us : 0);
}

static void on_written(void *ctx, enum store_rc rc, const struct store_stat *stat, const char *path)
{
	(void)stat, (void)path;
	struct report_node *n = ctx;
	const bool was_missing = n->is_missing;
	n->is_writing = false;
	n->is_missing = rc == STORE_NO_NODE;
	n->is_urgent |= rc != STORE_OK;
	if (rc == STORE_OK || (n->is_missing && !was_missing)) plan_write(n);
	else io_timer_set(&n->timer, RETRY_US);
}

static void on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct report_node *n = owner;
	const char *server;
	const json_t *report;
	if (!n->is_started || n->is_writing) return;
	json_object_foreach (n->servers, server, report)
		if (json_is_null(report)) return;
	char *text =
	    json_text_take(json_pack("{s:I, s:O}", "time", (json_int_t)(clock_wall_us() / 1000),
				     "servers", n->servers),
			   JSON_COMPACT | JSON_SORT_KEYS);
	n->is_writing = true;
	n->is_urgent = n->has_new_lag = false;
	n->written_us = clock_now_us();
	if (n->is_missing) store_create(n->store, n->path, slice_of(text), 0, on_written, n);
	else store_put(n->store, n->path, slice_of(text), STORE_ANY_VERSION, on_written, n);
	free(text);
}

/* Leaves out what changes too often for a write at once. */
static json_t *without_figures(const json_t *report)
{
	json_t *rest = json_deep_copy(report);
	const json_t *instances = json_object_get(rest, "copies");
	for (size_t i = 0; i < json_array_size(instances); i++)
		json_object_del(json_array_get(instances, i), "lag_bytes");
	json_object_del(rest, "foreign");
	return rest;
}

void report_node_set(struct report_node *n, const char *server,
		     const struct replica_set_report *report)
{
	const json_t *old = json_object_get(n->servers, server);
	json_t *now = report ? replica_set_report_to_json(report) : NULL;
	if (old == now || json_equal(old, now)) {
		json_decref(now);
		return;
	}
	json_t *old_rest = without_figures(old), *now_rest = without_figures(now);
	n->is_urgent |= !json_equal(old_rest, now_rest);
	n->has_new_lag = true;
	json_decref(old_rest);
	json_decref(now_rest);
	if (now) json_object_set_new(n->servers, server, now);
	else json_object_del(n->servers, server);
	plan_write(n);
}

void report_node_expect(struct report_node *n, const char *server)
{
	if (!json_object_get(n->servers, server))
		json_object_set_new(n->servers, server, json_null());
}

json_t *report_node_servers(const struct report_node *n)
{
	const char *server;
	json_t *known = json_object(), *report;
	json_object_foreach (n->servers, server, report)
		if (!json_is_null(report)) json_object_set(known, server, report);
	return known;
}

void report_node_start(struct report_node *n)
{
	if (n->is_started) return;
	n->is_started = n->is_urgent = true;
	plan_write(n);
}

void report_node_stop(struct report_node *n)
{
	n->is_started = false;
	json_object_clear(n->servers);
}

struct report_node *report_node_new(struct io_loop *loop, struct store *store, const char *pool)
{
	struct report_node *n = xcalloc(1, sizeof(*n));
	n->store = store;
	pool_path(n->path, pool, "copies");
	n->servers = json_object();
	io_timer_init(&n->timer, loop, on_timer, n);
	return n;
}

void report_node_free(struct report_node **node)
{
	struct report_node *n = *node;
	if (!n) return;
	io_timer_stop(&n->timer);
	json_decref(n->servers);
	free(n);
	*node = NULL;
}
