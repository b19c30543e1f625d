#include "agent/coordinate/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "agent/config/agent_config.h"
#include "agent/config/agent_events.h"
#include "agent/coordinate/copy_edits.h"
#include "agent/coordinate/moving_edits.h"
#include "agent/coordinate/old_programs.h"
#include "agent/coordinate/replicas.h"
#include "agent/coordinate/spec_guard.h"
#include "agent/coordinate/spec_news.h"
#include "agent/coordinate/transition.h"
#include "agent/view/reach.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/model/document/yaml.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"

enum {
	OTHER_POOLS_MAX = 4096,
	WARNINGS_MAX = 20,
	SAMPLE_KEYS = 10000, /* to estimate how many keys a change would put out of reach */
};

struct pool_options {
	/* The spec in the tree. */
	int64_t spec_id;		      /* its modification id; 0: none was read   */
	struct spec *spec;		      /* NULL: it cannot be parsed               */
	char spec_ring[LABEL_RING_CHARS + 1]; /* pool_label_ring() of the ring that it wants */
	char spec_sum[LABEL_RING_CHARS + 1];  /* of its text                                 */
	struct err_at refusal;
	int64_t refusal_id; /* the spec whose refusal is in the log of decisions */
	int64_t
	    confirmed_id; /* a spec whose confirm_loss named the epoch when it was first judged */
	bool refused_now; /* in this pass */
	bool retry;	  /* an operator wants its ring, though it was aborted before */
	/* The options in force. */
	struct spec *in_force;
	int64_t in_force_id;   /* state.spec_version ...                   */
	char in_force_hex[65]; /* ... and state.policy when they were read */
	bool unwritten;	       /* they are known, but not in the tree yet  */
	struct dns_source dns; /* of the spec in force, for the log: a policy lacks it */
	bool knows_dns;
	/* For other pools. */
	bool shares_servers;
	uint64_t told;		    /* hash of what options_wake_neighbours() saw last */
	uint64_t read_in_pass;	    /* read_neighbour() has succeeded in this pass */
	struct address_set written; /* the ring that was last written for a spec ... */
	uint64_t written_as;	    /* ... and managed_pool.write_count after that; 0: none */
};

/* --- the spec in the tree ------------------------------------------------------------------ */

static void refuse(struct managed_pool *mp, const struct err_at *where)
{
	struct pool_options *o = mp->options;
	struct err_at at = *where;
	text_make_valid(at.where);
	text_make_valid(at.why);
	if (strcmp(o->refusal.why, at.why) != 0 || strcmp(o->refusal.where, at.where) != 0) {
		log_warn("pool %s: its spec is refused: %s: %s", mp->name, at.where, at.why);
		mp->c->events.on_decision(mp->c->events.ctx, "refused", mp->name, NULL, at.why);
	}
	/* Once for each spec: a reason may name a count or a time, which change. */
	if (o->refusal_id != o->spec_id) managed_pool_log_refusal(mp, &at);
	o->refusal_id = o->spec_id;
	o->refusal = at;
	o->refused_now = true;
}

static void note_dns_in_force(struct managed_pool *mp)
{
	struct pool_options *o = mp->options;
	if (!o->spec || !mp->has_state || mp->state.spec_version != (uint64_t)o->spec_id) return;
	dns_source_fini(&o->dns);
	o->dns = dns_source_copy(&o->spec->dns);
	o->knows_dns = true;
}

void options_read_spec(struct managed_pool *mp, const struct mirror_node *node)
{
	struct pool_options *o = mp->options;
	note_dns_in_force(mp);
	if (o->spec_id == node->stat.mzxid) return;
	char label[300];
	struct config_issues issues = { 0 };
	snprintf(label, sizeof(label), "pools/%.200s/spec", mp->name);
	spec_free(&o->spec);
	o->spec_id = node->stat.mzxid;
	pool_state_spec_sum(node->data, o->spec_sum);
	enum err e = spec_parse(node->data.p, node->data.n, mp->name, label, &o->spec, &issues);
	for (uint32_t i = 0; e != ERR_NONE && i < issues.count; i++) {
		if (issues.items[i].warning) continue;
		refuse(mp, &issues.items[i].at);
		break;
	}
	if (e == ERR_NONE && o->refusal.why[0] && options_spec_is_applied(mp))
		managed_pool_announce(mp, "spec restored", "it is the one in force again");
	if (e == ERR_NONE) o->refusal = (struct err_at){ 0 };
	o->spec_ring[0] = 0;
	if (o->spec) pool_label_ring(o->spec->pool, o->spec_ring);
	config_issues_fini(&issues);
}

void options_set_servers(struct managed_pool *mp, struct server_set servers)
{
	struct pool_options *o = mp->options;
	if (server_set_equal(servers, server_set_of(o->spec->pool))) return;
	spec_set_servers(o->spec, servers);
	pool_label_ring(o->spec->pool, o->spec_ring);
	memcpy(o->spec_sum + DNS_SUM_TEXT_CHARS, o->spec_ring,
	       LABEL_RING_CHARS - DNS_SUM_TEXT_CHARS);
	o->refusal = (struct err_at){ 0 };
}

void options_drop_shrink_confirmation(struct managed_pool *mp)
{
	mp->options->spec->confirm_shrink_to = 0;
}

const struct spec *options_wanted(const struct managed_pool *mp)
{
	return mp->options->spec;
}

const struct err_at *options_refusal(const struct managed_pool *mp)
{
	return &mp->options->refusal;
}

bool options_spec_is_applied(const struct managed_pool *mp)
{
	const struct pool_options *o = mp->options;
	if (!mp->has_state || !o->spec_id) return false;
	/* See read_stand_in(). */
	if (o->spec && o->spec->mode_assumed && o->in_force && o->in_force->mode != o->spec->mode)
		return false;
	bool same_id = mp->state.spec_version == (uint64_t)o->spec_id;
	/* When the options in force are not known, operators write the same text again. */
	if (!mp->state.spec_sum[0] || !o->in_force) return same_id;
	return strcmp(mp->state.spec_sum, o->spec_sum) == 0;
}

bool options_spec_waits(const struct managed_pool *mp)
{
	return mp->options->spec_id && !options_spec_is_applied(mp);
}

bool options_is_undone(struct managed_pool *mp)
{
	const struct pool_options *o = mp->options;
	return mp->has_state && !mp->state.transition && o->spec && options_spec_is_applied(mp) &&
	       (mp->state.undone[0] || strcmp(o->spec_ring, managed_pool_ring_id(mp)) != 0);
}

void options_doubt_has_data(const struct managed_pool *mp, struct pool_state *next, bool all)
{
	const struct spec *spec = mp->options->spec;
	struct pool_state before = *next;
	if (!spec) return;
	next->stale_data[0] = 0;
	for (uint32_t i = 0; i < spec->pool->server_count; i++) {
		const struct server_spec *s = &spec->pool->servers[i];
		if (spec_has_data(spec, s) && (all || pool_state_doubts(&before, s)))
			pool_state_doubt(next, s);
	}
}

/* `twinringctl recover` says that there have been epochs up to c->epoch_floor, and that the specs
 * are right. It counts until the state has a higher epoch. */
static bool is_recovered(const struct managed_pool *mp)
{
	return mp->has_state && !mp->state.transition && mp->state.epoch <= mp->c->epoch_floor;
}

/* --- the options in force ------------------------------------------------------------------ */

static void chain_policy(struct managed_pool *mp, struct chain *chain, const struct spec *s,
			 struct pool_state *next)
{
	char path[STORE_PATH_MAX];
	char *text = yaml_json_take(spec_to_json(s), JSON_COMPACT | JSON_SORT_KEYS);
	ring_body_hash(slice_of(text), next->policy);
	pool_path(path, mp->name, "policies/%s", next->policy);
	chain_create(chain, path, slice_of(text), STORE_PARENTS);
	free(text);
}

static struct spec *parse_policy(struct managed_pool *mp, struct slice text, const char *label)
{
	struct spec *found = NULL;
	struct config_issues issues = { 0 };
	spec_parse(text.p, text.n, mp->name, label, &found, &issues);
	config_issues_fini(&issues);
	return found;
}

/* The policy that the state names; NULL: it is missing or damaged. */
static struct spec *read_named_policy(struct managed_pool *mp, bool *pending_out)
{
	char path[STORE_PATH_MAX], hex[RING_HEX_CHARS + 1];
	pool_path(path, mp->name, "policies/%s", mp->state.policy);
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	*pending_out = n->state == MIRROR_PENDING;
	if (n->state != MIRROR_OK) return NULL;
	ring_body_hash(n->data, hex);
	if (strcmp(hex, mp->state.policy) != 0) return NULL;
	return parse_policy(mp, n->data, path);
}

/* May the spec in the tree take the place of a missing policy? When it is the one that was applied
 * last. Also while keys are moving, as a new spec has to wait then, if it agrees with the
 * transition about what may be lost. */
static bool spec_can_stand_in(const struct managed_pool *mp)
{
	const struct pool_options *o = mp->options;
	if (!o->spec || dns_source_name(&o->spec->dns)) return false;
	if (mp->state.transition && !mp->state.policy[0])
		return mp->state.transition->rules.storage ==
		       (o->spec->mode == MODE_STORAGE && !o->spec->mode_assumed);
	return mp->state.spec_version == (uint64_t)o->spec_id && !mp->state.undone[0];
}

/* The first release wrote no policy, and ran a Redis pool without `mode` as a cache. A transition
 * that it has begun ends that way, though no returning server is emptied. Then the spec is applied
 * again, like an edit that says `mode: storage`. */
static struct spec *read_stand_in(struct managed_pool *mp, const struct mirror_node *node)
{
	struct spec *spec = parse_policy(mp, node->data, "spec");
	if (spec && spec->mode_assumed && !mp->state.policy[0]) spec->mode = MODE_CACHE;
	return spec;
}

bool options_read_in_force(struct managed_pool *mp, const struct mirror_node *spec)
{
	struct pool_options *o = mp->options;
	bool pending = false;
	if (!mp->has_state) return true;
	if (o->in_force && o->in_force_id == (int64_t)mp->state.spec_version &&
	    strcmp(o->in_force_hex, mp->state.policy) == 0)
		return true;
	spec_free(&o->in_force);
	o->unwritten = false;
	if (mp->state.policy[0]) o->in_force = read_named_policy(mp, &pending);
	if (pending) return false;
	if (!o->in_force && spec_can_stand_in(mp)) {
		o->in_force = read_stand_in(mp, spec);
		o->unwritten = o->in_force != NULL;
	}
	const bool took_over = !o->in_force_id && mp->state.epoch > 1;
	if (MUTATED(ASSUMECACHE) && took_over && o->in_force) {
		o->in_force->mode = MODE_CACHE;
		o->in_force->on_rejoin = REJOIN_FLUSH;
	}
	o->in_force_id = (int64_t)mp->state.spec_version;
	snprintf(o->in_force_hex, sizeof(o->in_force_hex), "%s", mp->state.policy);
	return true;
}

const struct spec *options_in_force(const struct managed_pool *mp)
{
	return mp->options->in_force;
}

const struct moving_spec *options_moving(const struct managed_pool *mp)
{
	const struct pool_options *o = mp->options;
	return o->spec ? &o->spec->moving : &o->in_force->moving;
}

bool options_change_only_moving(const struct managed_pool *mp)
{
	const struct pool_options *o = mp->options;
	if (!o->spec || !o->in_force) return false;
	json_t *wanted = spec_to_json(o->spec), *in_force = spec_to_json(o->in_force);
	json_object_del(wanted, "moving");
	json_object_del(in_force, "moving");
	const bool same = json_equal(wanted, in_force);
	json_decref(wanted);
	json_decref(in_force);
	return same;
}

void options_write_in_force(struct managed_pool *mp, const struct mirror_node *state)
{
	const struct pool_options *o = mp->options;
	struct pool_state next;
	if (!mp->has_state) return;
	if (!o->in_force) {
		managed_pool_set_problem(
		    mp, "policy",
		    "the options in force are not known: write the spec again; until then "
		    "no server is ejected, returned or emptied");
		return;
	}
	if (!o->unwritten) return;
	struct chain *chain = managed_pool_chain(mp);
	pool_state_copy(&next, &mp->state);
	chain_policy(mp, chain, o->in_force, &next);
	if (mp->state.spec_version == (uint64_t)o->spec_id)
		snprintf(next.spec_sum, sizeof(next.spec_sum), "%s", o->spec_sum);
	log_notice("pool %s: its options in force are written to the tree: %.12s", mp->name,
		   next.policy);
	managed_pool_commit(mp, chain, &next, state->stat.version);
	pool_state_fini(&next);
}

void options_write_spec(struct managed_pool *mp)
{
	char path[STORE_PATH_MAX];
	const struct state_transition *t = mp->state.transition;
	if (!mp->options->in_force || !mp->body || (t && !managed_pool_read_rings(mp))) return;
	struct spec wanted = *mp->options->in_force;
	wanted.pool = t && !t->back ? &mp->next_body->pools[0] : &mp->body->pools[0];
	wanted.has_data_count = wanted.confirm_shrink_to = 0;
	wanted.confirm_loss = 0;
	json_t *doc = spec_to_json(&wanted), *pool = pool_text_native(wanted.pool);
	json_object_set(doc, "servers", json_object_get(pool, "servers"));
	json_decref(pool);
	char *text = yaml_json_take(doc, JSON_INDENT(2) | JSON_SORT_KEYS);
	struct chain *chain = managed_pool_chain(mp);
	pool_path(path, mp->name, "spec");
	chain_create(chain, path, slice_of(text), STORE_PARENTS);
	managed_pool_decide(mp, agent_event_name(AGENT_EVENT_PUT_BACK), NULL,
			    "the tree had lost the pool: its spec is what agents have in force");
	mp->writing = true;
	chain_run(chain);
	free(text);
}

/* --- servers that several pools use -------------------------------------------------------- */

/* As long as the options in force are not known, a Redis pool may be a store. */
static bool is_store(const struct managed_pool *mp)
{
	if (mp->options->in_force) return mp->options->in_force->mode == MODE_STORAGE;
	return mp->body && mp->body->pools[0].protocol == PROTOCOL_REDIS;
}

static bool same_data(const struct pool_spec *p, const struct server_spec *a,
		      const struct pool_spec *q, const struct server_spec *b)
{
	return servers_share_address(a, b) && p->protocol == q->protocol &&
	       p->redis_db == q->redis_db;
}

static bool ring_uses(const struct topology *t, const struct address_set *addresses,
		      const struct pool_spec *pool, const struct server_spec *s)
{
	const struct pool_spec *p = t && address_set_has(addresses, pool, s) ? &t->pools[0] : NULL;
	for (uint32_t i = 0; p && i < p->server_count; i++)
		if (same_data(p, &p->servers[i], pool, s)) return true;
	return false;
}

/* Another pool that keeps its data on server `s` of `pool`. With `store` false only one that may be
 * a store counts. */
static const struct managed_pool *find_neighbour(const struct managed_pool *mp, bool store,
						 const struct pool_spec *pool,
						 const struct server_spec *s)
{
	for (const struct managed_pool *n = mp->c->pools; n; n = n->next) {
		if (n == mp || !n->has_spec || (!store && !is_store(n))) continue;
		/* While a state is read again after a write, both of its rings may be in use. */
		bool moves = !n->has_state || n->state.transition;
		if (ring_uses(n->body, &n->body_addresses, pool, s) ||
		    (moves && ring_uses(n->next_body, &n->next_addresses, pool, s)))
			return n;
		/* Its next ring cannot be read, and may have any server. */
		if (n->has_state && n->state.transition && !n->next_body) return n;
	}
	return NULL;
}

const char *options_shared_with(const struct managed_pool *mp, const struct server_spec *s)
{
	if (!mp->body) return NULL;
	const struct managed_pool *n = find_neighbour(mp, is_store(mp), &mp->body->pools[0], s);
	return n ? n->name : NULL;
}

static bool rings_overlap(const struct managed_pool *n, const struct address_set *addresses)
{
	return address_sets_overlap(&n->body_addresses, addresses) ||
	       address_sets_overlap(&n->next_addresses, addresses);
}

/* False: find_neighbour() finds none for any server of the ring in force. */
static bool may_have_neighbour(const struct managed_pool *mp)
{
	for (const struct managed_pool *n = mp->c->pools; n; n = n->next) {
		if (n == mp || !n->has_spec || (!is_store(mp) && !is_store(n))) continue;
		if (n->has_state && n->state.transition && !n->next_body) return true;
		if (rings_overlap(n, &mp->body_addresses)) return true;
	}
	return false;
}

bool options_shares_servers(const struct managed_pool *mp)
{
	return mp->options->shares_servers;
}

void options_wake_neighbours(struct managed_pool *mp)
{
	char text[160];
	const bool moves = mp->has_state && mp->state.transition && mp->next_body;
	const int n =
	    snprintf(text, sizeof(text), "%.64s %.64s %d %d", mp->body ? mp->body_hex : "",
		     moves ? mp->next_hex : "", mp->has_spec, is_store(mp));
	const uint64_t hash = XXH3_64bits(text, (size_t)n);
	if (mp->options->told == hash) return;
	mp->options->told = hash;
	for (struct managed_pool *other = mp->c->pools; other; other = other->next)
		if (other != mp && other->is_at_rest && (is_store(mp) || is_store(other)) &&
		    rings_overlap(mp, &other->body_addresses))
			managed_pool_run_in(other, 0);
}

json_t *options_shared_servers(const struct managed_pool *mp)
{
	json_t *out = json_array();
	const bool may_share = mp->has_state && mp->body && may_have_neighbour(mp);
	for (uint32_t i = 0; may_share && json_array_size(out) < WARNINGS_MAX &&
			     i < mp->body->pools[0].server_count;
	     i++) {
		const struct server_spec *s = &mp->body->pools[0].servers[i];
		const char *pool = options_shared_with(mp, s);
		if (!pool) continue;
		json_array_append_new(
		    out,
		    json_sprintf("server %s is used by pool %s, too: while it is, no keys can be "
				 "moved to or from it, and it is never emptied",
				 s->ring_name, pool));
	}
	mp->options->shares_servers = json_array_size(out) > 0;
	return out;
}

bool options_know_neighbours(const struct managed_pool *mp)
{
	for (const struct managed_pool *n = mp->c->pools; n; n = n->next)
		if (n != mp && !n->known) return false;
	return true;
}

/* Which servers `n` uses, and whether its keys are moving, as the tree says now: in this pass it
 * may not have had its turn. False: that is being written or read at this moment. */
static bool read_neighbour(struct managed_pool *n)
{
	char path[STORE_PATH_MAX];
	if (n->writing) return false;
	if (n->options->read_in_pass == n->c->pass_count) return true;
	pool_path(path, n->name, "state");
	const struct mirror_node *state = mirror_data(n->c->mirror, path);
	if (state->state == MIRROR_PENDING) return false;
	managed_pool_read_state(n, state);
	if (!managed_pool_knows_rings(n)) return false;
	n->options->read_in_pass = n->c->pass_count;
	return true;
}

static bool read_neighbours(const struct managed_pool *mp)
{
	for (struct managed_pool *n = mp->c->pools; n; n = n->next)
		if (n != mp && n->has_spec && !read_neighbour(n)) return false;
	return true;
}

/* Must it have its servers for itself, now or by its spec? */
static bool may_need_own_servers(const struct managed_pool *mp)
{
	const struct spec *spec = mp->options->spec;
	return !spec || spec->mode == MODE_STORAGE || is_store(mp) ||
	       pool_is_replicated(spec->pool);
}

/* The state of `n` is being written or read back. True if that cannot concern the spec of `mp`,
 * which wants these addresses: we are applying a spec of `n`, and the two pools are on other
 * servers. */
static bool is_far(const struct managed_pool *mp, const struct address_set *wanted,
		   const struct managed_pool *n)
{
	const struct address_set *own[] = { wanted, &mp->body_addresses };
	if (!n->options->written_as || n->options->written_as != n->write_count ||
	    (n->has_state && n->state.transition))
		return false;
	for (size_t i = 0; i < sizeof(own) / sizeof(*own); i++)
		if (rings_overlap(n, own[i]) || address_sets_overlap(&n->options->written, own[i]))
			return !may_need_own_servers(mp) && !may_need_own_servers(n);
	return true;
}

/* As read_neighbours(), but it does not wait for pools that are far: so many specs are applied in
 * one pass. */
static bool read_near_neighbours(const struct managed_pool *mp)
{
	struct address_set wanted = { 0 };
	bool are_read = true;
	for (struct managed_pool *n = mp->c->pools; are_read && n; n = n->next) {
		if (n == mp || !n->has_spec || read_neighbour(n)) continue;
		if (!wanted.hashes) address_set_fill(&wanted, mp->options->spec->pool);
		are_read = is_far(mp, &wanted, n);
	}
	address_set_fini(&wanted);
	return are_read;
}

/* --- how can the pool get to the ring that its spec wants? --------------------------------- */

/* At once, step by step, or not at all. Nothing that a store has acknowledged may get out of reach
 * unless an operator has confirmed it for this one change. */

/* How many of 100 keys would be looked for at another address: at least 1. */
static unsigned moving_percent(const struct pool_spec *from, const struct pool_spec *to)
{
	struct ring *old = NULL, *new = NULL;
	unsigned moved = SAMPLE_KEYS;
	if (from->protocol == to->protocol && from->redis_db == to->redis_db &&
	    pool_ring_build(from, &old) == ERR_NONE && pool_ring_build(to, &new) == ERR_NONE) {
		uint64_t rng = 1;
		moved = 0;
		for (unsigned i = 0; i < SAMPLE_KEYS; i++) {
			char key[16];
			snprintf(key, sizeof(key), "key%u", i);
			uint32_t a = ring_lookup(old, slice_of(key), &rng);
			uint32_t b = ring_lookup(new, slice_of(key), &rng);
			moved += a == RING_NONE || b == RING_NONE ||
				 !same_data(from, &from->servers[a], to, &to->servers[b]);
		}
	}
	ring_free(&old);
	ring_free(&new);
	unsigned percent = (moved + SAMPLE_KEYS / 200) * 100 / SAMPLE_KEYS;
	return percent > 0 ? percent : 1;
}

static enum change_way refuse_loss(const struct managed_pool *mp, const struct pool_spec *current,
				   struct err_at *at)
{
	const struct spec *spec = mp->options->spec;
	char stale[60] = "";
	if (spec->confirm_loss)
		snprintf(stale, sizeof(stale), ", not %llu",
			 (unsigned long long)spec->confirm_loss);
	snprintf(at->where, sizeof(at->where), "%.150s", spec->label);
	snprintf(
	    at->why, sizeof(at->why),
	    "this ring cannot be reached step by step: about %u %% of the keys would be out of "
	    "reach at once; if that is meant, add confirm_loss: %llu%s",
	    moving_percent(current, spec->pool), (unsigned long long)mp->state.epoch, stale);
	return CHANGE_REFUSED;
}

static enum change_way refuse_shared(const struct managed_pool *mp, const struct server_spec *s,
				     const struct managed_pool *other, bool moving,
				     struct err_at *at)
{
	snprintf(at->where, sizeof(at->where), "%.150s", mp->options->spec->label);
	snprintf(at->why, sizeof(at->why),
		 moving
		     ? "server %.60s is used by pool %.60s, whose keys are moving: this waits "
		       "until that is over"
		     : "server %.60s is used by pool %.60s, too: no keys can move while two pools "
		       "share a server; remove one of the pools",
		 s->ring_name, other->name);
	return CHANGE_REFUSED;
}

/* A server of `pool` that another pool uses, too; NULL: none. `moving`: only where that pool's keys
 * are moving. */
static const struct server_spec *find_shared(const struct managed_pool *mp, bool store,
					     const struct pool_spec *pool, bool moving,
					     const struct managed_pool **other_out)
{
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct managed_pool *n = find_neighbour(mp, store, pool, &pool->servers[i]);
		if (!n || (moving && n->has_state && !n->state.transition)) continue;
		*other_out = n;
		return &pool->servers[i];
	}
	return NULL;
}

static const struct server_spec *find_shared_in_transition(const struct managed_pool *mp,
							   const struct managed_pool **other_out)
{
	const struct server_spec *s =
	    find_shared(mp, is_store(mp), &mp->next_body->pools[0], false, other_out);
	return s ? s : find_shared(mp, is_store(mp), &mp->body->pools[0], false, other_out);
}

bool options_may_move(struct managed_pool *mp)
{
	const struct managed_pool *other;
	char why[256];
	if (!find_shared_in_transition(mp, &other)) return true;
	/* Perhaps only because the other pool's next ring is not read yet: that is no alarm. */
	if (!other->next_body && !read_neighbours(mp)) return false;
	const struct server_spec *s = find_shared_in_transition(mp, &other);
	if (!s) return true;
	snprintf(why, sizeof(why),
		 "server %.60s is used by pool %.60s, too: no keys can move until one of the pools "
		 "is removed",
		 s->ring_name, other->name);
	managed_pool_set_problem(mp, "transition", why);
	return false;
}

/* Is `current` the ring that the spec wants? */
static bool is_wanted_ring(struct managed_pool *mp, const struct pool_spec *current)
{
	char ring_id[LABEL_RING_CHARS + 1];
	pool_label_ring(current, ring_id);
	return strcmp(ring_id, mp->options->spec_ring) == 0;
}

/* CHANGE_REFUSED: *at says why. */
static enum change_way plan_change(struct managed_pool *mp, const struct pool_spec *current,
				   struct err_at *at)
{
	const struct pool_options *o = mp->options;
	const struct pool_spec *wanted = o->spec->pool;
	const struct managed_pool *other;
	bool store = o->spec->mode == MODE_STORAGE || (current && is_store(mp));
	/* Another pool's mover takes all that it finds on a server for keys of its own pool. */
	const struct server_spec *s = find_shared(mp, store, wanted, true, &other);
	if (s && (!current || o->retry || !is_wanted_ring(mp, current)))
		return refuse_shared(mp, s, other, true, at);
	if (!current) return CHANGE_AT_ONCE;
	struct spec by_steps = *o->spec;
	bool confirmed = o->spec->confirm_loss == mp->state.epoch;
	if (store && !confirmed) by_steps.transition = TRANSITION_TWO_RING;
	enum change_way change = transition_plan_change(current, &by_steps);
	if (change == CHANGE_BY_STEPS) {
		s = find_shared(mp, store, wanted, false, &other);
		if (!s) s = find_shared(mp, store, current, false, &other);
		return s ? refuse_shared(mp, s, other, false, at) : change;
	}
	bool same = current->protocol == wanted->protocol && is_wanted_ring(mp, current);
	return same || !store || confirmed || MUTATED(ATONCE) ? change
							      : refuse_loss(mp, current, at);
}

/* --- applying a spec ----------------------------------------------------------------------- */

/* The next state counts the whole spec as applied. */
static void state_set_spec(const struct managed_pool *mp, struct pool_state *next)
{
	options_doubt_has_data(mp, next, false);
	next->spec_version = (uint64_t)mp->options->spec_id;
	snprintf(next->spec_sum, sizeof(next->spec_sum), "%s", mp->options->spec_sum);
}

/* An operator wants the ring of this spec after all: it is as if it had been written just now. */
static void state_forget_spec(struct pool_state *next)
{
	next->spec_version = 0;
	next->spec_sum[0] = next->undone[0] = 0;
}

/* With the same ejections, as far as their servers are still there. */
static void make_next_state(struct managed_pool *mp, const struct pool_spec *pool, const char *hex,
			    struct pool_state *next)
{
	char ring_id[LABEL_RING_CHARS + 1];
	*next = (struct pool_state){ 0 };
	if (mp->has_state) pool_state_copy(next, &mp->state);
	for (uint32_t i = 0; mp->has_state && i < mp->state.ejected_count; i++) {
		const char *server = mp->state.ejected[i].server;
		if (!pool_spec_server(pool, server)) pool_state_restore(next, server);
	}
	bool gone_back = next->epoch < mp->epoch_floor || is_recovered(mp);
	if (next->epoch < mp->epoch_floor) next->epoch = mp->epoch_floor;
	if (strcmp(next->ring, hex) != 0 || !mp->has_state || gone_back) next->epoch++;
	pool_state_set_lineage(next, mp->c->lineage);
	snprintf(next->ring, sizeof(next->ring), "%s", hex);
	if (next->epoch != mp->state.epoch || !mp->has_state) next->step = 0;
	pool_label_ring(pool, ring_id);
	if (strcmp(ring_id, managed_pool_ring_id(mp)) != 0) next->ring_epoch = next->epoch;
	next->replicas = pool_replication_setting(pool) != NULL;
	next->lease_ms = mp->options->spec->lease_ms;
	pool_state_end_transition(next);
}

/* For nannies, which read no specs. pools/P/health must have been read. */
static void chain_health(struct managed_pool *mp, struct chain *chain)
{
	char path[STORE_PATH_MAX];
	json_t *doc = spec_to_json(mp->options->spec);
	char *text = json_dumps(json_object_get(doc, "health"), JSON_COMPACT | JSON_SORT_KEYS);
	if (!text) abort();
	pool_path(path, mp->name, "health");
	const struct mirror_node *health = mirror_data(mp->c->mirror, path);
	chain_put(chain, path, slice_of(text),
		  health->state == MIRROR_OK ? health->stat.version : -1);
	free(text);
	json_decref(doc);
}

/* Write a ring body, the options, what nannies have to know, and the state. `options`: those in
 * force from then on; NULL: the same as before. */
static void write_next(struct managed_pool *mp, const struct pool_spec *ring,
		       const struct scratch *body, const char *hex, const struct spec *options,
		       struct pool_state *next, const struct mirror_node *state)
{
	char path[STORE_PATH_MAX];
	struct chain *chain = managed_pool_chain(mp);
	pool_path(path, mp->name, "rings/%s", hex);
	failpoint("body before");
	chain_create(chain, path, scratch_slice(body), STORE_PARENTS);
	if (options) chain_policy(mp, chain, options, next);
	chain_health(mp, chain);
	managed_pool_commit(mp, chain, next, state->state == MIRROR_OK ? state->stat.version : -1);
	address_set_fill(&mp->options->written, ring);
	mp->options->written_as = mp->write_count;
}

/* What changes when `pool` comes into force; NULL for a new pool. `keeps_options`: the other
 * options of the spec come later. */
static char *news_of(const struct managed_pool *mp, const struct pool_spec *pool,
		     bool keeps_options)
{
	const struct pool_options *o = mp->options;
	if (!mp->has_state || !mp->body) return NULL;
	if (!o->in_force || keeps_options) return spec_news(&mp->body->pools[0], pool, NULL, NULL);
	struct spec was = *o->in_force;
	was.dns = o->knows_dns ? o->dns : o->spec->dns;
	return spec_news(&mp->body->pools[0], pool, &was, o->spec);
}

static void refuse_ring(struct managed_pool *mp)
{
	struct err_at at = { .where = "servers", .why = "no ring can be built of them" };
	refuse(mp, &at);
}

/* The new options may not fit the old servers, as `write_copies_min: 2` does not fit a server that
 * has no replicas and is about to leave. False: the spec is refused. */
static bool body_reads_back(struct managed_pool *mp, const struct scratch *body, const char *hex)
{
	struct topology *t = NULL;
	struct err_at fault = { 0 }, at = { .where = "spec" };
	const bool good =
	    ring_body_parse(scratch_slice(body), hex, mp->name, &t, &fault) == ERR_NONE;
	topology_free(&t);
	if (good) return true;
	snprintf(at.why, sizeof(at.why), "change the servers first, and the options later: %.180s",
		 fault.why);
	refuse(mp, &at);
	return false;
}

/* How much of a spec takes effect at once. */
enum spec_part {
	PART_ALL,
	PART_FIRST,   /* all but the ring, which follows: the spec counts as new until then */
	PART_OPTIONS, /* all but the ring, which an operator has aborted before             */
};

/* Does the spec want the ring that was aborted, but for edits of replicas? A server's first and
 * last replica give a ring another identity. */
static bool undoes_other_copies(const struct managed_pool *mp)
{
	char ring_id[LABEL_RING_CHARS + 1];
	const struct pool_spec before =
	    copy_edits_leave_out(&mp->body->pools[0], mp->options->spec);
	pool_label_ring(&before, ring_id);
	free(before.servers);
	return strcmp(mp->state.undone, ring_id) == 0;
}

static void apply_at_once(struct managed_pool *mp, const struct pool_spec *pool,
			  enum spec_part part, const struct mirror_node *state)
{
	static const char *const suffixes[] = {
		[PART_ALL] = "",
		[PART_FIRST] = "; the ring follows",
		[PART_OPTIONS] = "; not its ring, which was aborted before; ",
	};
	struct scratch body = { 0 };
	struct pool_state next;
	char hex[RING_HEX_CHARS + 1], why[500];
	if (ring_body_print(pool, &body, hex) != ERR_NONE) {
		refuse_ring(mp);
		scratch_fini(&body);
		return;
	}
	if (part != PART_ALL && pool_replication_setting(pool) != NULL &&
	    !body_reads_back(mp, &body, hex)) {
		scratch_fini(&body);
		return;
	}
	make_next_state(mp, pool, hex, &next);
	if (part != PART_FIRST) state_set_spec(mp, &next);
	else if (mp->options->retry) state_forget_spec(&next);
	if (part == PART_ALL) next.undone[0] = 0;
	if (part == PART_OPTIONS && undoes_other_copies(mp))
		snprintf(next.undone, sizeof(next.undone), "%s", mp->options->spec_ring);
	snprintf(why, sizeof(why), "%u servers, ring %.12s, epoch %llu%s%.350s", pool->server_count,
		 hex, (unsigned long long)next.epoch, suffixes[part],
		 part == PART_OPTIONS ? ADVISE(BEGIN_AGAIN, .pool = mp->name) : "");
	if (part == PART_FIRST) mp->failpoint_after = "options written";
	bool keep = part == PART_FIRST && mp->has_state;
	managed_pool_decide_change(mp, "applied", why, news_of(mp, pool, keep));
	write_next(mp, pool, &body, hex, keep ? NULL : mp->options->spec, &next, state);
	pool_state_fini(&next);
	scratch_fini(&body);
}

/* The wanted options, on the servers, the ring and the databases that are in force: borrows from
 * both. */
static struct pool_spec keep_ring(const struct pool_spec *ring, const struct pool_spec *wanted)
{
	struct pool_spec p = *wanted;
	p.servers = ring->servers;
	p.server_count = ring->server_count;
	p.distribution = ring->distribution;
	p.hash = ring->hash;
	p.cut = ring->cut;
	p.protocol = ring->protocol;
	p.redis_db = ring->redis_db;
	p.auto_eject_hosts = ring->auto_eject_hosts;
	return p;
}

/* Append the servers of `pool` that `other` lacks: "+ s4, s5; ". */
static void put_difference(const struct pool_spec *pool, const struct pool_spec *other,
			   const char *sign, struct scratch *out)
{
	const char *before = sign;
	for (uint32_t i = 0; i < pool->server_count; i++) {
		if (pool_spec_server(other, pool->servers[i].ring_name)) continue;
		scratch_printf(out, "%s%.40s", before, pool->servers[i].ring_name);
		before = ", ";
	}
	if (before != sign) scratch_printf(out, "; ");
}

/* A server of a store may get a new box that has its data already, as a promoted replica has. If
 * the same spec also gives keys to other servers, the new boxes have to come first, in a transition
 * of their own: a transition reads neither the old box nor the new one, so it could not move those
 * keys.
 *
 * True: *out is the ring in force with the new boxes. The caller frees out->servers; the rest is
 * borrowed. `doubted`: count also boxes whose data may have become old since the operator's word.
 */
static bool ring_with_copies(const struct managed_pool *mp, const struct pool_spec *current,
			     bool doubted, struct pool_spec *out)
{
	const struct spec *spec = mp->options->spec;
	bool any = false;
	if (spec->mode != MODE_STORAGE || !transition_gives_keys_away(current, spec->pool))
		return false;
	*out = keep_ring(current, spec->pool);
	out->servers = xcalloc(current->server_count + 1, sizeof(*out->servers));
	for (uint32_t i = 0; i < current->server_count; i++) {
		struct server_spec *s = &out->servers[i];
		*s = current->servers[i];
		const struct server_spec *wanted = pool_spec_server(spec->pool, s->ring_name);
		if (!wanted || server_spec_same(s, wanted) || !spec_has_data(spec, wanted) ||
		    (!doubted && pool_state_doubts(&mp->state, wanted)))
			continue;
		s->name = wanted->name; /* a name that came from the old address */
		s->endpoint = wanted->endpoint;
		s->rack = wanted->rack;
		s->replicas = wanted->replicas;
		any = true;
	}
	if (!any) free(out->servers);
	return any;
}

/* Has an operator aborted the way to the ring of the spec? */
static bool is_aborted(struct managed_pool *mp, const struct pool_spec *current)
{
	const char *undone = mp->state.undone, *wanted = mp->options->spec_ring;
	struct pool_spec copies;
	char first[LABEL_RING_CHARS + 1] = "";
	if (!undone[0] || mp->options->retry || is_wanted_ring(mp, current)) return false;
	if (strcmp(undone, wanted) == 0 || undoes_other_copies(mp)) return true;
	if (ring_with_copies(mp, current, true, &copies)) {
		pool_label_ring(&copies, first);
		free(copies.servers);
	}
	return strcmp(undone, first) == 0;
}

/* First all other options that the spec changes, on the ring in force; in a later pass the ring,
 * step by step. */
static void apply_by_steps(struct managed_pool *mp, const struct pool_spec *current,
			   const struct mirror_node *state)
{
	const struct spec *spec = mp->options->spec;
	struct pool_spec copies;
	const bool copies_first = ring_with_copies(mp, current, false, &copies);
	const struct pool_spec *to = copies_first ? &copies : spec->pool;
	struct scratch body = { 0 };
	struct pool_state next;
	char hex[RING_HEX_CHARS + 1], why[160];
	struct pool_spec first = keep_ring(current, spec->pool);
	if (ring_body_print(&first, &body, hex) != ERR_NONE) {
		refuse_ring(mp);
	} else if (strcmp(hex, mp->state.ring) != 0) {
		apply_at_once(mp, &first, PART_FIRST, state);
	} else if (ring_body_print(to, &body, hex) != ERR_NONE) {
		refuse_ring(mp);
	} else {
		make_next_state(mp, current, mp->state.ring, &next);
		if (next.epoch == mp->state.epoch) next.epoch++;
		next.step = 0;
		next.undone[0] = 0;
		/* Until the rest has followed, the spec counts as new. */
		if (!copies_first) state_set_spec(mp, &next);
		else if (mp->options->retry) state_forget_spec(&next);
		transition_begin(spec, current, hex, &next);
		next.replicas |= pool_replication_setting(to) != NULL;
		struct scratch change = { 0 };
		put_difference(to, current, "+ ", &change);
		put_difference(current, to, "- ", &change);
		if (copies_first) scratch_printf(&change, "new boxes first; ");
		snprintf(why, sizeof(why), "%.*sring %.12s to %.12s, epoch %llu",
			 change.n < 80 ? (int)change.n : 80, change.n ? change.p : "",
			 mp->state.ring, hex, (unsigned long long)next.epoch);
		scratch_fini(&change);
		managed_pool_decide_change(mp, "transition begun", why, news_of(mp, to, false));
		failpoint("start before");
		mp->failpoint_after = "start after";
		write_next(mp, to, &body, hex, spec, &next, state);
		pool_state_fini(&next);
	}
	if (copies_first) free(copies.servers);
	scratch_fini(&body);
}

/* pools/P/wish: {"epoch": E, "wish": "retry"}: the ring that was aborted is wanted again. */
static bool read_retry(struct managed_pool *mp, bool *pending_out)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "wish");
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	*pending_out = n->state == MIRROR_PENDING;
	if (n->state != MIRROR_OK) return false;
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
	const char *wish = json_string_value(json_object_get(doc, "wish"));
	uint64_t epoch = (uint64_t)json_integer_value(json_object_get(doc, "epoch"));
	bool retry = wish && strcmp(wish, "retry") == 0 && epoch == mp->state.epoch;
	json_decref(doc);
	if (!retry || !options_is_undone(mp)) return false;
	mp->wish_version = n->stat.version;
	mp->delete_wish_after = true;
	return true;
}

/* The options in force are read from the policy: one that cannot be read would be written again and
 * again. */
static bool policy_reads_back(struct managed_pool *mp)
{
	char *text = yaml_json_take(spec_to_json(mp->options->spec), JSON_COMPACT);
	struct spec *copy = parse_policy(mp, slice_of(text), "policy");
	const bool good = copy != NULL;
	spec_free(&copy);
	free(text);
	return good;
}

/* What can only be judged next to what is there. `current`: NULL when the ring does not change. */
static bool check_spec(struct managed_pool *mp, const struct pool_spec *current)
{
	const struct spec *spec = mp->options->spec;
	struct err_at at = { 0 };
	const struct pool_spec *others[OTHER_POOLS_MAX];
	uint32_t count = 0;
	if (!policy_reads_back(mp)) {
		refuse(mp, &(struct err_at){ .where = "spec",
					     .why = "with all its values spelled out it cannot be "
						    "read back: is it too large?" });
		return false;
	}
	if (spec_check_mode(spec, mp->options->in_force, &at) != ERR_NONE ||
	    (current && spec_check_shrink(spec, current, &at) != ERR_NONE)) {
		refuse(mp, &at);
		return false;
	}
	for (const struct managed_pool *n = mp->c->pools; n && count < OTHER_POOLS_MAX; n = n->next)
		if (n->has_spec && n->options->spec) others[count++] = n->options->spec->pool;
	if (spec_check_failover(spec, others, count, &at) == ERR_NONE) return true;
	refuse(mp, &at);
	return false;
}

/* A store that was removed and made again: its servers have their keys where its last ring had put
 * them. pools/P/before names that ring, and counts until the pool has a state. NULL: there is none.
 */
static struct topology *read_ring_before(const struct managed_pool *mp)
{
	char path[STORE_PATH_MAX];
	struct topology *ring = NULL;
	pool_path(path, mp->name, "before");
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	if (mp->has_state || n->state != MIRROR_OK || mp->options->spec->mode != MODE_STORAGE)
		return NULL;
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
	uint64_t epoch = (uint64_t)json_integer_value(json_object_get(doc, "epoch"));
	if (epoch >= mp->epoch_floor) ring = ring_body_removed(doc, mp->name);
	json_decref(doc);
	return ring;
}

/* May the spec's databases and hash tag come into force? False: it is refused, or the routes are
 * not read yet. `current`: the pool in force, or as it was before it was removed. */
static bool keys_stay_in_reach(struct managed_pool *mp, const struct pool_spec *current,
			       const struct pool_spec *wanted)
{
	struct pool_options *o = mp->options;
	struct scratch loss = { 0 };
	struct err_at at = { 0 };
	const unsigned long long epoch = mp->has_state ? mp->state.epoch : mp->epoch_floor;
	/* The other options of a spec take an epoch of their own before its ring does. */
	if (o->spec->confirm_loss && o->spec->confirm_loss == epoch) o->confirmed_id = o->spec_id;
	if (o->confirmed_id == o->spec_id) return true;
	/* Routes and databases lead to any pool, whichever servers it has. */
	if (reach_depends_on(current, wanted) && !read_neighbours(mp)) return false;
	const struct spec_guard_question q = { mp, current, wanted,
					       o->spec->mode == MODE_STORAGE || is_store(mp),
					       is_store };
	const enum spec_guard_answer answer = spec_guard_ask(&q, &loss);
	if (answer == GUARD_LOSES_KEYS) {
		snprintf(at.where, sizeof(at.where), "%.150s", o->spec->label);
		snprintf(
		    at.why, sizeof(at.why),
		    "%.*s would be out of reach at once; if that is meant, add confirm_loss: %llu",
		    loss.n < 150 ? (int)loss.n : 150, loss.p, epoch);
		refuse(mp, &at);
	}
	scratch_fini(&loss);
	return answer == GUARD_HARMLESS;
}

/* The first state of a pool. The spec may have been edited since the pool was made: then that is a
 * change like any other, from the ring in which the keys are. */
static void apply_first(struct managed_pool *mp, const struct mirror_node *state)
{
	const struct pool_options *o = mp->options;
	char ring_id[LABEL_RING_CHARS + 1] = "";
	struct topology *before = read_ring_before(mp);
	if (before) pool_label_ring(&before->pools[0], ring_id);
	if (before && !keys_stay_in_reach(mp, &before->pools[0], o->spec->pool)) {
		topology_free(&before);
		return;
	}
	/* The identity of a ring leaves out the addresses of servers with replicas. */
	const bool has_other_hosts = before && pool_is_replicated(&before->pools[0]) &&
				     transition_moves_keys(&before->pools[0], o->spec->pool);
	if (has_other_hosts || (before && strcmp(ring_id, o->spec_ring) != 0)) {
		struct pool_spec first = keep_ring(&before->pools[0], o->spec->pool);
		apply_at_once(mp, &first, PART_FIRST, state);
	} else {
		apply_at_once(mp, o->spec->pool, PART_ALL, state);
	}
	topology_free(&before);
}

static void apply_checked(struct managed_pool *mp, const struct pool_spec *current,
			  const struct mirror_node *state)
{
	const struct pool_options *o = mp->options;
	struct err_at at = { 0 };
	bool held = false;
	if (is_aborted(mp, current)) {
		struct pool_spec options = keep_ring(current, o->spec->pool);
		if (keys_stay_in_reach(mp, current, &options))
			apply_at_once(mp, &options, PART_OPTIONS, state);
		return;
	}
	if (current && !keys_stay_in_reach(mp, current, o->spec->pool)) return;
	for (uint32_t i = 0; i < mp->state.ejected_count; i++) held |= mp->state.ejected[i].held;
	switch (plan_change(mp, current, &at)) {
	case CHANGE_AT_ONCE:
		if (mp->has_state) apply_at_once(mp, o->spec->pool, PART_ALL, state);
		else apply_first(mp, state);
		break;
	case CHANGE_BY_STEPS:
		if (!held) apply_by_steps(mp, current, state);
		break;
	case CHANGE_REFUSED: refuse(mp, &at); break;
	}
}

/* False: the spec is refused, or something is not read yet. */
static bool check_replicas(struct managed_pool *mp, const struct pool_spec *current)
{
	const struct spec *spec = mp->options->spec;
	struct err_at at = { 0 };
	const enum old_programs old = old_programs_find(mp->c->mirror, spec->pool, &at);
	if (old == OLD_PROGRAMS_FOUND) refuse(mp, &at);
	if (old != OLD_PROGRAMS_NONE) return false;
	const enum copy_edits_verdict edits =
	    current ? copy_edits_check(mp, current, spec, &at) : COPY_EDITS_GOOD;
	if (edits == COPY_EDITS_REFUSED) refuse(mp, &at);
	return edits == COPY_EDITS_GOOD;
}

/* False: the spec is refused, or its new copies have not all been asked yet. */
static bool admit_replicas(struct managed_pool *mp, const struct spec *wanted)
{
	const struct pool_options *o = mp->options;
	const struct pool_spec *pool = wanted->pool;
	struct err_at at = { .where = "servers" };
	for (uint32_t i = 0; pool_is_coordinated(pool) && i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		const struct managed_pool *other =
		    s->replicas.count > 0 ? find_neighbour(mp, true, pool, s) : NULL;
		if (!other) continue;
		snprintf(at.why, sizeof(at.why),
			 "server %.60s is used by pool %.60s, too: it cannot have replicas",
			 s->ring_name, other->name);
		refuse(mp, &at);
		return false;
	}
	const enum replicas_verdict verdict = replicas_admit(mp, o->in_force, wanted, &at);
	if (verdict == REPLICAS_REFUSED) refuse(mp, &at);
	return verdict == REPLICAS_READY;
}

/* Edits of replicas move no key, so the rest of the spec is judged as if they were in force. They
 * are written with the other options, before any transition begins. */
static void apply_with_copies(struct managed_pool *mp, const struct pool_spec *current,
			      const struct mirror_node *state)
{
	if (!current) {
		apply_checked(mp, NULL, state);
		return;
	}
	const struct pool_spec edited = copy_edits_apply(current, mp->options->spec);
	apply_checked(mp, &edited, state);
	free(edited.servers);
}

/* While a spec is refused the old servers go on serving, and their copies fall behind. */
static void doubt_refused(struct managed_pool *mp, const struct mirror_node *state)
{
	struct pool_state next;
	if (!mp->has_state || mp->writing || mp->options->spec->has_data_count == 0) return;
	pool_state_copy(&next, &mp->state);
	options_doubt_has_data(mp, &next, true);
	if (strcmp(next.stale_data, mp->state.stale_data) != 0)
		managed_pool_commit(mp, managed_pool_chain(mp), &next, state->stat.version);
	pool_state_fini(&next);
}

bool options_apply_spec(struct managed_pool *mp, const struct mirror_node *state)
{
	struct pool_options *o = mp->options;
	char path[STORE_PATH_MAX];
	bool pending;
	if (!o->spec || o->spec->pool->server_count == 0) return true; /* DNS has named none */
	const struct pool_spec *current = managed_pool_ring(mp, &pending);
	if (pending) return false;
	o->written_as = 0;		       /* it has been read back */
	if (mp->state.transition) return true; /* the spec waits until that is over */
	o->retry = read_retry(mp, &pending) || is_recovered(mp);
	if (pending) return false;
	if (options_spec_is_applied(mp) && !o->retry) return true;
	pool_path(path, mp->name, "health");
	if (mirror_data(mp->c->mirror, path)->state == MIRROR_PENDING ||
	    !options_know_neighbours(mp) || !read_near_neighbours(mp))
		return false;
	bool undone = !o->retry && strcmp(mp->state.undone, o->spec_ring) == 0;
	o->refused_now = false;
	if (check_spec(mp, undone ? NULL : current) && check_replicas(mp, current) &&
	    admit_replicas(mp, o->spec))
		apply_with_copies(mp, current, state);
	if (!mp->writing) mp->delete_wish_after = false;
	if (o->refused_now) doubt_refused(mp, state);
	else o->refusal = (struct err_at){ 0 };
	return true;
}

bool options_admit_edits(struct managed_pool *mp, const struct moving_edits *e)
{
	struct pool_options *o = mp->options;
	struct err_at at = { 0 };
	if (!options_know_neighbours(mp) || !read_neighbours(mp)) return false;
	const enum old_programs old = old_programs_find(mp->c->mirror, &e->edited, &at);
	if (old == OLD_PROGRAMS_NOT_READ_YET) return false;
	const enum copy_edits_verdict verdict =
	    old == OLD_PROGRAMS_FOUND ? COPY_EDITS_REFUSED : moving_edits_check(mp, e, &at);
	o->refused_now = false;
	if (verdict == COPY_EDITS_REFUSED) refuse(mp, &at);
	const bool is_admitted = verdict == COPY_EDITS_GOOD && admit_replicas(mp, &e->spec);
	if (!o->refused_now) o->refusal = (struct err_at){ 0 };
	return is_admitted;
}

void options_skip_spec(struct managed_pool *mp, struct pool_state *next)
{
	const struct pool_options *o = mp->options;
	if (next->epoch <= mp->c->epoch_floor || strcmp(next->spec_sum, o->spec_sum) == 0 ||
	    (uint64_t)o->spec_id > next->spec_version)
		return;
	next->spec_version = (uint64_t)o->spec_id;
	snprintf(next->spec_sum, sizeof(next->spec_sum), "%s", o->spec_sum);
	snprintf(next->undone, sizeof(next->undone), "%s", o->spec_ring);
}

/* --- life ---------------------------------------------------------------------------------- */

struct pool_options *options_new(void)
{
	struct pool_options *o = xcalloc(1, sizeof(*o));
	return o;
}

void options_forget(struct managed_pool *mp)
{
	struct pool_options *o = mp->options;
	spec_free(&o->spec);
	o->spec_id = o->confirmed_id = 0;
	spec_free(&o->in_force);
	o->in_force_id = 0;
	dns_source_fini(&o->dns);
	o->dns = (struct dns_source){ 0 };
	o->knows_dns = false;
	o->written_as = 0;
	address_set_fini(&o->written);
}
