#include "agent/move/servers/nodes.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/move/servers/outcome.h"
#include "agent/move/servers/script.h"
#include "agent/server/server_label.h"
#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/client/foreign_client.h"
#include "common/model/pool/ring_body.h"
#include "common/proto/redis/redis_replies.h"
#include "common/ring/ring_handover.h"

/* --- servers ------------------------------------------------------------------------------- */

static void fail_by_two_names(struct mover_job *m, const char *name, const char *other)
{
	mover_fail_by(m, failure_of(FAILURE_OTHER, name, "it is the same server as %s", other));
}

/* The data of a server is at an address and in a database; its name may differ between the rings.
 */
static bool same_place(const struct mover_node *n, const struct server_spec *s, uint32_t db)
{
	assert(n->endpoint.host && s->endpoint.host);
	return n->login.db == db && endpoint_equal(&n->endpoint, &s->endpoint);
}

static struct mover_node *node_of(struct mover_job *m, const struct pool_spec *pool,
				  const struct server_spec *s)
{
	for (uint32_t i = 0; i < m->node_count; i++)
		if (same_place(&m->nodes[i], s, pool->redis_db)) return &m->nodes[i];
	struct mover_node *n = &m->nodes[m->node_count++];
	*n = (struct mover_node){ .m = m,
				  .index = m->node_count - 1,
				  .name = s->ring_name,
				  .endpoint = s->endpoint,
				  .pool = pool,
				  .spec = s,
				  .rule = replica_rule_of(pool, s),
				  .login = server_login_of(pool, s) };
	return n;
}

static bool is_lost(const struct mover_plan *plan, const char *server)
{
	for (uint32_t i = 0; i < plan->lost_count; i++)
		if (!strcmp(plan->lost[i], server)) return true;
	return false;
}

static bool add_pool(struct mover_job *m, int which, const struct mover_plan *plan)
{
	const struct pool_spec *pool = &m->pools->pools[which];
	m->node_of[which] = calloc(pool->server_count + 1, sizeof(*m->node_of[which]));
	if (!m->node_of[which]) return false;
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		struct mover_node *n = node_of(m, pool, s);
		if (n->names[which]) fail_by_two_names(m, n->names[which], s->ring_name);
		n->names[which] = s->ring_name;
		m->node_of[which][i] = n->index;
		n->in[which] |= !s->ejected || (m->storage && pool->failover != FAILOVER_RING);
		/* Only a source may be lost: no key can be moved to a target that is. */
		if (which == (m->back ? 1 : 0)) n->lost |= is_lost(plan, s->ring_name);
		else if (json_object_get(plan->abandoned, s->ring_name) ||
			 (m->kind == MOVER_MOVE && !n->in[0] && !n->in[1]))
			n->lost = n->abandoned = true;
	}
	m->hash_random[which] = pool->distribution == RING_RANDOM;
	return pool_ring_build(pool, &m->rings[which]) == ERR_NONE;
}

bool mover_nodes_build(struct mover_job *m, const struct mover_plan *plan)
{
	m->pools = topology_copy_rings(plan->from, plan->to);
	uint32_t most = m->pools->pools[0].server_count + m->pools->pools[1].server_count;
	m->nodes = calloc(most + 1, sizeof(*m->nodes));
	if (!m->nodes || !add_pool(m, 0, plan) || !add_pool(m, 1, plan)) return false;
	m->share_points = ring_shares_points(m->rings[0], m->rings[1]);
	/* A cache's server that is ejected from both rings has no keys, and may well be dead. */
	for (uint32_t i = 0; i < m->node_count && !m->storage; i++)
		m->nodes[i].lost |= !m->nodes[i].in[0] && !m->nodes[i].in[1];
	return true;
}

void mover_nodes_close(struct mover_job *m)
{
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		server_conn_free(&n->conn);
		server_conn_free(&n->sink);
		server_conn_free(&n->list);
		server_conn_free(&n->binary);
		server_conn_free(&n->ping);
		mover_scripts_free(n);
	}
}

void mover_nodes_free(struct mover_job *m)
{
	mover_nodes_close(m);
	m->node_count = 0;
	free(m->nodes);
	m->nodes = NULL;
	for (int i = 0; i < 2; i++) {
		free(m->node_of[i]);
		m->node_of[i] = NULL;
		ring_free(&m->rings[i]);
	}
	topology_free(&m->pools);
}

/* --- keys ---------------------------------------------------------------------------------- */

static struct mover_node *owner(const struct mover_job *m, int which, struct slice key)
{
	if (m->hash_random[which]) return NULL;
	uint32_t server = ring_lookup(m->rings[which], key, NULL);
	return server == RING_NONE ? NULL : &m->nodes[m->node_of[which][server]];
}

static struct mover_node *owner_at(const struct mover_job *m, int which, uint32_t point)
{
	const uint32_t server = ring_owner(m->rings[which], point);
	return server == RING_NONE ? NULL : &m->nodes[m->node_of[which][server]];
}

bool mover_key_moves(const struct mover_job *m, struct slice key, struct mover_node **src_out,
		     struct mover_node **dst_out)
{
	const bool has_one_point = m->share_points && !m->hash_random[0] && !m->hash_random[1];
	const uint32_t point = has_one_point ? ring_point(m->rings[0], key) : 0;
	*src_out = has_one_point ? owner_at(m, m->back, point) : owner(m, m->back, key);
	*dst_out = has_one_point ? owner_at(m, !m->back, point) : owner(m, !m->back, key);
	return *src_out && *dst_out && *src_out != *dst_out && !(*dst_out)->abandoned;
}

/* Do keys move there from servers that live? A sample tells; the pipeline sees to the rest. */
static bool mover_node_gets_keys(const struct mover_node *n)
{
	struct mover_node *src, *dst;
	if (!n->names[!n->m->back]) return false; /* it leaves the pool */
	for (uint32_t i = 0; n->m->kind == MOVER_MOVE && i < RING_SAMPLES; i++) {
		const struct slice key = { (const char *)&i, sizeof(i) };
		if (mover_key_moves(n->m, key, &src, &dst) && dst == n && !src->lost) return true;
	}
	return false;
}

static void note_handover(void *ctx, uint32_t from, uint32_t to)
{
	struct mover_job *m = ctx;
	struct mover_node *old = &m->nodes[m->node_of[0][from]];
	struct mover_node *new = &m->nodes[m->node_of[1][to]];
	if (old == new) return;
	(m->back ? new : old)->gives_keys = true;
	(m->back ? old : new)->takes_keys = true;
}

void mover_nodes_find_handovers(struct mover_job *m)
{
	if (!m->handovers_known) ring_handover_each(m->rings[0], m->rings[1], note_handover, m);
	m->handovers_known = true;
}

bool mover_node_may_have_keys(const struct mover_node *n)
{
	struct mover_job *m = n->m;
	if (m->strays || !n->in[0] || !n->in[1] ||
	    !ring_handover_is_exact(m->rings[0], m->rings[1]))
		return true;
	mover_nodes_find_handovers(m);
	return m->kind == MOVER_SCRUB_TARGETS ? n->takes_keys : n->gives_keys;
}

/* --- connections --------------------------------------------------------------------------- */

bool mover_node_is_listed(const struct mover_node *n)
{
	const struct mover_job *m = n->m;
	bool target = m->kind == MOVER_SCRUB_TARGETS;
	int role = target ? !m->back : m->back; /* 0: it has to be in `from`, 1: in `to` */
	return n->in[role] && !n->lost;
}

bool mover_node_is_old(const struct mover_node *n)
{
	return n->conn && n->names[n->m->back] && !n->lost;
}

bool mover_node_is_new(const struct mover_node *n)
{
	return n->conn && !n->names[n->m->back];
}

static void mover_node_check(struct mover_node *n);

static void info_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (n->m->over || server_conn_will_ask_again(n->conn, a)) return;
	const struct slice id = redis_info_field(resp_text(a->bytes), SLICE("run_id"));
	n->run_known = id.n > 0 && id.n < MOVER_IDENTITY_MAX;
	/* Without the right to ask, its address tells it apart from others. */
	if (n->run_known) snprintf(n->identity, sizeof(n->identity), "%.*s", (int)id.n, id.p);
	else snprintf(n->identity, sizeof(n->identity), "unknown at %p", (void *)n);
	mover_node_check(n);
	n->m->events.on_identified(n->m->events.ctx, n);
}

static void policy_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	char policy[32] = "";
	if (server_conn_will_ask_again(n->conn, a)) return;
	redis_info_copy(a->bytes, "maxmemory_policy", policy, sizeof(policy));
	n->usage = strstr(policy, "-lru")   ? USAGE_IDLE_TIME
		   : strstr(policy, "-lfu") ? USAGE_FREQUENCY
					    : USAGE_NONE;
}

static void node_on_up(void *ctx)
{
	struct mover_node *n = ctx;
	if (n->m->protocol != PROTOCOL_REDIS) {
		mover_node_check(n);
		return;
	}
	n->m->events.on_up(n->m->events.ctx, n);
	if (n->m->kind == MOVER_MOVE && mover_node_is_listed(n))
		server_conn_command(n->conn, policy_on_answer, n, "INFO", "memory");
	server_conn_command(n->conn, info_on_answer, n, "INFO", "server");
}

static void node_on_down(void *ctx, const char *why)
{
	struct mover_node *n = ctx;
	n->identity[0] = '\0'; /* it may have been restarted */
	n->was_down = true;
	n->has_broken |= n->m->ready;
	/* A cache's lost server is not expected to answer. */
	if (!n->lost || n->m->storage) mover_error(n, "%s", why);
	n->m->events.on_down(n->m->events.ctx, n);
}

static void sink_on_down(void *ctx, const char *why)
{
	struct mover_node *n = ctx;
	n->clock = (struct redis_clock){ 0 }; /* another process may answer next */
	if (!n->lost) mover_error(ctx, "%s", why);
}

static void list_on_down(void *ctx, const char *why)
{
	struct mover_node *n = ctx;
	mover_error(n, "listing its keys: %s", why);
	n->m->events.on_list_down(n->m->events.ctx, n);
}

void mover_node_connect(struct mover_node *n)
{
	static const struct server_conn_events node = { node_on_up, node_on_down },
					       sink = { NULL, sink_on_down },
					       list = { NULL, list_on_down },
					       ping = { NULL, NULL }; /* the others report */
	struct mover_job *m = n->m;
	struct server_peer peer = { .protocol = m->protocol,
				    .login = n->login,
				    .client_name = foreign_client_own_name(n->spec),
				    .timeout_ms = MOVER_TIMEOUT_MS,
				    .answer_max = MOVER_ANSWER_MAX };
	primary_watch_aim(m->primaries, n->pool, n->spec, &peer);
	const struct primary_place *primary = primary_watch_find(m->primaries, n->spec);
	if (primary && n->rule == REPLICA_RULE_BY_KEY)
		memcpy(n->history, primary->history, sizeof(n->history));
	n->conn = server_conn_new(m->loop, &peer, &node, n);
	if (m->kind == MOVER_MOVE) n->sink = server_conn_new(m->loop, &peer, &sink, n);
	bool listed = mover_node_is_listed(n);
	if (listed && m->protocol == PROTOCOL_MEMCACHED)
		n->list = server_conn_new(m->loop, &peer, &list, n);
	if (listed || m->kind == MOVER_MOVE) n->ping = server_conn_new(m->loop, &peer, &ping, n);
	rate_init(&n->rate, clock_now_us());
}

bool mover_nodes_connect(struct mover_job *m, const struct mover_plan *plan)
{
	bool any_is_scanned = false;
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		if (m->strays && !(n->names[0] && names_have(plan->unswept, n->names[0]))) continue;
		if (n->lost && !mover_node_gets_keys(n)) continue;
		mover_node_connect(n);
		n->is_scanned = mover_node_is_listed(n);
		any_is_scanned |= n->is_scanned;
	}
	return any_is_scanned;
}

/* --- one server, two nodes ----------------------------------------------------------------- */

static bool same_server(const struct mover_node *a, const struct mover_node *b)
{
	if (a->login.db != b->login.db) return false;
	if (a->identity[0] && !strcmp(a->identity, b->identity)) return true;
	return server_conn_shares_address(a->conn, b->conn);
}

/* n->identity or its address has become known. The job fails when it runs already, and another node
 * is the same server. */
static void mover_node_check(struct mover_node *n)
{
	struct mover_job *m = n->m;
	for (uint32_t i = 0; m->ready && i < m->node_count; i++) {
		struct mover_node *other = &m->nodes[i];
		if (other == n || !other->conn || !same_server(n, other)) continue;
		fail_by_two_names(m, n->name, other->name);
		return;
	}
}

/* `gone` is the same server as `n`, by another host name. With memcached the job fails: proxies do
 * not know that it is one server, and would delete the only copy of a key as the old one. Redis
 * refuses that (common/proto/redis/redis_import.h). */
static void nodes_join(struct mover_job *m, struct mover_node *n, struct mover_node *gone)
{
	if (m->protocol != PROTOCOL_REDIS || (n->names[0] && gone->names[0]) ||
	    (n->names[1] && gone->names[1])) {
		fail_by_two_names(m, n->name, gone->name);
		return;
	}
	for (int which = 0; which < 2; which++) {
		for (uint32_t i = 0; i < m->pools->pools[which].server_count; i++)
			if (m->node_of[which][i] == (uint32_t)(gone - m->nodes))
				m->node_of[which][i] = (uint32_t)(n - m->nodes);
		if (gone->names[which]) n->names[which] = gone->names[which];
		n->in[which] |= gone->in[which];
	}
	server_conn_free(&gone->conn);
	server_conn_free(&gone->sink);
	server_conn_free(&gone->ping);
	gone->is_scanned = false;
}

bool mover_nodes_ready(struct mover_job *m)
{
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (!n->conn || n->lost) continue;
		/* A server that is down must not keep the others from being swept. */
		if (m->kind == MOVER_SCRUB_SOURCES && n->was_down) continue;
		if (m->protocol == PROTOCOL_REDIS ? !n->identity[0] : !server_conn_addr(n->conn))
			return false;
	}
	for (uint32_t i = 0; i < m->node_count && !m->over; i++) {
		for (uint32_t k = i + 1; k < m->node_count && !m->over; k++) {
			struct mover_node *a = &m->nodes[i], *b = &m->nodes[k];
			if (!a->conn || !b->conn || !same_server(a, b)) continue;
			/* Keep the node that is listed: it has all connections that this needs. */
			if (!a->is_scanned && b->is_scanned) nodes_join(m, b, a);
			else nodes_join(m, a, b);
		}
	}
	return !m->over;
}
