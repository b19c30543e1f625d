#include "agent/coordinate/spec/options.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/config/agent_config.h"
#include "agent/config/agent_events.h"
#include "agent/coordinate/spec/spec_summary.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/model/document/yaml.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/ring_body.h"

struct pool_options {
	/* The spec in the tree. */
	int64_t spec_id;		      /* its modification id; 0: none was read   */
	struct spec *spec;		      /* NULL: it cannot be parsed               */
	char spec_ring[LABEL_RING_CHARS + 1]; /* pool_label_ring() of the ring that it wants */
	char spec_sum[LABEL_RING_CHARS + 1];  /* of its text                                 */
	enum omitted_mode omitted;	      /* with which it was parsed */
	struct err_at refusal;
	int64_t refusal_id; /* the spec whose refusal is in the log of decisions */
	bool refused_now;   /* in this pass */
	/* The options in force. */
	struct spec *in_force;
	int64_t in_force_id;   /* state.spec_version ...                   */
	char in_force_hex[65]; /* ... and state.policy when they were read */
	bool is_pending;       /* their policy has not been read yet */
	bool unwritten;	       /* they are known, but not in the tree yet  */
	struct dns_source dns; /* of the spec in force, for the log: a policy lacks it */
	bool knows_dns;
};

/* --- the spec in the tree ------------------------------------------------------------------ */

void options_refuse(struct managed_pool *mp, const struct err_at *where)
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

void options_begin_judging(struct managed_pool *mp)
{
	mp->options->refused_now = false;
}

bool options_end_judging(struct managed_pool *mp)
{
	struct pool_options *o = mp->options;
	if (!o->refused_now) o->refusal = (struct err_at){ 0 };
	return o->refused_now;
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
	/* Nothing is applied while the policy is pending, so nothing is refused for its mode. */
	const enum omitted_mode omitted =
	    o->is_pending ? OMITTED_FOLLOWS_OPTIONS : spec_omitted_mode(o->in_force);
	const bool may_change_mode = o->spec_id && (!o->spec || o->spec->mode_assumed) &&
				     !o->is_pending && omitted != o->omitted;
	if (o->spec_id == node->stat.mzxid && !may_change_mode) return;
	char label[300];
	struct config_issues issues = { 0 };
	snprintf(label, sizeof(label), "pools/%.200s/spec", mp->name);
	spec_free(&o->spec);
	o->spec_id = node->stat.mzxid;
	pool_state_spec_sum(node->data, o->spec_sum);
	o->omitted = omitted;
	enum err e = spec_parse_as(node->data, omitted, mp->name, label, &o->spec, &issues);
	for (uint32_t i = 0; e != ERR_NONE && i < issues.count; i++) {
		if (issues.items[i].warning) continue;
		options_refuse(mp, &issues.items[i].at);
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

struct spec *options_wanted_to_edit(struct managed_pool *mp)
{
	return mp->options->spec;
}

void options_drop_shrink_confirmation(struct managed_pool *mp)
{
	mp->options->spec->confirm_shrink_to = 0;
}

const struct spec *options_wanted(const struct managed_pool *mp)
{
	return mp->options->spec;
}

int64_t options_wanted_id(const struct managed_pool *mp)
{
	return mp->options->spec_id;
}

const char *options_wanted_ring(const struct managed_pool *mp)
{
	return mp->options->spec_ring;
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

void options_mark_applied(const struct managed_pool *mp, struct pool_state *next)
{
	options_doubt_has_data(mp, next, false);
	next->spec_version = (uint64_t)mp->options->spec_id;
	snprintf(next->spec_sum, sizeof(next->spec_sum), "%s", mp->options->spec_sum);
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

bool options_is_recovered(const struct managed_pool *mp)
{
	return mp->has_state && !mp->state.transition && mp->state.epoch <= mp->c->epoch_floor;
}

/* --- the options in force ------------------------------------------------------------------ */

void options_chain_policy(struct managed_pool *mp, struct chain *chain, const struct spec *s,
			  struct pool_state *next)
{
	char path[STORE_PATH_MAX];
	json_t *doc = spec_to_policy(s);
	char *text = yaml_json_take(doc, JSON_COMPACT | JSON_SORT_KEYS);
	ring_body_hash(slice_of(text), next->policy);
	pool_path(path, mp->name, "policies/%s", next->policy);
	chain_create(chain, path, slice_of(text), STORE_PARENTS);
	free(text);
}

static struct spec *parse_policy(struct managed_pool *mp, struct slice text, const char *label)
{
	struct spec *found = NULL;
	struct config_issues issues = { 0 };
	spec_parse_as(text, OMITTED_FOLLOWS_OPTIONS, mp->name, label, &found, &issues);
	config_issues_fini(&issues);
	return found;
}

bool options_policy_reads_back(struct managed_pool *mp)
{
	char *text = yaml_json_take(spec_to_policy(mp->options->spec), JSON_COMPACT);
	struct spec *copy = parse_policy(mp, slice_of(text), "policy");
	const bool good = copy != NULL;
	spec_free(&copy);
	free(text);
	return good;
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
static bool spec_can_stand_in(const struct managed_pool *mp, const struct spec *spec, int64_t id)
{
	if (!spec || dns_source_name(&spec->dns)) return false;
	if (mp->state.transition && !mp->state.policy[0])
		return mp->state.transition->rules.storage ==
		       (spec->mode == MODE_STORAGE && !spec->mode_assumed);
	return mp->state.spec_version == (uint64_t)id && !mp->state.undone[0];
}

/* The first release wrote no policy, and ran a Redis pool without `mode` as a cache. A transition
 * that it has begun ends that way, though no returning server is emptied. Then the spec is applied
 * again, like an edit that says `mode: storage`. */
static struct spec *read_stand_in(struct managed_pool *mp, const struct mirror_node *node)
{
	struct spec *spec = parse_policy(mp, node->data, "spec");
	if (!spec_can_stand_in(mp, spec, node->stat.mzxid)) spec_free(&spec);
	if (spec && spec->mode_assumed && !mp->state.policy[0]) spec->mode = MODE_CACHE;
	if (spec && mp->body) spec_keep_values(spec, mp->body->pools, NULL);
	return spec;
}

bool options_read_in_force(struct managed_pool *mp, const struct mirror_node *spec)
{
	struct pool_options *o = mp->options;
	o->is_pending = false;
	if (!mp->has_state) return true;
	if (o->in_force && o->in_force_id == (int64_t)mp->state.spec_version &&
	    strcmp(o->in_force_hex, mp->state.policy) == 0)
		return true;
	spec_free(&o->in_force);
	o->unwritten = false;
	if (mp->state.policy[0]) o->in_force = read_named_policy(mp, &o->is_pending);
	if (o->is_pending) return false;
	if (!o->in_force && spec->state == MIRROR_OK) {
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

bool options_is_store(const struct managed_pool *mp)
{
	if (mp->options->in_force) return mp->options->in_force->mode == MODE_STORAGE;
	return mp->body && mp->body->pools[0].protocol == PROTOCOL_REDIS;
}

char *options_news(const struct managed_pool *mp, const struct pool_spec *pool, bool keeps_options)
{
	const struct pool_options *o = mp->options;
	if (!mp->has_state || !mp->body) return NULL;
	if (!o->in_force || keeps_options)
		return spec_summary(&mp->body->pools[0], pool, NULL, NULL);
	struct spec was = *o->in_force;
	was.dns = o->knows_dns ? o->dns : o->spec->dns;
	return spec_summary(&mp->body->pools[0], pool, &was, o->spec);
}

const struct moving_spec *options_moving(const struct managed_pool *mp)
{
	const struct pool_options *o = mp->options;
	return o->spec ? &o->spec->moving : &o->in_force->moving;
}

void options_write_in_force(struct managed_pool *mp, const struct mirror_node *state)
{
	const struct pool_options *o = mp->options;
	struct pool_state next;
	if (!mp->has_state) return;
	if (!o->in_force) {
		managed_pool_set_problem(
		    mp, "policy",
		    "the options in force are not known: write the spec again; until then no "
		    "server is ejected, returned or flushed");
		return;
	}
	if (!o->unwritten) return;
	struct chain *chain = managed_pool_chain(mp);
	pool_state_copy(&next, &mp->state);
	options_chain_policy(mp, chain, o->in_force, &next);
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
	json_t *doc = spec_to_policy(&wanted), *pool = pool_text_native(wanted.pool);
	json_object_set(doc, "servers", json_object_get(pool, "servers"));
	json_decref(pool);
	char *text = yaml_json_take(doc, JSON_INDENT(2) | JSON_SORT_KEYS);
	struct chain *chain = managed_pool_chain(mp);
	pool_path(path, mp->name, "spec");
	chain_create(chain, path, slice_of(text), STORE_PARENTS);
	managed_pool_decide(mp, agent_event_name(AGENT_EVENT_PUT_BACK), NULL,
			    "the tree had lost the pool: its spec is what agents have in force");
	managed_pool_add_parts(mp, json_object());
	mp->writing = true;
	chain_run(chain);
	free(text);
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
	o->spec_id = 0;
	spec_free(&o->in_force);
	o->in_force_id = 0;
	dns_source_fini(&o->dns);
	o->dns = (struct dns_source){ 0 };
	o->knows_dns = false;
}
