#include "agent/move/servers/latency.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/redis_replies.h"

enum {
	PING_US = 50000,    /* the time between two PINGs to a server */
	HALTED_US = 500000, /* a PING that takes this long shows a stall, not a slow server */
	COUNT_US = 200000,  /* the time between two requests for statistics */
	ACK_BYTES = 70,	    /* the most bytes that a replica sends for each WAIT */
};

bool mover_node_has_clients(const struct mover_node *n, uint64_t now_us)
{
	return n->m->limits.latency_max_ms > 0 && n->ping &&
	       clients_present(&n->latency.clients, now_us);
}

bool mover_node_is_shared(const struct mover_node *n, uint64_t now_us)
{
	return n->m->limits.keys_per_s == 0 && mover_node_has_clients(n, now_us);
}

static struct server_load load_of(const struct mover_node *n)
{
	struct server_load sum = { 0 };
	if (n->conn) server_conn_add_load(n->conn, &sum);
	if (n->sink) server_conn_add_load(n->sink, &sum);
	if (n->binary) server_conn_add_load(n->binary, &sum);
	return sum;
}

bool mover_node_has_time(struct mover_node *n, uint64_t now_us)
{
	struct mover_latency *l = &n->latency;
	if (!mover_node_is_shared(n, now_us)) return true;
	/* Subtract the time on the network, because it does not load the server. */
	const struct server_load load = load_of(n);
	l->network_us += (load.busy_count - l->busy_count) * l->fastest_ping_us;
	l->busy_count = load.busy_count;
	/* `now_us` can be older than the time of the previous call. Do not go back in time. */
	if (now_us < l->share.at_us) now_us = l->share.at_us;
	return share_allows(&l->share, now_us, load.busy_us - l->network_us);
}

double mover_node_pace(const struct mover_node *n)
{
	const uint32_t limit = n->m->limits.keys_per_s;
	return limit && limit < n->rate.pace ? limit : n->rate.pace;
}

uint64_t mover_next_at(const struct mover_node *n, uint64_t last_us, double keys)
{
	/* A SCAN is sent only on a tick of the job, and so a little after it is due. Count from the
	 * time when the previous SCAN was due, so that this delay does not lower the rate. If that
	 * time is more than one tick ago, count from one tick ago. */
	const uint64_t now_us = clock_now_us();
	if (last_us + MOVER_TURN_US < now_us) last_us = now_us - MOVER_TURN_US;
	return last_us + (uint64_t)(keys * 1e6 / mover_node_pace(n));
}

/* --- PINGs --------------------------------------------------------------------------------- */

/* Feed the latency of the current PING into the rate limit, unless the server is stalled.
 * Throttling is not needed during a stall, because the server gets no new requests anyway. It would
 * only keep the job slow after the server has recovered. */
static void record_ping(struct mover_node *n, uint64_t now_us)
{
	const uint64_t took_us = now_us - n->latency.pinged_us;
	const bool is_late = took_us > n->m->limits.latency_max_ms * 1000ULL;
	if (took_us < HALTED_US)
		rate_sample(&n->rate, now_us, is_late && mover_node_has_clients(n, now_us));
}

static void ping_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	struct mover_latency *l = &n->latency;
	const uint64_t now_us = clock_now_us(), took_us = now_us - l->pinged_us;
	if (!a->why) {
		record_ping(n, now_us);
		if (l->fastest_ping_us == 0 || took_us < l->fastest_ping_us)
			l->fastest_ping_us = took_us;
		l->last_ping_us[1] = l->last_ping_us[0];
		l->last_ping_us[0] = took_us;
	}
	l->pinged_us = 0;
}

static void ping(struct mover_node *n, uint64_t now_us)
{
	const bool redis = n->m->protocol == PROTOCOL_REDIS;
	n->latency.ping_at_us = now_us + PING_US;
	if (n->latency.pinged_us) {
		record_ping(n, now_us); /* the previous PING is unanswered; count its time so far */
		return;
	}
	n->latency.pinged_us = now_us;
	if (redis) server_conn_command(n->ping, ping_on_answer, n, "PING");
	else server_conn_ask(n->ping, SERVER_META, SLICE("version\r\n"), ping_on_answer, n);
}

/* --- clients ------------------------------------------------------------------------------- */

static uint64_t ack_bytes(const struct mover_node *n)
{
	return n->latency.wait_count * (server_instance_count(n->spec) - 1) * ACK_BYTES;
}

static void count_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	struct mover_latency *l = &n->latency;
	const bool redis = n->m->protocol == PROTOCOL_REDIS;
	struct client_sample s = { .ours_least = l->answered_bytes };
	l->is_counting = a->more;
	if (a->why) return;
	if (redis ? !slice_number(redis_info_field(a->bytes, SLICE("total_net_input_bytes")),
				  &s.read_bytes)
		  : !slice_number_after(a->bytes, "STAT bytes_read ", &s.read_bytes))
		return;
	s.ours_most = load_of(n).asked_bytes + ack_bytes(n);
	clients_sample(&l->clients, clock_now_us(), &s);
}

/* Read a CPU time from INFO. Returns -1 if the field is missing. */
static double cpu_seconds(struct slice info, const char *name)
{
	char text[32];
	return redis_info_copy(info, name, text, sizeof(text)) ? strtod(text, NULL) : -1;
}

static void cpu_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_latency *l = &((struct mover_node *)ctx)->latency;
	l->share.is_idle = false;
	if (a->why) return;
	const double user_s = cpu_seconds(a->bytes, "used_cpu_user");
	const double system_s = cpu_seconds(a->bytes, "used_cpu_sys");
	const double used_us = (user_s + system_s) * 1e6;
	if (user_s >= 0 && system_s >= 0 && used_us > 0 && used_us < (double)INT64_MAX)
		l->share.is_idle = cpu_sample_is_idle(&l->cpu, clock_now_us(), (uint64_t)used_us);
}

static void count(struct mover_node *n, uint64_t now_us)
{
	struct mover_latency *l = &n->latency;
	const bool redis = n->m->protocol == PROTOCOL_REDIS;
	/* Poll rarely if the server refuses to give its statistics. */
	const bool refuses = l->count_at_us > 0 && l->clients.sample_count == 0;
	l->count_at_us = now_us + (refuses ? 50 * COUNT_US : COUNT_US);
	l->is_counting = true;
	l->answered_bytes = load_of(n).answered_bytes + ack_bytes(n);
	if (redis && !refuses && mover_node_is_shared(n, now_us))
		server_conn_command(n->ping, cpu_on_answer, n, "INFO", "cpu");
	if (redis) server_conn_command(n->ping, count_on_answer, n, "INFO", "stats");
	else server_conn_ask(n->ping, SERVER_LINES, SLICE("stats\r\n"), count_on_answer, n);
}

void mover_node_watch(struct mover_node *n, uint64_t now_us)
{
	const struct mover_latency *l = &n->latency;
	if (!n->ping || !server_conn_up(n->ping)) return;
	if (now_us >= l->ping_at_us) ping(n, now_us);
	if (n->m->limits.latency_max_ms > 0 && now_us >= l->count_at_us && !l->is_counting)
		count(n, now_us);
}
