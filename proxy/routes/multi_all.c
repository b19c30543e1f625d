#include "proxy/routes/multi_all.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_import.h"
#include "proxy/core/split_pools.h"
#include "proxy/shared/scripts.h"

/* --- what a command does ------------------------------------------------------------------- */

enum all_effect {
	/* A server may safely miss the command. Either the command only reads, or the proxy repeats
	 * it on that server later. */
	EFFECT_NONE,
	EFFECT_COUNTS_KEYS,
	EFFECT_DELETES_KEYS,
	EFFECT_DELETES_SCRIPTS,
	EFFECT_DELETES_FUNCTIONS, /* all of them */
	EFFECT_CHANGES_FUNCTIONS,
	EFFECT_CHANGES_CONFIG,
	EFFECT_RUNS_SCRIPT, /* it may count or delete any keys */
};

static enum all_effect effect_of(const struct server_pool *pool, const struct op_info *info,
				 struct slice head)
{
	if (pool->codec->protocol != PROTOCOL_REDIS)
		return info->id == MC_FLUSH_ALL ? EFFECT_DELETES_KEYS : EFFECT_NONE;
	if (resp_is_broadcast(info)) return EFFECT_RUNS_SCRIPT;
	switch (info->id) {
	case RESP_DBSIZE: return EFFECT_COUNTS_KEYS;
	case RESP_FLUSHALL:
	case RESP_FLUSHDB: return EFFECT_DELETES_KEYS;
	/* Clients send SCRIPT EXISTS and SCRIPT LOAD after NOSCRIPT, so these commands must work
	 * while a server is down. When that server is back, the proxy loads the script there before
	 * the first EVALSHA of the script: see conn_scripts.c. */
	case RESP_SCRIPT_EXISTS:
	case RESP_FUNCTION_LIST:
	case RESP_SCRIPT_LOAD: return EFFECT_NONE;
	case RESP_SCRIPT_FLUSH: return EFFECT_DELETES_SCRIPTS;
	case RESP_FUNCTION_FLUSH: return EFFECT_DELETES_FUNCTIONS;
	case RESP_FUNCTION_RESTORE:
		return resp_is(resp_text(resp_element(head, 3)), "flush")
			   ? EFFECT_DELETES_FUNCTIONS
			   : EFFECT_CHANGES_FUNCTIONS;
	case RESP_FUNCTION_DELETE:
	case RESP_FUNCTION_LOAD: return EFFECT_CHANGES_FUNCTIONS;
	default: return EFFECT_CHANGES_CONFIG;
	}
}

static bool changes_servers(enum all_effect effect)
{
	return effect != EFFECT_NONE && effect != EFFECT_COUNTS_KEYS;
}

static bool may_delete_keys(enum all_effect effect)
{
	return effect == EFFECT_DELETES_KEYS || effect == EFFECT_RUNS_SCRIPT;
}

/* If the pool forbids a command with this effect, returns the name of the option that would allow
 * it. Otherwise returns NULL. */
static const char *missing_option(const struct server_pool *pool, enum all_effect effect)
{
	const struct pool_spec *spec = pool->spec;
	if (effect == EFFECT_DELETES_SCRIPTS && pool->limits.allows_script_flush) return NULL;
	switch (effect) {
	case EFFECT_NONE:
	case EFFECT_COUNTS_KEYS: break;
	case EFFECT_DELETES_KEYS: return spec->allow_flush ? NULL : "allow_flush";
	case EFFECT_DELETES_SCRIPTS:
	case EFFECT_DELETES_FUNCTIONS:
		if (!spec->allow_flush) return "allow_flush";
		return spec->allow_scripts ? NULL : "allow_scripts";
	case EFFECT_CHANGES_FUNCTIONS: return spec->allow_scripts ? NULL : "allow_scripts";
	case EFFECT_CHANGES_CONFIG: return spec->allow_config ? NULL : "allow_config";
	case EFFECT_RUNS_SCRIPT:
		if (!spec->allow_scripts) return "allow_scripts";
		return spec->broadcast_scripts ? NULL : "broadcast_scripts";
	}
	return NULL;
}

/* --- pools --------------------------------------------------------------------------------- */

struct pool_set {
	const struct server_pool **at;
	uint32_t count;
};

static bool set_has(const struct pool_set *set, const struct server_pool *pool)
{
	for (uint32_t i = 0; i < set->count; i++)
		if (set->at[i] == pool) return true;
	return false;
}

static void set_add(const struct server_pool *pool, void *ctx)
{
	struct pool_set *set = ctx;
	if (set_has(set, pool)) return;
	set->at = xreallocarray(set->at, set->count + 1, sizeof(*set->at));
	set->at[set->count++] = pool;
}

/* The name of an ejected server of the pool, or NULL. During a ring change, both rings count. */
static const char *ejected_server(const struct server_pool *pool)
{
	for (; pool; pool = pool->next)
		for (uint32_t i = 0; i < pool->spec->server_count; i++)
			if (pool->spec->servers[i].ejected) return pool->spec->servers[i].ring_name;
	return NULL;
}

const char *all_unlisted_server(const struct server_pool *pool)
{
	if (pool && pool->slots && pool->slots->has_lost_owner)
		return "(a node without an address)";
	for (; pool; pool = pool->next) {
		const struct pool_spec *p = pool->spec;
		for (uint32_t i = 0; i < p->server_count; i++) {
			const struct server_spec *s = &p->servers[i];
			if (s->ejected && (s->held || p->failover != FAILOVER_RING))
				return s->ring_name;
		}
	}
	return NULL;
}

static void find_pools(const struct route *entry, enum all_effect effect, struct pool_set *set)
{
	if (entry->type->each_pool) entry->type->each_pool(entry, set_add, set);
	else set_add(entry->pool, set);
	/* Add the pools that `failover` names. The set grows during the loop, so their own failover
	 * pools are added too. */
	for (uint32_t i = 0; i < set->count; i++) {
		const struct server_pool *pool = set->at[i];
		if (pool->failover && (changes_servers(effect) || ejected_server(pool)))
			set_add(pool->failover->pool, set);
	}
}

static bool has_address(const struct server_pool *pool, const struct server_spec *server)
{
	for (; pool; pool = pool->next)
		for (uint32_t i = 0; i < pool->spec->server_count; i++)
			if (server_spec_same_address(&pool->spec->servers[i], server)) return true;
	return false;
}

static bool share_a_server(const struct server_pool *a, const struct server_pool *b)
{
	for (; a; a = a->next)
		for (uint32_t i = 0; i < a->spec->server_count; i++)
			if (has_address(b, &a->spec->servers[i])) return true;
	return false;
}

/* True if a command for `pool` must be refused to protect the pool `other`. `other` needs
 * protection only if it shares a server with `pool`, and has `allow_flush` off.
 *
 * If both pools use the same Redis database, a flush of `pool` also deletes the keys of `other`.
 * That flush is refused only if `other` is a storage pool (is_labelled). If `other` is a cache, its
 * `allow_flush` is taken to restrict only its own clients.
 *
 * If `other` uses a different database, it loses no keys. But a command that deletes all functions
 * still harms `other`, because all databases of a server share their functions. */
static bool harms(const struct server_pool *pool, const struct server_pool *other,
		  enum all_effect effect)
{
	if (other->spec->allow_flush || other->codec != pool->codec) return false;
	const bool same_database = other->spec->redis_db == pool->spec->redis_db;
	if (effect == EFFECT_DELETES_KEYS)
		return same_database && other->is_labelled && share_a_server(pool, other);
	return effect == EFFECT_DELETES_FUNCTIONS && (!same_database || other->is_labelled) &&
	       share_a_server(pool, other);
}

static void refuse(struct all_plan *plan, const struct server_pool *pool, const char *option)
{
	const bool is_redis = pool->codec->protocol == PROTOCOL_REDIS;
	const size_t begin = plan->refusal.n;
	scratch_printf(&plan->refusal, "%s this command would reach pool '%.80s', where %s is off",
		       is_redis ? "-ERR" : "SERVER_ERROR", pool->spec->name, option);
	for (size_t i = begin; i < plan->refusal.n; i++)
		if ((unsigned char)plan->refusal.p[i] < ' ') plan->refusal.p[i] = '?';
	scratch_puts(&plan->refusal, SLICE("\r\n"));
}

/* Returns false, and sets the plan's refusal, if an option forbids the command. The option may
 * belong to `pool`, or to another pool on the same servers. */
static bool check_options(struct all_plan *plan, const struct server_pool *pool,
			  const struct snapshot_view *view, enum all_effect effect)
{
	const char *option = missing_option(pool, effect);
	if (option) {
		refuse(plan, pool, option);
		return false;
	}
	for (uint32_t i = 0; i < view->pool_count; i++) {
		const struct server_pool *other = view->pools[i];
		if (!other->root || !harms(pool, other, effect)) continue;
		refuse(plan, other, "allow_flush");
		return false;
	}
	return true;
}

/* Plan a flush or a script for a pool whose ring is changing. The only such command that is allowed
 * is memcached's `flush_all` without a delay. It is sent twice (see multi_all.h). */
static void check_change(struct all_plan *plan, const struct server_pool *pool,
			 const struct core *core, struct slice head)
{
	if (!slice_eq(head, SLICE("flush_all\r\n")) && !slice_eq(head, SLICE("flush_all 0\r\n")))
		plan->err = ERR_MOVING;
	else if (core_is_fenced(core, pool->spec->transition)) plan->err = ERR_FENCED;
	plan->is_sent_twice = true;
}

static void check_state(struct all_plan *plan, const struct server_pool *pool,
			enum all_effect effect)
{
	if (pool->slots && !pool->slots->are_known) plan->err = ERR_SLOTS_UNKNOWN;
	if (effect == EFFECT_NONE || plan->err) return;
	if (pool->slots && pool->slots->has_lost_owner) {
		plan->err = ERR_SLOT_UNSERVED;
		return;
	}
	/* A key could escape the flush by moving from a node that is not flushed yet to one that
	 * already is. So refuse the command during the whole rebalance, even at a moment when one
	 * slot has finished moving and the next has not begun. */
	if (pool->slots && pool->slots->is_rebalancing && may_delete_keys(effect))
		plan->err = ERR_SLOT_MOVING;
	const char *out =
	    changes_servers(effect) ? ejected_server(pool) : all_unlisted_server(pool);
	if (!out) return;
	plan->ejected = out;
	/* A server is ejected. If the pool is a cache and the command may delete keys (a flush or a
	 * script), the other servers still get the command: removing most stale values is better
	 * than removing none. In all other cases no server gets the command, so that the servers do
	 * not diverge. */
	const bool may_be_store =
	    pool->codec->protocol == PROTOCOL_REDIS && pool->spec->failover == FAILOVER_ERROR;
	if (!may_delete_keys(effect) || may_be_store) plan->err = ERR_TKO;
}

/* --- servers ------------------------------------------------------------------------------- */

bool all_leaf_is_keyless(const struct route *leaf)
{
	const struct server_pool *pool = leaf->pool;
	return pool->slots && leaf != pool->root && !pool->slots->is_rebalancing &&
	       pool->servers[leaf->leaf - pool->dest_base].copy->slot_count == 0;
}

struct leaf_finder {
	struct all_plan *plan;
	bool counts_keys;
	uint32_t room;
	struct pool_set done; /* skip a server whose address is also in one of these pools */
	const struct server_pool *unready; /* skip the servers of this future ring; may be NULL */
};

static void add_leaf(const struct route *leaf, void *ctx)
{
	struct leaf_finder *f = ctx;
	struct all_plan *plan = f->plan;
	const struct server_pool *pool = leaf->pool;
	if (pool == f->unready || (f->counts_keys && all_leaf_is_keyless(leaf))) return;
	/* A leaf is normally a server. But if a pool's configuration may be out of date, the pool's
	 * only leaf is its root route, which answers with an error. That leaf has no address to
	 * compare. */
	for (uint32_t i = 0; leaf != pool->root && i < f->done.count; i++)
		if (has_address(f->done.at[i], &pool->spec->servers[leaf->leaf - pool->dest_base]))
			return;
	if (plan->leaf_count == f->room) {
		f->room = f->room ? 2 * f->room : 16;
		plan->leaves = xreallocarray(plan->leaves, f->room, sizeof(*plan->leaves));
	}
	plan->leaves[plan->leaf_count++] = leaf;
}

/* True if the new servers of a ring change must not get the command. In the change's first phase,
 * PREPARE, the coordinator is still checking and cleaning those servers, and loading the pool's
 * functions into them. */
static bool leaves_new_servers_out(const struct server_pool *pool, const struct op_info *info)
{
	const bool is_redis = pool->codec->protocol == PROTOCOL_REDIS;
	if (info->id != (is_redis ? RESP_FUNCTION_LIST : MC_FLUSH_ALL)) return false;
	const struct transition *t = pool->spec->transition;
	return t && transition_is_whole(&t->rules) && t->rules.phases[0] == PHASE_PREPARE;
}

static void find_leaves(struct all_plan *plan, const struct pool_set *pools,
			const struct op_info *info, enum all_effect effect)
{
	struct leaf_finder f = { .plan = plan,
				 .counts_keys =
				     effect == EFFECT_COUNTS_KEYS ||
				     (effect == EFFECT_RUNS_SCRIPT && info->access == OP_READ),
				 .done = { .at = pools->at } };
	/* A server that is in two pools must get FUNCTION LOAD only once: a second load would
	 * fail. */
	const bool once = effect == EFFECT_CHANGES_FUNCTIONS;
	for (uint32_t i = 0; i < pools->count; i++) {
		const struct route *root = pools->at[i]->root;
		f.done.count = once ? i : 0;
		f.unready = leaves_new_servers_out(pools->at[i], info) ? pools->at[i]->next : NULL;
		root->type->each(root, add_leaf, &f);
	}
}

void all_plan_init(struct all_plan *plan, const struct route *entry,
		   const struct snapshot_view *view, const struct op_info *info, struct slice head)
{
	const enum all_effect effect = effect_of(entry->pool, info, head);
	struct pool_set pools = { 0 };
	*plan = (struct all_plan){ 0 };
	find_pools(entry, effect, &pools);
	for (uint32_t i = 0; i < pools.count && check_options(plan, pools.at[i], view, effect);
	     i++) {
		if (may_delete_keys(effect) && pools.at[i]->in_transition)
			check_change(plan, pools.at[i], view->core, head);
		check_state(plan, pools.at[i], effect);
	}
	find_leaves(plan, &pools, info, effect);
	plan->asks_first = effect == EFFECT_RUNS_SCRIPT &&
			   (info->id == RESP_EVALSHA || info->id == RESP_EVALSHA_RO);
	if (!plan->err && plan->leaf_count == 0) plan->err = ERR_NO_SERVER;
	free(pools.at);
}

void all_plan_fini(struct all_plan *plan)
{
	free(plan->leaves);
	scratch_fini(&plan->refusal);
}

bool all_plan_refuses(const struct all_plan *plan, struct request *req)
{
	struct core *core = req->view->core;
	if (plan->refusal.n > 0)
		request_say_later(core, req, REPLY_ERROR, scratch_slice(&plan->refusal));
	else if (plan->err)
		request_fail_later(core, req, plan->err,
				   plan->err == ERR_TKO ? plan->ejected : NULL);
	return plan->refusal.n > 0 || plan->err;
}

/* --- what a server gets -------------------------------------------------------------------- */

bool all_has_own_keys(const struct server_pool *pool)
{
	return pool->checks_labels && pool->cluster[0];
}

static void put_random_key(struct scratch *out)
{
	resp_put_strings(out, RESP_STRINGS("EVAL", lua_random_key, "0"));
}

/* `mode`: SYNC, ASYNC or empty. */
static void put_flush(const struct server_pool *pool, enum resp_id id, struct slice mode,
		      struct scratch *out)
{
	/* FLUSHALL stays FLUSHALL only with `distribution: single`, where clients use the whole
	 * server. In any other pool, the server's other databases do not belong to the clients.
	 * Once a database is fenced or split off, only the clients of a route get here, and they
	 * have only database 0. */
	const bool is_all =
	    id == RESP_FLUSHALL && pool_is_single(pool->spec) && !pool_closes_databases(pool->spec);
	/* A storage pool is flushed by a script that keeps the reserved key twinring:label. Storage
	 * pools always have `failover: error`. All other pools get a plain flush, so that their
	 * servers need not allow scripts. */
	if (all_has_own_keys(pool) && pool->spec->failover == FAILOVER_ERROR) {
		/* In a script, a synchronous flush stops the clients of all other databases. */
		if (pool_is_single(pool->spec)) mode = SLICE("ASYNC");
		resp_put_head(out, '*', mode.n > 0 ? 5 : 4);
		resp_put_bulk(out, SLICE("EVAL"));
		resp_put_bulk(out, slice_of(is_all ? lua_flush_databases : lua_flush_store));
		resp_put_bulk(out, SLICE("1"));
		resp_put_bulk(out, SLICE(REDIS_LABEL_KEY));
	} else {
		resp_put_head(out, '*', mode.n > 0 ? 2 : 1);
		resp_put_bulk(out, is_all ? SLICE("FLUSHALL") : SLICE("FLUSHDB"));
	}
	if (mode.n > 0) resp_put_bulk(out, mode);
}

static void put_count(const struct server_pool *pool, struct scratch *out)
{
	const struct pool_spec *spec = pool->label_spec;
	resp_put_head(out, '*', 7);
	resp_put_bulk(out, SLICE("EVAL"));
	resp_put_bulk(out, slice_of(lua_count_keys));
	resp_put_bulk(out, SLICE("2"));
	resp_put_bulk(out, SLICE(REDIS_LABEL_KEY));
	resp_put_bulk(out, SLICE(REDIS_EPOCH_KEY));
	redis_import_put_number(out, (int64_t)spec->ring_epoch);
	/* The script must not count the reserved keys that ring changes have left. It derives their
	 * names from two numbers: the epoch, which identifies the latest ring change, and the last
	 * step of that change. If `ring_step` is UINT32_MAX, the pool has moved on to a newer epoch
	 * than `ring_epoch`, and we do not know the step. We then pass 0, and the script finds the
	 * step on the server. */
	redis_import_put_number(out, spec->ring_step < UINT32_MAX ? (int64_t)spec->ring_step : 0);
}

void all_put_command(const struct server_pool *pool, const struct op_info *info, struct slice head,
		     struct scratch *out)
{
	const bool is_redis = pool->codec->protocol == PROTOCOL_REDIS;
	if (is_redis && (info->id == RESP_FLUSHALL || info->id == RESP_FLUSHDB))
		put_flush(pool, (enum resp_id)info->id, resp_text(resp_element(head, 1)), out);
	else if (is_redis && info->id == RESP_DBSIZE && all_has_own_keys(pool))
		put_count(pool, out);
	else if (is_redis && info->id == RESP_RANDOMKEY && all_has_own_keys(pool))
		put_random_key(out);
	else scratch_puts(out, head);
}

bool all_put_beside_hints(const struct core *core, const struct server_pool *pool,
			  const struct op_info *info, struct scratch *out)
{
	if (core->heal.route_count == 0 || !pool->spec->store_access ||
	    pool->codec->protocol != PROTOCOL_REDIS)
		return false;
	if (info->id == RESP_DBSIZE) put_count(pool, out);
	else if (info->id == RESP_RANDOMKEY) put_random_key(out);
	return out->n > 0;
}

bool all_put_known_scripts(const struct core *core, const struct server_pool *pool,
			   const struct request *req, struct scratch *out)
{
	struct resp_cursor words;
	if (!pool_is_like_single(pool->spec) || !pool->has_replicas ||
	    req->info->id != RESP_SCRIPT_EXISTS || !resp_enter(req->head, &words))
		return false;
	resp_put_head(out, '*', words.left);
	for (uint32_t i = 0; words.left > 0; i++) {
		const struct slice word = resp_text(resp_next(&words));
		struct script_digest digest;
		const bool is_unknown = i >= 2 && script_digest_read(word, &digest) &&
					!scripts_find(core->scripts, &digest, NULL);
		resp_put_bulk(out, is_unknown ? SLICE("") : word);
	}
	return true;
}

const struct op_info *all_put_question(struct slice head, struct scratch *out)
{
	resp_put_command(
	    out, RESP_WORDS(SLICE("SCRIPT"), SLICE("EXISTS"), resp_text(resp_element(head, 1))));
	return &resp_command_at(RESP_SCRIPT_EXISTS)->op;
}

bool all_drops_gutter_values(const struct server_pool *pool, const struct op_info *info)
{
	return pool->gutter && resp_is_broadcast(info) && info->access == OP_WRITE;
}

const struct op_info *all_put_drop_gutter_values(const struct server_pool *pool,
						 struct scratch *out)
{
	resp_put_strings(out, RESP_STRINGS("EVAL", lua_drop_gutter_values, "0", pool->spec->name));
	return &resp_broadcast_at(RESP_EVAL)->op;
}

/* --- replies ------------------------------------------------------------------------------- */

bool all_find_noscript(struct merge_part *parts, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		if (!slice_eq(parts[i].reply, SLICE("*1\r\n:0\r\n"))) continue;
		parts[i].reply = SLICE("-NOSCRIPT No matching script. Please use EVAL.\r\n");
		return true;
	}
	return false;
}

/* An error that the client has caused does not count as a failure. */
static bool part_has_failed(const struct codec *codec, const struct merge_part *p)
{
	return p->err || (resp_is_error(p->reply) && codec->is_servers_fault(p->reply));
}

bool all_ignore_failures(const struct request *req, struct merge_part *parts, uint32_t count)
{
	const struct codec *codec = req->pool->codec;
	const uint16_t id = req->info->id;
	const struct merge_part *good = NULL;
	if (codec->protocol != PROTOCOL_REDIS ||
	    (id != RESP_SCRIPT_LOAD && id != RESP_SCRIPT_EXISTS))
		return false;
	for (const struct merge_part *p = parts; p < parts + count; p++) {
		/* Choose a good reply to use for the failed parts. The code that merges the parts
		 * copies a small reply, but for a large reply it takes a reference to the part's
		 * buffer. A failed part keeps its own buffer, which does not contain the good
		 * reply. So choose only a reply that will be copied. */
		const bool is_copied = p->reply.n < BUF_REF_MIN ||
				       (id == RESP_SCRIPT_EXISTS && !resp_is_error(p->reply));
		if (is_copied && !part_has_failed(codec, p)) good = p;
	}
	for (struct merge_part *p = parts; good && p < parts + count; p++)
		if (part_has_failed(codec, p)) *p = *good;
	return good != NULL;
}
