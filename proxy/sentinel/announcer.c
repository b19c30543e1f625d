#include "proxy/sentinel/announcer.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/client/sentinel_probe.h"

/* --- events, in Sentinel's words ----------------------------------------------------------- */

static void emit_master(const struct announced_master *m, const char *channel,
			sentinel_event_fn *fn, void *ctx)
{
	const struct endpoint *e = m->current->endpoint;
	char *text = xasprintf("master %s %s %u", m->spec->name, e->host, e->port);
	fn(ctx, channel, slice_of(text));
	free(text);
}

/* node-redis does not get +switch-master. It asks again after -sdown. */
static void emit_switch(const struct announced_master *m, sentinel_event_fn *fn, void *ctx)
{
	const struct endpoint *to = m->current->endpoint;
	char *text = xasprintf("%s %s %u %s %u", m->spec->name, m->previous.host, m->previous.port,
			       to->host, to->port);
	fn(ctx, "+switch-master", slice_of(text));
	free(text);
	emit_master(m, "-sdown", fn, ctx);
}

static const char *channel_of(const struct address_ping *p)
{
	return p->state == PING_DOWN ? "+sdown" : "-sdown";
}

/* `role` is "slave" or "sentinel". */
static void emit_member(const struct announced_master *m, const char *role,
			const struct address_ping *p)
{
	const struct announcer_env *env = &m->announcer->env;
	const struct endpoint *e = p->endpoint, *master = m->current->endpoint;
	char *text = xasprintf("%s %s:%u %s %u @ %s %s %u", role, e->host, e->port, e->host,
			       e->port, m->spec->name, master->host, master->port);
	env->on_event(env->ctx, channel_of(p), slice_of(text));
	free(text);
}

void announcer_repeat_switches(const struct announcer *a, sentinel_event_fn *fn, void *ctx)
{
	for (uint32_t i = 0; i < a->spec->master_count; i++)
		if (a->masters[i].previous.host != NULL) emit_switch(&a->masters[i], fn, ctx);
}

/* --- the choice ---------------------------------------------------------------------------- */

static void master_switch(struct announced_master *m, const struct endpoint *from,
			  const struct address_ping *to)
{
	endpoint_fini(&m->previous);
	m->previous = endpoint_copy(from);
	m->current = to;
	m->switch_count++;
	m->switched_us = clock_now_us();
	log_notice("sentinel: master %s is announced at %s:%u instead of %s:%u", m->spec->name,
		   to->endpoint->host, to->endpoint->port, from->host, from->port);
	emit_switch(m, m->announcer->env.on_event, m->announcer->env.ctx);
}

static const struct address_ping *master_choose(const struct announced_master *m)
{
	const bool is_down = m->current->state == PING_DOWN;
	const uint64_t needed_us = is_down ? 0 : m->announcer->spec->return_after_ms * 1000ULL;
	const struct address_ping *end =
	    is_down ? m->candidates + m->spec->announce.count : m->current;
	for (const struct address_ping *p = m->candidates; p < end; p++)
		if (ping_answers(p) && p->succeeded_us - p->healthy_since_us >= needed_us) return p;
	return m->current;
}

/* True if the address has changed its state. */
static bool tick_and_log(struct address_ping *p)
{
	const bool was_down = p->state == PING_DOWN;
	if (!ping_tick(p)) return false;
	const struct endpoint *e = p->endpoint;
	if (p->state == PING_DOWN)
		log_warn("sentinel: %s:%u is down: %s", e->host, e->port, p->why);
	else if (was_down) log_notice("sentinel: %s:%u answers again", e->host, e->port);
	return true;
}

static void master_tick(struct announced_master *m)
{
	const struct announcer_env *env = &m->announcer->env;
	for (struct address_ping *p = m->candidates; p < m->candidates + m->spec->announce.count;
	     p++)
		if (tick_and_log(p) && p == m->current)
			emit_master(m, channel_of(p), env->on_event, env->ctx);
	const struct address_ping *chosen = master_choose(m);
	if (chosen != m->current) master_switch(m, m->current->endpoint, chosen);
	for (struct address_ping *p = m->replicas; p < m->replicas + m->spec->replicas.count; p++)
		if (tick_and_log(p)) emit_member(m, "slave", p);
}

static void announcer_arm(struct announcer *a)
{
	io_timer_set(&a->tick, a->spec->down_after_ms * 1000ULL / PING_TICKS);
}

static void on_tick(int, short, void *owner)
{
	struct announcer *a = owner;
	const struct sentinel_spec *spec = a->spec;
	if (a->asking_ticks > 0) a->asking_ticks--;
	for (uint32_t i = 0; i < spec->master_count; i++) master_tick(&a->masters[i]);
	for (struct sentinel_peer *peer = a->peers; peer < a->peers + spec->peers.count; peer++) {
		if (!tick_and_log(&peer->ping) || !announcer_is_other(a, peer)) continue;
		for (uint32_t i = 0; i < spec->master_count; i++)
			emit_member(&a->masters[i], "sentinel", &peer->ping);
	}
	announcer_arm(a);
}

/* --- peers --------------------------------------------------------------------------------- */

/* False: `text` is no id. */
static bool take_id(char id[SENTINEL_ID_CHARS + 1], struct slice text)
{
	if (text.n != SENTINEL_ID_CHARS) return false;
	memcpy(id, text.p, text.n);
	id[text.n] = '\0';
	text_make_printable(id);
	return true;
}

static void on_peer_id(void *ctx, const struct server_answer *answer)
{
	struct sentinel_peer *peer = ctx;
	if (answer->why == NULL) take_id(peer->id, resp_text(answer->bytes));
}

/* A peer that names a later address has seen the earlier ones fail. A real Sentinel names an
 * address that is not in our list. */
static void on_peer_choice(void *ctx, const struct server_answer *answer)
{
	struct sentinel_peer *peer = ctx;
	struct announcer *a = peer->ping.owner;
	struct announced_master *m = &a->masters[peer->answer_count++];
	struct endpoint named = { 0 };
	if (answer->why != NULL || a->asking_ticks == 0 ||
	    !sentinel_parse_address(answer->bytes, &named))
		return;
	const int index = replica_list_find(&m->spec->announce, &named);
	endpoint_fini(&named);
	if (index > m->current - m->candidates)
		master_switch(m, m->current->endpoint, &m->candidates[index]);
}

static void peer_on_connected(struct address_ping *p)
{
	struct sentinel_peer *peer = (struct sentinel_peer *)p;
	const struct announcer *a = p->owner;
	peer->answer_count = 0;
	server_conn_command(p->conn, on_peer_id, peer, "SENTINEL", "MYID");
	for (uint32_t i = 0; a->asking_ticks > 0 && i < a->spec->master_count; i++)
		server_conn_command(p->conn, on_peer_choice, peer, "SENTINEL",
				    "GET-MASTER-ADDR-BY-NAME", a->spec->masters[i].name);
}

static struct credentials peer_login(const struct address_ping *p)
{
	const struct announcer *a = p->owner;
	return (struct credentials){ .user = a->spec->user, .password = a->password };
}

bool announcer_is_other(const struct announcer *a, const struct sentinel_peer *peer)
{
	return strcmp(peer->id, a->id) != 0;
}

uint32_t announcer_count_others(const struct announcer *a)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < a->spec->peers.count; i++)
		count += announcer_is_other(a, &a->peers[i]);
	return count;
}

/* --- masters ------------------------------------------------------------------------------- */

const struct announced_master *announcer_find(const struct announcer *a, struct slice name)
{
	for (uint32_t i = 0; i < a->spec->master_count; i++)
		if (slice_eq(name, slice_of(a->spec->masters[i].name))) return &a->masters[i];
	return NULL;
}

const struct pool_spec *announcer_pool_of(const struct announced_master *m)
{
	return topology_pool(*m->announcer->env.topology, slice_of(m->spec->pool));
}

/* After the login, PING fails at a proxy that reaches no server. */
static struct credentials master_login(const struct address_ping *p)
{
	const struct pool_spec *pool = announcer_pool_of(p->owner);
	if (pool == NULL || pool->protocol != PROTOCOL_REDIS) return (struct credentials){ 0 };
	return credentials_of(pool, NULL);
}

static struct address_ping *pings_new(struct announced_master *m, const struct replica_list *list)
{
	static const struct ping_hooks hooks = { .login = master_login };
	const struct announcer *a = m->announcer;
	struct address_ping *pings = xcalloc(list->count, sizeof(*pings));
	for (uint32_t i = 0; i < list->count; i++)
		ping_init(&pings[i], a->env.loop, a->spec, &list->items[i].endpoint, &hooks, m);
	return pings;
}

static void pings_free(struct address_ping *pings, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) ping_fini(&pings[i]);
	free(pings);
}

/* Keep the address that was announced so far, if the list still has it. */
static void master_recall(struct announced_master *m, json_t *memory)
{
	const char *host = NULL;
	int port = 0;
	json_int_t switch_count = 0;
	if (json_unpack(memory, "{s:s, s:i, s:I}", "host", &host, "port", &port, "switches",
			&switch_count) != 0)
		return;
	const struct endpoint before = { (char *)host, (uint16_t)port };
	const int index = replica_list_find(&m->spec->announce, &before);
	m->switch_count = (uint64_t)switch_count;
	if (index >= 0) m->current = &m->candidates[index];
	else master_switch(m, &before, m->candidates);
}

/* --- life ---------------------------------------------------------------------------------- */

json_t *announcer_memory(const struct announcer *a)
{
	json_t *masters = json_object();
	for (uint32_t i = 0; i < a->spec->master_count; i++) {
		const struct announced_master *m = &a->masters[i];
		const struct endpoint *e = m->current->endpoint;
		json_object_set_new(masters, m->spec->name,
				    json_pack("{s:s, s:i, s:I}", "host", e->host, "port", e->port,
					      "switches", (json_int_t)m->switch_count));
	}
	return json_pack("{s:s, s:o}", "id", a->id, "masters", masters);
}

static void announcer_set_id(struct announcer *a, const json_t *memory)
{
	const char *before = json_string_value(json_object_get(memory, "id"));
	unsigned char bytes[SENTINEL_ID_CHARS / 2];
	if (before != NULL && take_id(a->id, slice_of(before))) return;
	random_bytes(bytes, sizeof(bytes));
	for (size_t i = 0; i < sizeof(bytes); i++) snprintf(a->id + (2 * i), 3, "%02x", bytes[i]);
}

struct announcer *announcer_new(const struct announcer_env *env, const struct sentinel_spec *spec,
				const json_t *memory)
{
	static const struct ping_hooks peer_hooks = { peer_login, peer_on_connected };
	struct announcer *a = xcalloc(1, sizeof(*a));
	a->env = *env;
	a->spec = sentinel_spec_copy(spec);
	a->asking_ticks = memory == NULL ? PING_TICKS : 0;
	announcer_set_id(a, memory);
	a->masters = xcalloc(spec->master_count, sizeof(*a->masters));
	for (uint32_t i = 0; i < spec->master_count; i++) {
		struct announced_master *m = &a->masters[i];
		*m = (struct announced_master){ .spec = &a->spec->masters[i],
						.announcer = a,
						.switched_us = clock_now_us() };
		m->current = m->candidates = pings_new(m, &m->spec->announce);
		m->replicas = pings_new(m, &m->spec->replicas);
		master_recall(m,
			      json_object_get(json_object_get(memory, "masters"), m->spec->name));
	}
	a->peers = xcalloc(spec->peers.count, sizeof(*a->peers));
	for (uint32_t i = 0; i < spec->peers.count; i++)
		ping_init(&a->peers[i].ping, env->loop, a->spec, &a->spec->peers.items[i].endpoint,
			  &peer_hooks, a);
	io_timer_init(&a->tick, env->loop, on_tick, a);
	announcer_arm(a);
	return a;
}

void announcer_set_password(struct announcer *a, char *password)
{
	free(a->password);
	a->password = password;
}

void announcer_free(struct announcer **a)
{
	struct announcer *gone = *a;
	if (gone == NULL) return;
	io_timer_stop(&gone->tick);
	for (uint32_t i = 0; i < gone->spec->master_count; i++) {
		struct announced_master *m = &gone->masters[i];
		pings_free(m->candidates, m->spec->announce.count);
		pings_free(m->replicas, m->spec->replicas.count);
		endpoint_fini(&m->previous);
	}
	for (uint32_t i = 0; i < gone->spec->peers.count; i++) ping_fini(&gone->peers[i].ping);
	free(gone->masters);
	free(gone->peers);
	free(gone->password);
	sentinel_spec_free(&gone->spec);
	free(gone);
	*a = NULL;
}
