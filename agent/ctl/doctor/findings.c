#include "agent/ctl/doctor/findings.h"

#include <math.h>
#include <stdlib.h>

#include "agent/ctl/doctor/differences.h"
#include "agent/ctl/doctor/placement.h"
#include "agent/ctl/doctor/spread.h"
#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/pool_text.h"

enum { SHOWN_KEY_MAX = 250 }; /* longer key names are cut to this many characters */

static const struct {
	const char *word;
	const char *summary; /* the headline if the worst pool has this verdict */
} verdicts[] = {
	[POOL_IN_PLACE] = { "in_place", "Twinring looks for the keys where they are" },
	[POOL_LEFTOVERS] = { "leftovers",
			     "Twinring looks for the keys where they are, except for leftovers" },
	[POOL_NO_RING] = { "no_ring", "all servers answer, and no key is known to be misplaced" },
	[POOL_EMPTY] = { "empty", "all servers answer, but a pool has no keys to check" },
	[POOL_TOO_FEW] = { "too_few_keys",
			   "all servers answer, but a pool has too few keys to tell" },
	[POOL_STRAYS] = { "strays", "the file fits the keys, but Twinring would not find some" },
	[POOL_OTHER_SERVERS] = { "other_servers",
				 "many keys were placed with other servers or weights than this "
				 "file has" },
	[POOL_NOT_SAMPLED] = { "not_sampled", "a server could not be sampled" },
	[POOL_MISPLACED] = { "misplaced", "many keys are not where this file puts them" },
	[POOL_OTHER_DATABASE] = { "other_database", "the keys are in another database" },
	[POOL_OTHER_RING] = { "other_ring",
			      "the keys were placed with other settings than this file has" },
};

static const char *const class_words[KEY_CLASS_MAX] = { [KEY_IN_PLACE] = "in_place",
							[KEY_OF_OTHER_POOL] = "of_other_pools",
							[KEY_LEFTOVER] = "leftovers",
							[KEY_UNEXPLAINED] = "unexplained" };

static json_t *text_or_null(const char *text)
{
	return text[0] != '\0' ? json_string(text) : json_null();
}

static json_t *number_or_null(bool is_known, uint64_t number)
{
	return is_known ? json_integer((json_int_t)(number & INT64_MAX)) : json_null();
}

static json_t *server_json(const struct checked_pool *pool, uint32_t index, size_t in_place)
{
	const struct server_sample *s = pool->samples[index];
	const struct server_spec *listed = &pool->spec->servers[index];
	const struct server_spec asked = { .endpoint = s->peer.endpoint };
	const bool has_ring = pool->spec->distribution != RING_RANDOM && !s->is_cluster_seed;
	json_t *server = json_pack(
	    "{s:s, s:o, s:b, s:o, s:o, s:o, s:o, s:I, s:o, s:I, s:o}", "name", listed->ring_name,
	    "address", address_json(asked.endpoint.host[0] != '\0' ? &asked : listed), "answers",
	    s->answers, "error", text_or_null(s->why), "version", text_or_null(s->version), "keys",
	    number_or_null(s->knows_total, s->total_keys), "memory_bytes",
	    number_or_null(s->knows_memory, s->memory_bytes), "sampled", (json_int_t)s->key_count,
	    "in_place", number_or_null(has_ring, in_place), "own_keys", (json_int_t)s->own_count,
	    "ruled_out", s->limits != NULL ? json_incref(s->limits) : json_array());
	if (s->peer.protocol == PROTOCOL_REDIS && !s->is_cluster_seed)
		json_object_set_new(server, "rights_known", json_boolean(s->knows_rights));
	return server;
}

static json_t *servers_json(const struct checked_pool *pool, const struct found_keys *keys)
{
	json_t *list = json_array();
	size_t *in_place = xcalloc(pool->spec->server_count + 1, sizeof(*in_place));
	for (size_t i = 0; i < keys->count; i++)
		in_place[keys->items[i].place] += keys->items[i].class == KEY_IN_PLACE;
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		json_array_append_new(list, server_json(pool, i, in_place[pool->places[i]]));
	free(in_place);
	return list;
}

static json_t *key_json(const struct pool_spec *pool, const struct found_key *k)
{
	struct scratch text = { 0 };
	scratch_reserve(&text, 1);
	scratch_put_printable(&text, k->name, SHOWN_KEY_MAX);
	const bool has_owner = found_key_has_owner(k);
	json_t *key = json_pack("{s:s%, s:s, s:s?, s:b}", "key", text.p, text.n, "server",
				pool->servers[k->place].ring_name, "expected_at",
				has_owner ? pool->servers[k->owner].ring_name : NULL, "is_leftover",
				k->class == KEY_LEFTOVER);
	scratch_fini(&text);
	return key;
}

/* Returns up to `most` examples of misplaced keys. Keys with no known cause come first. The
 * examples are taken at even intervals, so that they come from all servers. */
static json_t *examples_json(const struct checked_pool *pool, const struct placement *p,
			     uint32_t most)
{
	static const enum key_class classes[] = { KEY_UNEXPLAINED, KEY_LEFTOVER };
	json_t *list = json_array();
	for (size_t c = 0; c < sizeof(classes) / sizeof(classes[0]); c++) {
		const size_t step = p->counts[classes[c]] > most ? p->counts[classes[c]] / most : 1;
		size_t seen = 0;
		for (size_t i = 0; i < p->keys.count && json_array_size(list) < most; i++)
			if (p->keys.items[i].class == classes[c] && seen++ % step == 0)
				json_array_append_new(list,
						      key_json(pool->spec, &p->keys.items[i]));
	}
	return list;
}

static json_t *pool_json(const struct checkup *c, const struct checked_pool *pool,
			 const struct placement *p, uint32_t shown_keys)
{
	const struct pool_spec *spec = pool->spec;
	json_t *counts = json_pack("{s:I}", "sampled", (json_int_t)p->keys.count);
	json_t *were_out = json_array();
	for (enum key_class k = 0; k < KEY_CLASS_MAX; k++)
		json_object_set_new(counts, class_words[k], json_integer((json_int_t)p->counts[k]));
	for (uint32_t i = 0; i < spec->server_count; i++)
		if (p->was_out[i])
			json_array_append_new(were_out, json_string(spec->servers[i].ring_name));
	json_t *out = json_pack(
	    "{s:s, s:s, s:s?, s:s, s:s, s:s, s:o, s:o, s:O?, s:o, s:o, s:o, s:o}", "pool",
	    spec->name, "verdict", verdicts[p->verdict].word, "error", pool->why, "protocol",
	    protocol_name(spec->protocol), "distribution", ring_kind_name(spec->distribution),
	    "hash", hash_kind_name(spec->hash), "keys", counts, "were_out", were_out, "other_ring",
	    p->other_ring, "servers", servers_json(pool, &p->keys), "spread", spread_of(pool),
	    "one_more_server", spread_growth(pool), "differences", differences_of(c->config, spec));
	json_object_set_new(out, "found_percent",
			    p->keys.count > 0 ? json_real(floor(1000 * p->found_share) / 10)
					      : json_null());
	if (shown_keys > 0)
		json_object_set_new(out, "examples", examples_json(pool, p, shown_keys));
	return out;
}

/* Returns the command to suggest next. Returns JSON null if the file came from standard input,
 * because the command needs a file name. The files of mcrouter and libketama define no listeners,
 * so for them the next step is `twinringctl import`. */
static json_t *next_step(const struct config *config, const struct findings_request *r,
			 enum pool_verdict worst, bool is_ok)
{
	struct advice_names names = { .file = r->path, .options = r->options };
	enum advice advice = ADVICE_SWITCH_PROXY;
	if (strcmp(r->path, "-") == 0) return json_null();
	if ((worst == POOL_STRAYS || worst == POOL_MISPLACED) && r->shown_keys == 0) {
		advice = ADVICE_SEE_STRAY_KEYS;
	} else if (worst == POOL_OTHER_SERVERS) {
		advice = ADVICE_COMPARE_SERVERS;
	} else if (worst == POOL_OTHER_RING || worst == POOL_MISPLACED) {
		advice = ADVICE_COMPARE_SETTINGS;
	} else if (worst >= POOL_NOT_SAMPLED) {
		advice = ADVICE_CHECK_AGAIN;
	} else if (worst == POOL_STRAYS && !is_ok) {
		advice = ADVICE_COMPARE_SETTINGS;
	} else if (config->dynomite != NULL) {
		advice = ADVICE_SWITCH_DYNOMITE;
	} else if (config->unservable.count > 0) {
		advice = ADVICE_CONVERT_FILE;
	} else if (config->syntax == CONFIG_MCROUTER || config->listener_count == 0) {
		advice = ADVICE_TRY_IMPORT;
		names.options = r->import_options;
	}
	struct advice_text text = advice_text_of(advice, &names);
	text_make_valid(text.text);
	return json_string(text.text);
}

static json_t *unused_pools_json(const struct checkup *c)
{
	const struct topology *t = c->config->topology;
	json_t *names = json_array();
	for (uint32_t i = 0; c->config->dynomite == NULL && i < t->pool_count; i++)
		if (!route_roots_use(&c->routes, &t->pools[i]))
			json_array_append_new(names, json_string(t->pools[i].name));
	return names;
}

json_t *findings_make(const struct checkup *c, const struct findings_request *request)
{
	json_t *pools = json_array();
	enum pool_verdict worst = c->pool_count > 0 ? POOL_IN_PLACE : POOL_EMPTY;
	bool is_ok = true;
	for (const struct checked_pool *pool = c->pools; pool < c->pools + c->pool_count; pool++) {
		struct placement p;
		placement_judge(c, pool, &p);
		json_array_append_new(pools, pool_json(c, pool, &p, request->shown_keys));
		if (p.verdict > worst) worst = p.verdict;
		is_ok &= placement_is_ok(&p);
		placement_fini(&p);
	}
	return json_pack("{s:b, s:s, s:s, s:o, s:o, s:o, s:o}", "ok", is_ok, "verdict",
			 verdicts[worst].word, "summary", verdicts[worst].summary, "pools", pools,
			 "unused_pools", unused_pools_json(c), "warnings",
			 out_issues_json(request->warnings), "next",
			 next_step(c->config, request, worst, is_ok));
}
