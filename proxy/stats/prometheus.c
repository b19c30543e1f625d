#include "proxy/stats/prometheus.h"

#include "common/base/clock.h"
#include "common/base/daemon.h"
#include "common/model/usage/figure.h"
#include "common/net/http_pages.h"
#include "common/net/tls.h"
#include "proxy/stats/faults.h"
#include "proxy/stats/user_stats.h"

/* A family's samples must stand together under one HELP and TYPE, hence family by family, and pools
 * inside. */

struct prom_writer {
	const struct stats *stats;
	const struct stats_process *process;
	struct usage usage;
	struct scratch *out;
	uint64_t servers; /* written so far */
	bool is_brief;
};

/* Upper edges in microseconds: what dashboards ask for, from below a LAN round trip to where
 * clients have given up. A bucket of the histogram counts under the edge nearest to it, so that a
 * figure is off by half a bucket (3 %) of latency at most. */
static const uint32_t request_edges_us[] = {
	50,    100,    250,    500,    1000,	2500,	 5000,	  10000,    25000,
	50000, 100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000,
};
/* Fewer: there are many servers. */
static const uint32_t server_edges_us[] = {
	100, 250, 500, 1000, 2500, 5000, 10000, 50000, 100000, 1000000,
};
enum { REQUEST_EDGES = sizeof(request_edges_us) / sizeof(request_edges_us[0]) };
enum { SERVER_EDGES = sizeof(server_edges_us) / sizeof(server_edges_us[0]) };

/* --- histograms ---------------------------------------------------------------------------- */

static void prom_hist(struct scratch *out, const char *name, const struct hist *h,
		      const uint32_t *edges_us, uint32_t edge_count, const char *pool,
		      const char *server)
{
	uint64_t seen = 0;
	uint32_t b = 0;
	const char *server_label = server ? "server" : NULL;
	for (uint32_t i = 0; i <= edge_count; i++) {
		char le[24] = "+Inf";
		uint64_t limit = i < edge_count ? edges_us[i] : UINT64_MAX;
		/* A bucket belongs below the edge when its middle does. */
		for (; b < HIST_BUCKETS; b++) {
			uint64_t low = b ? hist_edge(b - 1) : 0;
			if ((low + hist_edge(b)) / 2 > limit) break;
			seen += h->bucket[b];
		}
		if (i < edge_count) snprintf(le, sizeof(le), "%g", (double)edges_us[i] / 1e6);
		prom_series(out, name, "_bucket", "pool", pool, "le", le, server_label, server,
			    NULL);
		prom_value(out, seen);
	}
	prom_series(out, name, "_sum", "pool", pool, server_label, server, NULL);
	prom_seconds(out, h->sum_us);
	prom_series(out, name, "_count", "pool", pool, server_label, server, NULL);
	prom_value(out, seen);
}

/* --- the process --------------------------------------------------------------------------- */

static void prom_scalar(struct prom_writer *w, const struct prom_family *f, uint64_t v)
{
	prom_series(w->out, f->name, "", NULL);
	prom_value(w->out, v);
}

static void prom_scalar_us(struct prom_writer *w, const struct prom_family *f, uint64_t us)
{
	prom_series(w->out, f->name, "", NULL);
	prom_seconds(w->out, us);
}

static void emit_up(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, 1);
}

static void emit_build_info(struct prom_writer *w, const struct prom_family *f)
{
	prom_series(w->out, f->name, "", "version", TWINRING_VERSION, NULL);
	prom_value(w->out, 1);
}

static void emit_ready(struct prom_writer *w, const struct prom_family *f)
{
	const struct stats_process *p = w->process;
	prom_scalar(w, f, p->ready && !p->draining && !p->fenced);
}

static void emit_fenced(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->process->fenced);
}

static void emit_unsaved(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->process->unsaved);
}

static void emit_draining(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->process->draining);
}

static void emit_config_ok(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->process->config_ok);
}

static void emit_config_at(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar_us(w, f, w->process->config_at_us);
}

static void emit_config_reloads(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->process->config_reloads);
}

static void emit_config_failures(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->process->config_failures);
}

static void emit_topology_version(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->process->topology_version);
}

static void emit_certificate_expiry(struct prom_writer *w, const struct prom_family *f)
{
	tls_put_expiry(f->name, w->out);
}

static void emit_start_time(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar_us(w, f, w->process->started_us);
}

static void emit_rss(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->usage.resident_bytes);
}

static void emit_virtual(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->usage.virtual_bytes);
}

static void emit_heap(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->usage.heap_bytes);
}

static void emit_open_fds(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->usage.open_fds);
}

static void emit_max_fds(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar(w, f, w->usage.max_fds);
}

static void emit_cpu(struct prom_writer *w, const struct prom_family *f)
{
	prom_scalar_us(w, f, w->usage.cpu_us);
}

/* --- pools --------------------------------------------------------------------------------- */

static void emit_requests(struct prom_writer *w, const struct prom_family *f)
{
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (uint32_t id = 0; id < p->codec->op_count; id++) {
			uint64_t n = stats_pool_commands(p, id);
			if (n == 0) continue; /* Redis has hundreds of commands */
			prom_series(w->out, f->name, "", "pool", p->name, "command",
				    p->codec->op(id)->name, NULL);
			prom_value(w->out, n);
		}
	}
}

static void emit_duration(struct prom_writer *w, const struct prom_family *f)
{
	struct hist h;
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		stats_pool_latency(p, &h);
		prom_hist(w->out, f->name, &h, request_edges_us, REQUEST_EDGES, p->name, NULL);
	}
}

static void emit_client_connections(struct prom_writer *w, const struct prom_family *f)
{
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		prom_series(w->out, f->name, "", "pool", p->name, NULL);
		prom_value(w->out, stats_pool_sum(p, POOL_client_connections));
	}
}

static const struct {
	const char *kind;
	enum pool_metric metric;
} client_errors[] = {
	{ "connection", POOL_client_err },
	{ "protocol", POOL_client_protocol_err },
	{ "refused", POOL_client_refused },
	{ "forward", POOL_forward_error },
};

static void emit_client_errors(struct prom_writer *w, const struct prom_family *f)
{
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (size_t k = 0; k < sizeof(client_errors) / sizeof(client_errors[0]); k++) {
			prom_series(w->out, f->name, "", "pool", p->name, "kind",
				    client_errors[k].kind, NULL);
			prom_value(w->out, stats_pool_sum(p, client_errors[k].metric));
		}
	}
}

/* --- servers ------------------------------------------------------------------------------- */

/* There may be thousands, while workers serve. */
static void prom_server_done(struct prom_writer *w)
{
	give_way_each(16, w->servers++);
}

static void emit_server_up(struct prom_writer *w, const struct prom_family *f)
{
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (const struct stats_server *s = p->servers; s; s = s->hh.next) {
			prom_series(w->out, f->name, "", "pool", p->name, "server", s->name, NULL);
			prom_value(w->out, stats_server_sum(s, SERVER_tko_workers) == 0);
		}
	}
}

static void emit_server_faults(struct prom_writer *w, const struct prom_family *f)
{
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (const struct stats_server *s = p->servers; s; s = s->hh.next) {
			if (s->faults->fault == FAULT_NONE) continue;
			prom_series(w->out, f->name, "", "pool", p->name, "server", s->name,
				    "error", fault_name(s->faults->fault), NULL);
			prom_value(w->out, 1);
		}
	}
}

static void emit_server_joining(struct prom_writer *w, const struct prom_family *f)
{
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (const struct stats_server *s = p->servers; s; s = s->hh.next) {
			if (!s->faults->is_joining) continue;
			prom_series(w->out, f->name, "", "pool", p->name, "server", s->name, NULL);
			prom_value(w->out, 1);
		}
	}
}

static void emit_server_slow(struct prom_writer *w, const struct prom_family *f)
{
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (const struct stats_server *s = p->servers; s; s = s->hh.next) {
			if (s->slowness.since_ms == 0) continue;
			prom_series(w->out, f->name, "", "pool", p->name, "server", s->name, NULL);
			prom_value(w->out, 1);
		}
	}
}

static const char *text_of(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));
	return text ? text : "";
}

static void emit_server_copies(struct prom_writer *w, const struct prom_family *f)
{
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (const struct stats_server *s = p->servers; s; s = s->hh.next) {
			const json_t *copies = json_object_get(s->copies, "copies");
			for (size_t i = 0; i < json_array_size(copies); i++) {
				const json_t *copy = json_array_get(copies, i);
				prom_series(w->out, f->name, "", "pool", p->name, "server", s->name,
					    "address", text_of(copy, "address"), "rack",
					    text_of(copy, "rack"), "role", text_of(copy, "role"),
					    NULL);
				prom_value(w->out, 1);
			}
		}
	}
}

static const struct {
	const char *kind;
	enum server_metric metric;
} server_errors[] = {
	{ "eof", SERVER_server_eof },	       { "connection", SERVER_server_err },
	{ "timeout", SERVER_server_timedout }, { "connect", SERVER_connect_err },
	{ "reply", SERVER_error_replies },     { "desync", SERVER_desync },
	{ "marked_down", SERVER_fast_fails },
};

static void emit_server_errors(struct prom_writer *w, const struct prom_family *f)
{
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (const struct stats_server *s = p->servers; s; s = s->hh.next) {
			for (size_t k = 0; k < sizeof(server_errors) / sizeof(server_errors[0]);
			     k++) {
				prom_series(w->out, f->name, "", "pool", p->name, "server", s->name,
					    "kind", server_errors[k].kind, NULL);
				prom_value(w->out, stats_server_sum(s, server_errors[k].metric));
			}
			prom_server_done(w);
		}
	}
}

static void emit_server_latency(struct prom_writer *w, const struct prom_family *f)
{
	struct hist h;
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (const struct stats_server *s = p->servers; s; s = s->hh.next) {
			stats_server_latency(s, &h);
			prom_hist(w->out, f->name, &h, server_edges_us, SERVER_EDGES, p->name,
				  s->name);
			prom_server_done(w);
		}
	}
}

/* --- Redis Clusters ------------------------------------------------------------------------ */

/* `key`: a member of each Cluster's report. A flag that is set counts as 1, and so does a text. */
static void emit_cluster_member(struct prom_writer *w, const struct prom_family *f, const char *key)
{
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		if (!p->cluster) continue;
		const json_t *member = json_object_get(p->cluster, key);
		prom_series(w->out, f->name, "", "pool", p->name, NULL);
		prom_value(w->out, json_is_true(member) || json_is_string(member)
				       ? 1
				       : (uint64_t)json_integer_value(member));
	}
}

static void emit_cluster_shards(struct prom_writer *w, const struct prom_family *f)
{
	emit_cluster_member(w, f, "shard_count");
}

static void emit_cluster_unowned(struct prom_writer *w, const struct prom_family *f)
{
	emit_cluster_member(w, f, "slots_without_owner");
}

static void emit_cluster_moving(struct prom_writer *w, const struct prom_family *f)
{
	emit_cluster_member(w, f, "slots_moving");
}

static void emit_cluster_down(struct prom_writer *w, const struct prom_family *f)
{
	emit_cluster_member(w, f, "is_down");
}

static void emit_cluster_trouble(struct prom_writer *w, const struct prom_family *f)
{
	emit_cluster_member(w, f, "trouble");
}

static void emit_cluster_slots(struct prom_writer *w, const struct prom_family *f)
{
	const json_t *shard;
	size_t i;
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		json_array_foreach (json_object_get(p->cluster, "shards"), i, shard) {
			prom_series(w->out, f->name, "", "pool", p->name, "server",
				    text_of(shard, "server"), NULL);
			prom_value(w->out, (uint64_t)figure_of(shard, "slots"));
		}
	}
}

static void emit_cluster_nodes(struct prom_writer *w, const struct prom_family *f)
{
	const json_t *shard, *copy;
	size_t i, k;
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		json_array_foreach (json_object_get(p->cluster, "shards"), i, shard) {
			json_array_foreach (json_object_get(shard, "copies"), k, copy) {
				prom_series(w->out, f->name, "", "pool", p->name, "server",
					    text_of(shard, "server"), "address",
					    text_of(copy, "address"), "id", text_of(copy, "id"),
					    "role", text_of(copy, "role"), NULL);
				prom_value(w->out, 1);
			}
		}
	}
}

/* --- tables -------------------------------------------------------------------------------- */

const struct prom_family prom_families[] = {
	{ "twinring_up", "gauge", "", "always 1", emit_up },
	{ "twinring_build_info", "gauge", "version", "always 1", emit_build_info },
	{ "twinring_ready", "gauge", "", "1 when the proxy has a topology and is not shutting down",
	  emit_ready },
	{ "twinring_draining", "gauge", "", "1 while the proxy is shutting down", emit_draining },
	{ "twinring_config_last_reload_successful", "gauge", "",
	  "1 if the last configuration was accepted", emit_config_ok },
	{ "twinring_config_last_reload_success_timestamp_seconds", "gauge", "",
	  "when a configuration was last accepted, unix time", emit_config_at },
	{ "twinring_config_reloads_total", "counter", "", "configurations accepted",
	  emit_config_reloads },
	{ "twinring_config_failures_total", "counter", "", "configurations refused",
	  emit_config_failures },
	{ "twinring_topology_version", "gauge", "", "version of the active topology",
	  emit_topology_version },
	{ "twinring_topology_fenced", "gauge", "",
	  "1 while the proxy refuses to serve some pool or server, because its topology is "
	  "outdated",
	  emit_fenced },
	{ "twinring_topology_unsaved", "gauge", "",
	  "1 while the topology could not be saved for the next start", emit_unsaved },
	{ "twinring_tls_certificate_expiry_timestamp_seconds", "gauge", "file", TLS_EXPIRY_HELP,
	  emit_certificate_expiry },
	{ "twinring_requests_total", "counter", "pool, command",
	  "requests from clients, for each command that was used", emit_requests },
	{ "twinring_request_duration_seconds", "histogram", "pool, le",
	  "time from reading a request until its reply is ready", emit_duration },
	{ "twinring_client_connections", "gauge", "pool", "open client connections",
	  emit_client_connections },
	{ "twinring_client_errors_total", "counter", "pool, kind",
	  "errors by kind: connection (ended in an error), protocol (malformed or unsupported "
	  "request), refused (over the limit), or forward (request failed in the proxy)",
	  emit_client_errors },
	{ "twinring_server_up", "gauge", "pool, server",
	  "0 while any worker has the server marked down", emit_server_up },
	{ "twinring_server_fault", "gauge", "pool, server, error",
	  "1 while requests fail at this server, otherwise absent. The label `error` is the "
	  "server's error code, such as READONLY or OOM, or one of: unreachable, timeout, "
	  "overloaded, tls, protocol, unconfirmed, unknown_command, server_error",
	  emit_server_faults },
	{ "twinring_server_slow", "gauge", "pool, server",
	  "1 while the server is much slower than the rest of its pool, otherwise absent",
	  emit_server_slow },
	{ "twinring_server_joining", "gauge", "pool, server",
	  "1 while the server is joining the ring, otherwise absent. During `twinringctl replace`, "
	  "the new server is named NAME@ADDRESS",
	  emit_server_joining },
	{ "twinring_server_copy", "gauge", "pool, server, address, rack, role",
	  "1 for each instance of a server with replicas. role is primary, replica, syncing or "
	  "away (unreachable)",
	  emit_server_copies },
	{ "twinring_server_errors_total", "counter", "pool, server, kind",
	  "errors by kind: eof, connection, timeout, connect, reply (an error reply), desync, or "
	  "marked_down (failed without being sent)",
	  emit_server_errors },
	{ "twinring_server_latency_seconds", "histogram", "pool, server, le",
	  "time from queueing a request for the server until its reply is "
	  "read",
	  emit_server_latency },
	{ "twinring_cluster_shards", "gauge", "pool", "primaries of a Redis Cluster",
	  emit_cluster_shards },
	{ "twinring_cluster_slots", "gauge", "pool, server", "slots that a shard owns",
	  emit_cluster_slots },
	{ "twinring_cluster_slots_without_owner", "gauge", "pool",
	  "slots that no node owns, so their keys fail. 16384 while the proxy has no slot map",
	  emit_cluster_unowned },
	{ "twinring_cluster_slots_moving", "gauge", "pool",
	  "slots that a node marks as migrating or importing", emit_cluster_moving },
	{ "twinring_cluster_down", "gauge", "pool", "1 while the Cluster says cluster_state:fail",
	  emit_cluster_down },
	{ "twinring_cluster_map_trouble", "gauge", "pool",
	  "1 while the proxy cannot fetch the slot map from any node", emit_cluster_trouble },
	{ "twinring_cluster_node", "gauge", "pool, server, address, id, role",
	  "1 for each node of a shard. role is primary, replica or away (failed)",
	  emit_cluster_nodes },
	{ "twinring_heap_bytes", "gauge", "", "memory in use in malloc's heaps", emit_heap },
	{ "process_start_time_seconds", "gauge", "", "unix time", emit_start_time },
	{ "process_cpu_seconds_total", "counter", "", "user and system time", emit_cpu },
	{ "process_resident_memory_bytes", "gauge", "", "memory in RAM", emit_rss },
	{ "process_virtual_memory_bytes", "gauge", "", "address space", emit_virtual },
	{ "process_open_fds", "gauge", "", "open file descriptors", emit_open_fds },
	{ "process_max_fds", "gauge", "", "limit of file descriptors", emit_max_fds },
};
const uint32_t prom_family_count = sizeof(prom_families) / sizeof(prom_families[0]);

void prom_row_name(struct scratch *out, const char *scope, const struct metric_info *row)
{
	/* server_eof of a server is twinring_server_eof_total: not twice the scope */
	size_t n = strlen(scope);
	bool has = strncmp(row->name, scope, n) == 0 && row->name[n] == '_';
	scratch_printf(out, "twinring_%s_%s%s", scope, has ? row->name + n + 1 : row->name,
		       row->type == METRIC_COUNTER ? "_total" : "");
}

static void prom_row_head(struct prom_writer *w, const char *scope, const struct metric_info *row,
			  struct scratch *name)
{
	scratch_clear(name);
	prom_row_name(name, scope, row);
	scratch_put(name, "", 1);
	prom_head(w->out, name->p, row->type == METRIC_COUNTER ? "counter" : "gauge", row->help);
}

static void prom_pool_row(struct prom_writer *w, enum pool_metric m, struct scratch *name)
{
	prom_row_head(w, "pool", &stats_pool_metrics[m], name);
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		prom_series(w->out, name->p, "", "pool", p->name, NULL);
		prom_value(w->out, stats_pool_sum(p, m));
	}
}

static void prom_user_row(struct prom_writer *w, enum user_metric m, struct scratch *name)
{
	prom_row_head(w, "user", &stats_user_metrics[m], name);
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (const struct stats_user *u = p->users; u; u = u->hh.next) {
			prom_series(w->out, name->p, "", "pool", p->name, "user", u->name, NULL);
			prom_value(w->out, stats_user_sum(u, m));
		}
	}
}

/* The brief page has only the rows that alerts need, for the servers that they concern. */
static bool is_brief_row(enum server_metric m)
{
	return m == SERVER_no_primary || m == SERVER_replicas_in_step || m == SERVER_unconfirmed ||
	       m == SERVER_away || m == SERVER_waiting_deletes;
}

static void prom_server_row(struct prom_writer *w, enum server_metric m, struct scratch *name)
{
	if (w->is_brief && !is_brief_row(m)) return;
	prom_row_head(w, "server", &stats_server_metrics[m], name);
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (const struct stats_server *s = p->servers; s; s = s->hh.next) {
			const uint64_t sum = stats_server_sum(s, m);
			if (w->is_brief && !s->copies && sum == 0) continue;
			prom_series(w->out, name->p, "", "pool", p->name, "server", s->name, NULL);
			prom_value(w->out, sum);
			prom_server_done(w);
		}
	}
}

static void prom_worker_row(struct prom_writer *w, enum worker_metric m, struct scratch *name)
{
	char id[12];
	prom_row_head(w, "worker", &stats_worker_metrics[m], name);
	for (uint32_t i = 0; i < w->stats->workers; i++) {
		snprintf(id, sizeof(id), "%u", i);
		prom_series(w->out, name->p, "", "worker", id, NULL);
		prom_value(w->out, metric_get(&w->stats->slots[i].m[m]));
	}
}

static void prom_write(struct prom_writer w)
{
	struct scratch name = { 0 };
	usage_read(&w.usage);
	for (uint32_t i = 0; i < prom_family_count; i++) {
		const struct prom_family *f = &prom_families[i];
		if (w.is_brief && (f->emit == emit_server_errors || f->emit == emit_server_latency))
			continue;
		prom_head(w.out, f->name, f->type, f->help);
		f->emit(&w, f);
	}
	for (uint32_t m = 0; m < POOL_METRIC_MAX; m++) prom_pool_row(&w, m, &name);
	for (uint32_t m = 0; m < USER_METRIC_MAX; m++) prom_user_row(&w, m, &name);
	for (uint32_t m = 0; m < SERVER_METRIC_MAX; m++) prom_server_row(&w, m, &name);
	for (uint32_t m = 0; m < WORKER_METRIC_MAX; m++) prom_worker_row(&w, m, &name);
	scratch_fini(&name);
}

void stats_render_prometheus(const struct stats *s, const struct stats_process *p,
			     struct scratch *out)
{
	prom_write((struct prom_writer){ .stats = s, .process = p, .out = out });
}

void stats_render_prometheus_brief(const struct stats *s, const struct stats_process *p,
				   struct scratch *out)
{
	prom_write((struct prom_writer){ .stats = s, .process = p, .out = out, .is_brief = true });
}
