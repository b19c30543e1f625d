#include "agent/coordinate/eject/lost_deletes.h"

#include "agent/config/agent_events.h"
#include "agent/coordinate/eject/flushing.h"
#include "agent/view/out.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/model/pool/pool_text.h"

enum { SILENT_MS = 5000, DELETE_AGAIN_MS = 2000, TURN_MS = 30000 };

/* The working state of one call of lost_deletes_read(). */
struct deletes_reading {
	struct lost_deletes *deletes;
	struct managed_pool *mp;
	const struct members *all;
	const struct mirror_node *live;
	json_t *silent_before;
	bool flushes;
	bool pending;
};

static void on_deleted(void *ctx, enum store_rc rc, const struct store_stat *stat, const char *path)
{
	(void)ctx, (void)stat, (void)path;
	if (rc == STORE_REFUSED)
		log_warn("a report of pending deletes cannot be deleted: %s", store_rc_text(rc));
}

static void delete_node(struct managed_pool *mp, const char *path, int32_t version)
{
	store_delete(mp->c->store, path, version, on_deleted, NULL);
	managed_pool_run_in(mp, DELETE_AGAIN_MS);
}

/* --- reading ------------------------------------------------------------------------------- */

/* Find a server by its address, because its name may now belong to another machine. Returns NULL if
 * the server has left the pool. */
static const struct pool_member *member_at(const struct members *all, const char *address)
{
	const struct pool_member *found = NULL;
	struct scratch text = { 0 };
	for (uint32_t i = 0; i < all->count && !found; i++) {
		scratch_clear(&text);
		pool_text_address(all->items[i].server, &text);
		if (slice_eq(scratch_slice(&text), slice_of(address))) found = &all->items[i];
	}
	scratch_fini(&text);
	return found;
}

/* True if this agent, which has no session, has been gone for the whole grace period. */
static bool has_ended(struct deletes_reading *r, const char *agent)
{
	const uint64_t now = clock_now_us();
	const json_t *before = json_object_get(r->silent_before, agent);
	const uint64_t since_us = before ? (uint64_t)json_integer_value(before) : now;
	const uint64_t silent_ms = (now - since_us) / 1000;
	json_object_set_new(r->deletes->silent_us, agent, json_integer((json_int_t)since_us));
	if (silent_ms < SILENT_MS) managed_pool_run_in(r->mp, SILENT_MS - silent_ms);
	return silent_ms >= SILENT_MS;
}

/* True if this server may be flushed now. One host may lose pending deletes for all servers, and
 * flushing all at once would overload the database behind the cache. So each server needs a turn,
 * which lasts TURN_MS. At most a third of the servers have a turn at the same time, but two are
 * always allowed. */
static bool has_turn(struct deletes_reading *r, const char *server)
{
	json_t *turns = r->deletes->turns_us, *began = NULL;
	const uint64_t now = clock_now_us();
	const char *name = NULL;
	void *next = NULL;
	json_object_foreach_safe(turns, next, name, began)
	{
		const uint64_t past_ms = (now - (uint64_t)json_integer_value(began)) / 1000;
		if (past_ms >= TURN_MS) json_object_del(turns, name);
		else managed_pool_run_in(r->mp, TURN_MS - past_ms);
	}
	if (json_object_get(turns, server)) return true;
	const size_t taken = json_object_size(turns);
	if (taken >= 2 && taken >= r->all->count / 3) return false;
	json_object_set_new(turns, server, json_integer((json_int_t)now));
	return true;
}

static void add_found(struct lost_deletes *l, const char *server, json_t *why, const char *path,
		      int32_t version)
{
	if (!json_object_get(l->found, server))
		json_object_set_new(l->found, server,
				    json_pack("{s:O?, s:{}}", "why", why, "nodes"));
	json_object_set_new(json_object_get(json_object_get(l->found, server), "nodes"), path,
			    json_integer(version));
	json_decref(why);
}

static void judge_node(struct deletes_reading *r, const char *path, const char *agent,
		       const struct mirror_node *n)
{
	const bool is_live = mirror_lists(r->live, agent);
	/* A live agent that has lost nothing needs no action, so skip the parsing. While a server
	 * is down, every host has a node, and the coordinator checks all nodes whenever one of them
	 * changes. Parsing them all would take much time. */
	if (is_live && memmem(n->data.p, n->data.n, "\"lost\":false", 12)) return;
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
	const struct pool_member *m = member_at(r->all, out_string(doc, "address"));
	const bool is_lost = json_is_true(json_object_get(doc, "lost"));
	const bool has_pending_deletes = out_integer(doc, "notes") > 0;
	json_decref(doc);
	/* The grace period applies only to a server in the ring. An ejected server will be flushed
	 * anyway. */
	const bool serves = m && pool_state_serves(&r->mp->state, m->name);
	/* There is no grace period during a transition: while the coordinator waited, the
	 * transition would copy the stale values to other servers. The exception is a transition
	 * that brings back ejected servers. */
	const struct pool_state *s = &r->mp->state;
	const bool may_wait = serves && (!s->transition || pool_state_is_returning(s));
	if (!is_lost && (is_live || (may_wait && !has_ended(r, agent)))) return;
	const bool matters = m && (is_lost || has_pending_deletes);
	if (matters && r->flushes && may_wait && !has_turn(r, m->name)) return;
	if (matters && r->flushes)
		add_found(r->deletes, m->name,
			  json_sprintf(is_lost ? "a proxy of %s has lost deletes for it"
					       : "host %s has gone with pending deletes for it",
				       agent),
			  path, n->stat.version);
	else if (matters)
		log_warn("pool %s: deletes for server %s are lost; it may have stale values, as "
			 "this pool does not flush its servers",
			 r->mp->name, m->name);
	if (!matters || !serves || !r->flushes) delete_node(r->mp, path, n->stat.version);
}

static bool names_member(const struct members *all, const char *node)
{
	char name[NODE_NAME_MAX];
	for (uint32_t i = 0; i < all->count; i++) {
		node_name(name, all->items[i].name);
		if (strncmp(name, node, 150) == 0) return true;
	}
	return false;
}

static void read_server(struct deletes_reading *r, const char *node)
{
	char path[STORE_PATH_MAX];
	pool_path(path, r->mp->name, "gutter/%s", node);
	const struct mirror_node *agents = mirror_list(r->mp->c->mirror, path);
	r->pending |= agents->state == MIRROR_PENDING;
	if (agents->state == MIRROR_OK && agents->count == 0 && !names_member(r->all, node))
		delete_node(r->mp, path, STORE_ANY_VERSION);
	for (uint32_t i = 0; i < agents->count; i++) {
		pool_path(path, r->mp->name, "gutter/%s/%s", node, agents->names[i]);
		const struct mirror_node *n = mirror_data(r->mp->c->mirror, path);
		r->pending |= n->state == MIRROR_PENDING;
		if (n->state == MIRROR_OK) judge_node(r, path, agents->names[i], n);
	}
}

bool lost_deletes_read(struct lost_deletes *l, struct managed_pool *mp, const struct members *all,
		       bool flushes)
{
	char path[STORE_PATH_MAX];
	struct deletes_reading r = { .deletes = l,
				     .mp = mp,
				     .all = all,
				     .live = mirror_list(mp->c->mirror, "live"),
				     .silent_before = l->silent_us,
				     .flushes = flushes };
	l->silent_us = json_object();
	if (!l->turns_us) l->turns_us = json_object();
	json_decref(l->found);
	l->found = json_object();
	pool_path(path, mp->name, "gutter");
	const struct mirror_node *servers = mirror_list(mp->c->mirror, path);
	for (uint32_t i = 0; r.live->state == MIRROR_OK && i < servers->count; i++)
		read_server(&r, servers->names[i]);
	r.pending |= servers->state == MIRROR_PENDING || r.live->state == MIRROR_PENDING;
	if (r.pending) json_object_update_missing(l->silent_us, r.silent_before);
	json_decref(r.silent_before);
	if (r.pending) return false;
	for (uint32_t i = 0; json_object_size(l->emptied) > 0 && i < all->count; i++)
		if (!json_object_get(l->found, all->items[i].name))
			json_object_del(l->emptied, all->items[i].name);
	return true;
}

const char *lost_deletes_why(const struct lost_deletes *l, const char *server)
{
	const json_t *found = json_object_get(l->found, server);
	return found ? out_string(found, "why") : NULL;
}

/* --- a server that stays in the ring ------------------------------------------------------- */

static bool has_all(const json_t *known, json_t *nodes)
{
	const char *path = NULL;
	const json_t *version = NULL;
	json_object_foreach (nodes, path, version)
		if (!json_equal(version, json_object_get(known, path))) return false;
	return true;
}

void lost_deletes_flush_in_place(struct lost_deletes *l, struct managed_pool *mp,
				 const struct pool_member *m)
{
	json_t *nodes = json_object_get(json_object_get(l->found, m->name), "nodes");
	const char *path = NULL;
	const json_t *version = NULL;
	if (!l->emptied) l->emptied = json_object();
	/* A flush removes the stale values only if it begins after the deletes were lost. So flush
	 * again if an agent's node is new or has changed. */
	if (!has_all(json_object_get(json_object_get(l->emptied, m->name), "nodes"), nodes)) {
		flushing_forget(mp, mp->name, m->name);
		json_object_set_new(l->emptied, m->name, json_pack("{s:O}", "nodes", nodes));
	}
	if (!flushing_run(mp, mp, m->name, m->server)) return;
	json_t *emptied = json_object_get(l->emptied, m->name);
	if (!json_object_get(emptied, "is_told"))
		managed_pool_announce_server(mp, agent_event_name(AGENT_EVENT_EMPTIED), m->name,
					     lost_deletes_why(l, m->name));
	json_object_set_new(emptied, "is_told", json_true());
	json_object_foreach (nodes, path, version)
		delete_node(mp, path, (int32_t)json_integer_value(version));
}

void lost_deletes_forget(struct lost_deletes *l)
{
	json_decref(l->silent_us);
	json_decref(l->turns_us);
	json_decref(l->found);
	json_decref(l->emptied);
	*l = (struct lost_deletes){ 0 };
}
