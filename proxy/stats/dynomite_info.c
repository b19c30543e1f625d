#include "proxy/stats/dynomite_info.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/import/dynomite/racks.h"

/* The group of clients, pools or servers that a figure is about. */
enum party {
	CLIENTS,      /* applications, which connect to `listen` */
	NODE_CLIENTS, /* other nodes, which connect to `dyn_listen` */
	RACKS,	      /* the pools of all racks */
	STORE,	      /* this node's local server */
	LOCAL_PEERS,  /* the other nodes in this datacenter */
	REMOTE_PEERS,
	PARTY_MAX
};

struct info_totals {
	uint64_t pool[POOL_METRIC_MAX];
	uint64_t server[SERVER_METRIC_MAX];
	struct hist latency;
};

struct info_figure {
	const char *name;
	unsigned parties; /* the parties whose metrics are summed, as a mask of OF() bits */
	/* If the parties are servers (the mask SERVERS), this is an enum server_metric. Otherwise
	 * it is an enum pool_metric. */
	unsigned metric;
};

#define OF(party) (1u << (party))
#define PEERS	  (OF(LOCAL_PEERS) | OF(REMOTE_PEERS))
#define SERVERS	  (OF(STORE) | PEERS)

static const struct info_figure pool_figures[] = {
	{ "client_eof", OF(CLIENTS), POOL_client_eof },
	{ "client_err", OF(CLIENTS), POOL_client_err },
	{ "client_connections", OF(CLIENTS), POOL_client_connections },
	{ "client_read_requests", OF(CLIENTS), POOL_reads },
	{ "client_write_requests", OF(CLIENTS), POOL_writes },
	{ "dnode_client_eof", OF(NODE_CLIENTS), POOL_client_eof },
	{ "dnode_client_err", OF(NODE_CLIENTS), POOL_client_err },
	{ "dnode_client_connections", OF(NODE_CLIENTS), POOL_client_connections },
	{ "server_ejects", OF(STORE), SERVER_tko },
	{ "peer_eof", PEERS, SERVER_server_eof },
	{ "peer_err", PEERS, SERVER_server_err },
	{ "peer_timedout", OF(LOCAL_PEERS), SERVER_server_timedout },
	{ "remote_peer_timedout", OF(REMOTE_PEERS), SERVER_server_timedout },
	{ "peer_dropped_requests", OF(LOCAL_PEERS), SERVER_unheard_dropped },
	{ "remote_peer_dropped_requests", OF(REMOTE_PEERS), SERVER_unheard_dropped },
	{ "peer_connections", PEERS, SERVER_server_connections },
	{ "peer_forward_error", PEERS, SERVER_fast_fails },
	{ "peer_requests", PEERS, SERVER_requests },
	{ "peer_request_bytes", PEERS, SERVER_request_bytes },
	{ "peer_responses", PEERS, SERVER_responses },
	{ "peer_response_bytes", PEERS, SERVER_response_bytes },
	{ "peer_ejects", PEERS, SERVER_tko },
	{ "peer_in_queue", OF(LOCAL_PEERS), SERVER_in_queue },
	{ "peer_in_queue_bytes", OF(LOCAL_PEERS), SERVER_in_queue_bytes },
	{ "peer_out_queue", OF(LOCAL_PEERS), SERVER_out_queue },
	{ "peer_out_queue_bytes", OF(LOCAL_PEERS), SERVER_out_queue_bytes },
	{ "remote_peer_in_queue", OF(REMOTE_PEERS), SERVER_in_queue },
	{ "remote_peer_in_queue_bytes", OF(REMOTE_PEERS), SERVER_in_queue_bytes },
	{ "remote_peer_out_queue", OF(REMOTE_PEERS), SERVER_out_queue },
	{ "remote_peer_out_queue_bytes", OF(REMOTE_PEERS), SERVER_out_queue_bytes },
	{ "forward_error", OF(CLIENTS), POOL_forward_error },
	{ "fragments", OF(CLIENTS), POOL_fragments },
	/* These figures are our own additions. */
	{ "failovers", OF(RACKS), POOL_failovers },
	{ "missed_writes", OF(RACKS), POOL_missed_writes },
	{ "quorum_failures", OF(RACKS), POOL_quorum_failures },
	{ "quorum_mismatches", OF(RACKS), POOL_quorum_mismatches },
	{ 0 },
};

static const struct info_figure store_figures[] = {
	{ "server_eof", OF(STORE), SERVER_server_eof },
	{ "server_err", OF(STORE), SERVER_server_err },
	{ "server_timedout", OF(STORE), SERVER_server_timedout },
	{ "server_connections", OF(STORE), SERVER_server_connections },
	{ "requests", OF(STORE), SERVER_requests },
	{ "request_bytes", OF(STORE), SERVER_request_bytes },
	{ "responses", OF(STORE), SERVER_responses },
	{ "response_bytes", OF(STORE), SERVER_response_bytes },
	{ "in_queue", OF(STORE), SERVER_in_queue },
	{ "in_queue_bytes", OF(STORE), SERVER_in_queue_bytes },
	{ "out_queue", OF(STORE), SERVER_out_queue },
	{ "out_queue_bytes", OF(STORE), SERVER_out_queue_bytes },
	{ 0 },
};

/* Latencies since the start of the process, in microseconds. */
static const struct info_latency {
	const char *name;
	enum party party;
	double quantile; /* 0: the mean */
} latencies[] = {
	{ "latency_max", CLIENTS, 1 },
	{ "latency_999th", CLIENTS, 0.999 },
	{ "latency_99th", CLIENTS, 0.99 },
	{ "latency_95th", CLIENTS, 0.95 },
	{ "latency_mean", CLIENTS, 0 },
	{ "average_cross_region_rtt", REMOTE_PEERS, 0 },
	{ "99_cross_region_rtt", REMOTE_PEERS, 0.99 },
	{ "average_cross_zone_latency", LOCAL_PEERS, 0 },
	{ "99_cross_zone_latency", LOCAL_PEERS, 0.99 },
	{ "average_server_latency", STORE, 0 },
	{ "99_server_latency", STORE, 0.99 },
	{ 0 },
};

/* --- sums ---------------------------------------------------------------------------------- */

static void add_pool(struct info_totals *to, const struct stats_pool *pool)
{
	struct hist latency;
	for (uint32_t m = 0; m < POOL_METRIC_MAX; m++) to->pool[m] += stats_pool_sum(pool, m);
	stats_pool_latency(pool, &latency);
	hist_merge(&to->latency, &latency);
}

static void add_server(struct info_totals *to, const struct stats_server *server)
{
	struct hist latency;
	for (uint32_t m = 0; m < SERVER_METRIC_MAX; m++)
		to->server[m] += stats_server_sum(server, m);
	stats_server_latency(server, &latency);
	hist_merge(&to->latency, &latency);
}

/* Sums the metrics for each party. Each rack is a pool. An application's request may go to several
 * racks, but the request's client metrics are counted only in the pool of this node's own rack. */
static void add_all(struct info_totals totals[PARTY_MAX], const struct stats *stats,
		    const struct dynomite_file *f)
{
	char *own_pool = dynomite_pool_name(f->nodes), *own_name = dynomite_server_name(f->nodes);
	const size_t site_bytes = strlen(f->nodes[0].site) + 1;
	for (const struct stats_pool *pool = stats->pools; pool != NULL; pool = pool->next) {
		const bool is_store = strcmp(pool->name, DYNOMITE_STORE_POOL) == 0;
		const bool is_own = strcmp(pool->name, own_pool) == 0;
		const bool is_local = strncmp(pool->name, own_pool, site_bytes) == 0;
		add_pool(&totals[is_store ? NODE_CLIENTS : RACKS], pool);
		if (is_own) add_pool(&totals[CLIENTS], pool);
		for (const struct stats_server *s = pool->servers; s != NULL; s = s->hh.next) {
			enum party party = is_local ? LOCAL_PEERS : REMOTE_PEERS;
			if (is_store || (is_own && strcmp(s->name, own_name) == 0)) party = STORE;
			add_server(&totals[party], s);
		}
	}
	free(own_pool);
	free(own_name);
}

/* --- the page ------------------------------------------------------------------------------ */

static void put(json_t *object, const char *name, uint64_t value)
{
	json_object_set_new(object, name, json_integer((json_int_t)value));
}

static json_t *figures_json(const struct info_figure *figures,
			    const struct info_totals totals[PARTY_MAX])
{
	json_t *object = json_object();
	for (const struct info_figure *figure = figures; figure->name != NULL; figure++) {
		uint64_t sum = 0;
		for (enum party party = CLIENTS; party < PARTY_MAX; party++) {
			const struct info_totals *t = &totals[party];
			if (figure->parties & OF(party))
				sum += (OF(party) & SERVERS ? t->server : t->pool)[figure->metric];
		}
		put(object, figure->name, sum);
	}
	return object;
}

static void put_latencies(json_t *info, const struct info_totals totals[PARTY_MAX])
{
	for (const struct info_latency *l = latencies; l->name != NULL; l++) {
		const struct hist *h = &totals[l->party].latency;
		const uint64_t count = hist_count(h);
		if (l->quantile > 0) put(info, l->name, hist_quantile(h, l->quantile));
		else put(info, l->name, count > 0 ? h->sum_us / count : 0);
	}
}

json_t *dynomite_info(const struct stats *stats, const struct stats_process *process,
		      const struct dynomite_file *f)
{
	char host[HOST_NAME_MAX + 1] = "";
	const uint64_t now_us = clock_wall_us();
	struct info_totals *totals = xcalloc(PARTY_MAX, sizeof(*totals));
	add_all(totals, stats, f);
	gethostname(host, sizeof(host) - 1);
	json_t *info =
	    json_pack("{s:s, s:o?, s:s, s:s}", "service", "dynomite", "source", json_string(host),
		      "version", TWINRING_VERSION, "implementation", "twinring");
	put(info, "uptime",
	    now_us > process->started_us ? (now_us - process->started_us) / 1000000 : 0);
	put(info, "timestamp", now_us / 1000000);
	json_object_set_new(info, "rack", json_string(f->nodes[0].rack));
	json_object_set_new(info, "dc", json_string(f->nodes[0].site));
	put_latencies(info, totals);
	put(info, "alloc_msgs", stats_worker_sum(stats, WORKER_requests_live));
	put(info, "dyn_memory", stats_worker_sum(stats, WORKER_buffer_bytes));
	json_t *pool = figures_json(pool_figures, totals);
	json_object_set_new(pool, f->store_name, figures_json(store_figures, totals));
	json_object_set_new(info, f->name, pool);
	free(totals);
	return info;
}

/* --- the description ----------------------------------------------------------------------- */

static const char *parties_text(unsigned parties)
{
	static const char *const texts[PARTY_MAX] = {
		[CLIENTS] = "clients",
		[NODE_CLIENTS] = "other nodes as clients",
		[RACKS] = "all racks",
		[STORE] = "this node's store",
		[LOCAL_PEERS] = "nodes of this datacenter",
		[REMOTE_PEERS] = "nodes of other datacenters",
	};
	return parties == PEERS ? "other nodes" : texts[__builtin_ctz(parties)];
}

static void describe_figures(const struct info_figure *figures, struct scratch *out)
{
	for (const struct info_figure *figure = figures; figure->name != NULL; figure++) {
		const struct metric_info *rows =
		    figure->parties & SERVERS ? stats_server_metrics : stats_pool_metrics;
		scratch_printf(out, "  %-28s\"%s: %s\"\n", figure->name,
			       parties_text(figure->parties), rows[figure->metric].help);
	}
}

void dynomite_info_describe(struct scratch *out)
{
	scratch_puts(out, SLICE("pool stats:\n"));
	describe_figures(pool_figures, out);
	scratch_puts(out, SLICE("\nserver stats:\n"));
	describe_figures(store_figures, out);
}
