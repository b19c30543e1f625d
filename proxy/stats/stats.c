#include "proxy/stats/stats.h"

#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/daemon.h"
#include "common/base/memory.h"
#include "common/net/http_pages.h"
#include "proxy/stats/notable.h"
#include "proxy/stats/scripts.h"

struct stats {
	uint32_t workers;
	struct worker_slot *slots; /* [worker]                                        */
	struct stats_pool *pools;  /* in order of creation; one per name              */
	uint64_t retired_total;	   /* connections ever made by entries that are gone  */
	struct scripts *scripts;
};
extern const struct metric_info stats_pool_metrics[POOL_METRIC_MAX];
extern const struct metric_info stats_server_metrics[SERVER_METRIC_MAX];
extern const struct metric_info stats_worker_metrics[WORKER_METRIC_MAX];
/* Connections with clients and servers, now and ever. */
struct stats_connections {
	uint64_t current, total;
};
/* A metric of the Prometheus text that is not a plain row of metrics.def. */
struct prom_writer;
struct prom_family {
	const char *name, *type, *labels, *help;
	void (*emit)(struct prom_writer *w, const struct prom_family *f);
};
extern const struct prom_family prom_families[];
extern const uint32_t prom_family_count;

static void prom_row_name(struct scratch *out, const char *scope, const struct metric_info *row);

#define IGNORE(name, type, help)
#define ROW(name, type, help)		{ #name, METRIC_##type, help },
#define METRIC(scope, name, type, help) scope(name, type, help)

#define POOL   ROW
#define SERVER IGNORE
#define WORKER IGNORE
const struct metric_info stats_pool_metrics[POOL_METRIC_MAX] = {
#include "proxy/stats/metrics.def"

};
#undef POOL
#undef SERVER
#define POOL   IGNORE
#define SERVER ROW
const struct metric_info stats_server_metrics[SERVER_METRIC_MAX] = {
#include "proxy/stats/metrics.def"

};
#undef SERVER
#undef WORKER
#define SERVER IGNORE
#define WORKER ROW
const struct metric_info stats_worker_metrics[WORKER_METRIC_MAX] = {
#include "proxy/stats/metrics.def"

};

/* Zeroed, on cache lines of its own. Counters are few and made at start and reload: no memory for
 * them means no memory for anything. */
static void *stats_alloc(size_t count, size_t size)
{
	size_t bytes = (count * size + 63) & ~(size_t)63;
	void *p = aligned_alloc(64, bytes ? bytes : 64);
	if (!p) abort();
	memset(p, 0, bytes);
	return p;
}

static char *stats_strdup(const char *text)
{
	char *copy = xstrdup(text);
	return copy;
}

struct stats *stats_new(uint32_t workers)
{
	struct stats *s = stats_alloc(1, sizeof(*s));
	s->workers = workers;
	s->slots = stats_alloc(workers, sizeof(*s->slots));
	s->scripts = scripts_new();
	return s;
}

void stats_free(struct stats **s)
{
	if (!*s) return;
	/* Entries that are still held go with their last reference. */
	for (struct stats_pool *p = (*s)->pools; p; p = p->next) p->owner = NULL;
	free((*s)->slots);
	scripts_free(&(*s)->scripts);
	free(*s);
	*s = NULL;
}

struct scripts *stats_scripts(struct stats *s)
{
	return s->scripts;
}

struct worker_slot *stats_worker(struct stats *s, uint32_t worker)
{
	return &s->slots[worker];
}

/* --- pools --------------------------------------------------------------------------------- */

static void stats_pool_unlink(struct stats_pool *p)
{
	if (!p->owner) return;
	for (struct stats_pool **at = &p->owner->pools; *at; at = &(*at)->next) {
		if (*at != p) continue;
		*at = p->next;
		break;
	}
	p->owner->retired_total += stats_pool_sum(p, POOL_client_accepted);
	p->owner = NULL;
}

static struct stats_pool *stats_pool_new(struct stats *s, const char *name,
					 const struct codec *codec)
{
	struct stats_pool *p = stats_alloc(1, sizeof(*p));
	p->name = stats_strdup(name);
	p->codec = codec;
	p->notable = notable_new();
	p->workers = s->workers;
	p->slots = stats_alloc(s->workers, sizeof(*p->slots));
	for (uint32_t w = 0; w < s->workers; w++)
		p->slots[w].commands = stats_alloc(codec->op_count, sizeof(uint64_t));
	p->owner = s;
	return p;
}

struct stats_pool *stats_pool_get(struct stats *s, const char *name, const struct codec *codec)
{
	struct stats_pool **at = &s->pools;
	while (*at && strcmp((*at)->name, name) != 0) at = &(*at)->next;
	/* Another protocol has other commands. Whoever holds the old entry keeps it, unseen. */
	if (*at && (*at)->codec != codec) {
		stats_pool_unlink(*at);
		while (*at) at = &(*at)->next;
	}
	if (!*at) *at = stats_pool_new(s, name, codec);
	(*at)->refs++;
	return *at;
}

void stats_pool_unref(struct stats_pool *p)
{
	if (!p || --p->refs > 0) return;
	stats_pool_unlink(p);
	for (uint32_t w = 0; w < p->workers; w++) free(p->slots[w].commands);
	free(p->slots);
	notable_free(&p->notable);
	free(p->name);
	free(p);
}

uint64_t stats_pool_sum(const struct stats_pool *p, enum pool_metric m)
{
	uint64_t sum = 0;
	for (uint32_t w = 0; w < p->workers; w++) sum += metric_get(&p->slots[w].m[m]);
	return sum;
}

/* Sums over all workers. The histogram is written over. */
static void stats_pool_latency(const struct stats_pool *p, struct hist *out)
{
	*out = (struct hist){ 0 };
	for (uint32_t w = 0; w < p->workers; w++) hist_merge(out, &p->slots[w].latency);
}

uint64_t stats_pool_commands(const struct stats_pool *p, uint32_t op_id)
{
	uint64_t sum = 0;
	for (uint32_t w = 0; w < p->workers; w++) sum += metric_get(&p->slots[w].commands[op_id]);
	return sum;
}

/* --- servers ------------------------------------------------------------------------------- */

struct stats_server *stats_server_get(struct stats_pool *p, const char *ring_name)
{
	struct stats_server *s;
	HASH_FIND_STR(p->servers, ring_name, s);
	if (!s) {
		s = stats_alloc(1, sizeof(*s));
		s->name = stats_strdup(ring_name);
		s->slots = stats_alloc(p->workers, sizeof(*s->slots));
		s->pool = p;
		p->refs++; /* its slots are as many as the pool's, its place is in the pool's table
			    */
		HASH_ADD_KEYPTR(hh, p->servers, s->name, strlen(s->name), s);
	}
	s->refs++;
	return s;
}

void stats_server_unref(struct stats_server *s)
{
	if (!s || --s->refs > 0) return;
	struct stats_pool *p = s->pool;
	HASH_DEL(p->servers, s);
	if (p->owner) p->owner->retired_total += stats_server_sum(s, SERVER_connects);
	free(s->slots);
	free(s->name);
	free(s);
	stats_pool_unref(p);
}

uint64_t stats_server_latency_us(const struct stats_server *s)
{
	uint64_t sum = 0;
	for (uint32_t w = 0; w < s->pool->workers; w++)
		sum += metric_get(&s->slots[w].latency.sum_us);
	return sum;
}

uint64_t stats_server_sum(const struct stats_server *s, enum server_metric m)
{
	uint64_t sum = 0;
	for (uint32_t w = 0; w < s->pool->workers; w++) {
		uint64_t v = metric_get(&s->slots[w].m[m]);
		if (m != SERVER_server_ejected_at) sum += v;
		else if (v > sum) /* a moment: the latest one counts */ sum = v;
	}
	return sum;
}

uint64_t stats_server_replies_in_time(const struct stats_server *s)
{
	const uint64_t late = stats_server_sum(s, SERVER_late_replies);
	return stats_server_sum(s, SERVER_responses) - late;
}

/* The lower half of stats_server.failures is the count. The upper half is the number of replies at
 * the time of the last failure. So a reply ends the row without a write to shared memory. */
static uint32_t failures_in_row(uint64_t word, uint32_t replies)
{
	return word >> 32 == replies ? (uint32_t)word : 0;
}

uint32_t stats_server_fail(struct stats_server *s, enum err e, uint32_t n)
{
	uint64_t was = __atomic_load_n(&s->failures, __ATOMIC_RELAXED), is;
	__atomic_store_n(&s->last_error, e, __ATOMIC_RELAXED);
	do {
		const uint32_t replies = (uint32_t)stats_server_replies_in_time(s);
		is = (uint64_t)replies << 32 | (failures_in_row(was, replies) + n);
	} while (!__atomic_compare_exchange_n(&s->failures, &was, is, true, __ATOMIC_RELAXED,
					      __ATOMIC_RELAXED));
	return (uint32_t)is;
}

uint32_t stats_server_failures(const struct stats_server *s, enum err *last_out)
{
	*last_out = (enum err)__atomic_load_n(&s->last_error, __ATOMIC_RELAXED);
	return failures_in_row(__atomic_load_n(&s->failures, __ATOMIC_RELAXED),
			       (uint32_t)stats_server_replies_in_time(s));
}

static void stats_server_latency(const struct stats_server *s, struct hist *out)
{
	*out = (struct hist){ 0 };
	for (uint32_t w = 0; w < s->pool->workers; w++) hist_merge(out, &s->slots[w].latency);
}

/* --- process ------------------------------------------------------------------------------- */

uint64_t stats_worker_sum(const struct stats *s, enum worker_metric m)
{
	uint64_t sum = 0;
	for (uint32_t w = 0; w < s->workers; w++) sum += metric_get(&s->slots[w].m[m]);
	return sum;
}

static struct stats_connections stats_connections(const struct stats *s)
{
	struct stats_connections c = { .total = s->retired_total };
	for (const struct stats_pool *p = s->pools; p; p = p->next) {
		c.current += stats_pool_sum(p, POOL_client_connections);
		c.total += stats_pool_sum(p, POOL_client_accepted);
		for (const struct stats_server *v = p->servers; v; v = v->hh.next) {
			c.current += stats_server_sum(v, SERVER_server_connections);
			c.total += stats_server_sum(v, SERVER_connects);
		}
	}
	return c;
}

/* --- deploy/metrics.md --------------------------------------------------------------------- */

/* The documentation of every metric, from the tables that make them. */

static void doc_rows(struct scratch *out, const char *title, const char *scope,
		     const struct metric_info *rows, uint32_t count)
{
	scratch_printf(out,
		       "\n## %s\n\n"
		       "| JSON | Prometheus | type | meaning |\n|---|---|---|---|\n",
		       title);
	for (uint32_t i = 0; i < count; i++) {
		const char *prefix = strcmp(scope, "worker") == 0 ? "worker_" : "";
		scratch_printf(out, "| `%s%s` | `", prefix, rows[i].name);
		prom_row_name(out, scope, &rows[i]);
		scratch_printf(out, "` | %s | %s |\n",
			       rows[i].type == METRIC_COUNTER ? "counter" : "gauge", rows[i].help);
	}
}

void stats_render_doc(struct scratch *out)
{
	scratch_puts(
	    out, SLICE("# Metrics\n\n"
		       "Made from the proxy's own tables; do not edit. The JSON of the stats port "
		       "has twemproxy's keys and\nours: one object per pool, in it one per server. "
		       "`/metrics` serves the same to Prometheus.\n"));
	scratch_puts(out, SLICE("\nBeyond the rows below the JSON has `latency_p50_us`, "
				"`latency_p99_us`, `latency_p999_us`, `latency_sum_us`\nand "
				"`latency_count` per pool and server (since start), `cmd_NAME` per "
				"command that was used, and the state of the "
				"process at the top.\n"));
	doc_rows(out, "Per pool (label `pool`)", "pool", stats_pool_metrics, POOL_METRIC_MAX);
	doc_rows(out, "Per server (labels `pool`, `server`)", "server", stats_server_metrics,
		 SERVER_METRIC_MAX);
	doc_rows(out, "Per worker (label `worker`; summed at the top of the JSON)", "worker",
		 stats_worker_metrics, WORKER_METRIC_MAX);
	scratch_puts(out, SLICE("\n## Prometheus only\n\n"
				"| name | type | labels | meaning |\n|---|---|---|---|\n"));
	for (uint32_t i = 0; i < prom_family_count; i++) {
		const struct prom_family *f = &prom_families[i];
		scratch_printf(out, "| `%s` | %s | %s | %s |\n", f->name, f->type,
			       *f->labels ? f->labels : "-", f->help);
	}
}

static void describe_rows(struct scratch *out, const char *title, const struct metric_info *rows,
			  uint32_t count)
{
	scratch_printf(out, "%s stats:\n", title);
	for (uint32_t i = 0; i < count; i++)
		scratch_printf(out, "  %-21s \"%s\"\n", rows[i].name, rows[i].help);
	scratch_puts(out, SLICE("\n"));
}

void stats_render_description(struct scratch *out)
{
	describe_rows(out, "pool", stats_pool_metrics, POOL_METRIC_MAX);
	describe_rows(out, "server", stats_server_metrics, SERVER_METRIC_MAX);
	describe_rows(out, "worker", stats_worker_metrics, WORKER_METRIC_MAX);
}

/* --- twemproxy's stats object -------------------------------------------------------------- */

/* Every scraper of it takes each object at the top for a pool and each object in a pool for a
 * server, so whatever we add is a scalar. */

static void put_key(struct scratch *out, const char *prefix, const char *name)
{
	if (out->n > 0 && out->p[out->n - 1] != '{') scratch_puts(out, SLICE(","));
	scratch_puts(out, SLICE("\""));
	scratch_puts(out, slice_of(prefix));
	prom_put_escaped(out, name);
	scratch_puts(out, SLICE("\":"));
}

static void put_u64(struct scratch *out, const char *name, uint64_t v)
{
	put_key(out, "", name);
	scratch_put_u64(out, v);
}

static void put_string(struct scratch *out, const char *name, const char *value)
{
	put_key(out, "", name);
	scratch_puts(out, SLICE("\""));
	prom_put_escaped(out, value);
	scratch_puts(out, SLICE("\""));
}

static void put_bool(struct scratch *out, const char *name, bool value)
{
	put_key(out, "", name);
	scratch_puts(out, value ? SLICE("true") : SLICE("false"));
}

static void put_latency(struct scratch *out, const struct hist *h)
{
	put_u64(out, "latency_p50_us", hist_quantile(h, 0.5));
	put_u64(out, "latency_p99_us", hist_quantile(h, 0.99));
	put_u64(out, "latency_p999_us", hist_quantile(h, 0.999));
	put_u64(out, "latency_sum_us", h->sum_us);
	put_u64(out, "latency_count", hist_count(h));
}

/* In metrics.def twemproxy's come first. */
enum { TWEMPROXY_POOL = POOL_fragments + 1, TWEMPROXY_SERVER = SERVER_out_queue_bytes + 1 };

static void put_server(struct scratch *out, const struct stats_server *s, bool twemproxy)
{
	struct hist h;
	put_key(out, "", s->name);
	scratch_puts(out, SLICE("{"));
	for (uint32_t m = 0; m < (twemproxy ? TWEMPROXY_SERVER : SERVER_METRIC_MAX); m++)
		put_u64(out, stats_server_metrics[m].name, stats_server_sum(s, m));
	if (!twemproxy) {
		stats_server_latency(s, &h);
		put_latency(out, &h);
	}
	scratch_puts(out, SLICE("}"));
}

static void put_pool_extras(struct scratch *out, const struct stats_pool *p)
{
	struct hist h;
	stats_pool_latency(p, &h);
	put_latency(out, &h);
	for (uint32_t id = 0; id < p->codec->op_count; id++) {
		uint64_t n = stats_pool_commands(p, id);
		if (n == 0) continue;
		put_key(out, "cmd_", p->codec->op(id)->name);
		scratch_put_u64(out, n);
	}
}

static void put_pool(struct scratch *out, const struct stats_pool *p, bool twemproxy)
{
	put_key(out, "", p->name);
	scratch_puts(out, SLICE("{"));
	for (uint32_t m = 0; m < (twemproxy ? TWEMPROXY_POOL : POOL_METRIC_MAX); m++)
		put_u64(out, stats_pool_metrics[m].name, stats_pool_sum(p, m));
	if (!twemproxy) put_pool_extras(out, p);
	uint64_t servers = 0;
	for (const struct stats_server *s = p->servers; s; s = s->hh.next) {
		put_server(out, s, twemproxy);
		give_way_each(16, servers++);
	}
	scratch_puts(out, SLICE("}"));
}

static void put_process(struct scratch *out, const struct stats *s, const struct stats_process *p)
{
	char host[HOST_NAME_MAX + 1] = "";
	uint64_t now_us = clock_wall_us();
	struct stats_connections c = stats_connections(s);
	gethostname(host, sizeof(host) - 1);
	put_string(out, "service", "nutcracker");
	put_string(out, "source", host);
	put_string(out, "version", TWINRING_VERSION);
	put_u64(out, "uptime", now_us > p->started_us ? (now_us - p->started_us) / 1000000 : 0);
	put_u64(out, "timestamp", now_us / 1000000);
	put_u64(out, "total_connections", c.total);
	put_u64(out, "curr_connections", c.current);
}

static void put_process_extras(struct scratch *out, const struct stats *s,
			       const struct stats_process *p)
{
	put_string(out, "implementation", "twinring");
	put_u64(out, "pid", (uint64_t)getpid());
	put_u64(out, "threads", s->workers);
	put_string(out, "config_file", p->config_file ? p->config_file : "");
	put_bool(out, "config_ok", p->config_ok);
	put_u64(out, "config_timestamp", p->config_at_us / 1000000);
	put_u64(out, "config_reloads", p->config_reloads);
	put_u64(out, "config_failures", p->config_failures);
	put_u64(out, "topology_version", p->topology_version);
	put_bool(out, "ready", p->ready);
	put_bool(out, "draining", p->draining);
	put_bool(out, "topology_fenced", p->fenced);
	put_bool(out, "topology_unsaved", p->unsaved);
	for (uint32_t m = 0; m < WORKER_METRIC_MAX; m++) {
		put_key(out, "worker_", stats_worker_metrics[m].name);
		scratch_put_u64(out, stats_worker_sum(s, m));
	}
}

void stats_render_json(const struct stats *s, const struct stats_process *p, struct scratch *out)
{
	scratch_puts(out, SLICE("{"));
	put_process(out, s, p);
	put_process_extras(out, s, p);
	for (const struct stats_pool *pool = s->pools; pool; pool = pool->next)
		put_pool(out, pool, false);
	scratch_puts(out, SLICE("}\n"));
}

void stats_render_twemproxy(const struct stats *s, const struct stats_process *p,
			    struct scratch *out)
{
	scratch_puts(out, SLICE("{"));
	put_process(out, s, p);
	for (const struct stats_pool *pool = s->pools; pool; pool = pool->next)
		put_pool(out, pool, true);
	scratch_puts(out, SLICE("}\n"));
}

/* --- Prometheus text format 0.0.4 ---------------------------------------------------------- */

/* A family's samples must stand together under one HELP and TYPE, hence family by family, and pools
 * inside. */

struct prom_writer {
	const struct stats *stats;
	const struct stats_process *process;
	struct usage usage;
	struct scratch *out;
	uint64_t servers; /* written so far */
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

/* --- tables -------------------------------------------------------------------------------- */

const struct prom_family prom_families[] = {
	{ "twinring_up", "gauge", "", "1: the proxy answers", emit_up },
	{ "twinring_build_info", "gauge", "version", "always 1", emit_build_info },
	{ "twinring_ready", "gauge", "", "1 when it serves by a topology and does not drain",
	  emit_ready },
	{ "twinring_draining", "gauge", "", "1 while it shuts down", emit_draining },
	{ "twinring_config_last_reload_successful", "gauge", "",
	  "1 when the last configuration read was accepted", emit_config_ok },
	{ "twinring_config_last_reload_success_timestamp_seconds", "gauge", "",
	  "when a configuration was last accepted, unix time", emit_config_at },
	{ "twinring_config_reloads_total", "counter", "", "configurations accepted",
	  emit_config_reloads },
	{ "twinring_config_failures_total", "counter", "", "configurations refused",
	  emit_config_failures },
	{ "twinring_topology_version", "gauge", "", "version of the topology in force",
	  emit_topology_version },
	{ "twinring_topology_fenced", "gauge", "",
	  "1 while some pool or server is not served, because the topology is out of date",
	  emit_fenced },
	{ "twinring_topology_unsaved", "gauge", "",
	  "1 while the topology could not be kept for the next start", emit_unsaved },
	{ "twinring_requests_total", "counter", "pool, command",
	  "requests from clients; commands that were never used are left out", emit_requests },
	{ "twinring_request_duration_seconds", "histogram", "pool, le",
	  "from a request read to its reply ready", emit_duration },
	{ "twinring_client_connections", "gauge", "pool", "open client connections",
	  emit_client_connections },
	{ "twinring_client_errors_total", "counter", "pool, kind",
	  "connection: ended in an error; protocol: malformed or not supported; refused: over the "
	  "limit; forward: requests that failed in the proxy",
	  emit_client_errors },
	{ "twinring_server_up", "gauge", "pool, server", "0 while any worker has it marked down",
	  emit_server_up },
	{ "twinring_server_errors_total", "counter", "pool, server, kind",
	  "eof, connection, timeout, connect, reply (an error from the server), desync, "
	  "marked_down (refused at once)",
	  emit_server_errors },
	{ "twinring_server_latency_seconds", "histogram", "pool, server, le",
	  "from a request queued for the server to its reply read", emit_server_latency },
	{ "twinring_heap_bytes", "gauge", "", "memory in use in malloc's heaps", emit_heap },
	{ "process_start_time_seconds", "gauge", "", "unix time", emit_start_time },
	{ "process_cpu_seconds_total", "counter", "", "user and system time", emit_cpu },
	{ "process_resident_memory_bytes", "gauge", "", "memory in RAM", emit_rss },
	{ "process_virtual_memory_bytes", "gauge", "", "address space", emit_virtual },
	{ "process_open_fds", "gauge", "", "open file descriptors", emit_open_fds },
	{ "process_max_fds", "gauge", "", "limit of file descriptors", emit_max_fds },
};
const uint32_t prom_family_count = sizeof(prom_families) / sizeof(prom_families[0]);

/* "twinring_server_eof_total" for the row {server_eof, counter} and the scope "server". */
static void prom_row_name(struct scratch *out, const char *scope, const struct metric_info *row)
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

static void prom_server_row(struct prom_writer *w, enum server_metric m, struct scratch *name)
{
	prom_row_head(w, "server", &stats_server_metrics[m], name);
	for (const struct stats_pool *p = w->stats->pools; p; p = p->next) {
		for (const struct stats_server *s = p->servers; s; s = s->hh.next) {
			prom_series(w->out, name->p, "", "pool", p->name, "server", s->name, NULL);
			prom_value(w->out, stats_server_sum(s, m));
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

void stats_render_prometheus(const struct stats *s, const struct stats_process *p,
			     struct scratch *out)
{
	struct prom_writer w = { .stats = s, .process = p, .out = out };
	struct scratch name = { 0 };
	usage_read(&w.usage);
	for (uint32_t i = 0; i < prom_family_count; i++) {
		const struct prom_family *f = &prom_families[i];
		prom_head(out, f->name, f->type, f->help);
		f->emit(&w, f);
	}
	for (uint32_t m = 0; m < POOL_METRIC_MAX; m++) prom_pool_row(&w, m, &name);
	for (uint32_t m = 0; m < SERVER_METRIC_MAX; m++) prom_server_row(&w, m, &name);
	for (uint32_t m = 0; m < WORKER_METRIC_MAX; m++) prom_worker_row(&w, m, &name);
	scratch_fini(&name);
}
