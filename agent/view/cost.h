/* cost.h - how many keys change their server with a new spec, and what happens to them.
 *
 * Threads:   one. Waits up to KEY_COUNT_MS for servers to say how many keys they have, and
 *            as index_query.h says.
 * Ownership: the caller frees results with the _fini functions.
 * Errors:    a server that does not answer is named in the result.
 */
#ifndef TWINRING_AGENT_VIEW_COST_H
#define TWINRING_AGENT_VIEW_COST_H

#include "agent/view/index_loss.h"
#include "agent/view/key_moves.h"
#include "agent/view/memcached_cost.h"
#include "agent/view/view.h"
#include "common/model/pool/topology.h"

enum cost_kind {
	COST_NONE,	  /* no key changes its server                          */
	COST_CARRIED,	  /* the ring changes step by step, keys move meanwhile */
	COST_MISSES,	  /* a cache: applications fill it again                */
	COST_AWAY,	  /* a store: out of reach until a server that is pinned out returns   */
	COST_UNREACHABLE, /* a store: clients do not find these keys any more   */
};

struct cost {
	enum cost_kind kind;
	bool store;
	double percent;	       /* of the key space                                          */
	int64_t keys;	       /* at the servers that answered; -1: none did                */
	struct scratch silent; /* names of those that did not: "s0, s3"                     */
	const char *why;       /* why the ring cannot change step by step, static; or NULL  */
	uint32_t carried_s;    /* a cache gives up after so long without progress           */
	struct memcached_cost memcached; /* of COST_CARRIED */
	const char *script_risk;	 /* of COST_CARRIED: cost_script_risk() */
	bool refuses_broadcasts;	 /* of COST_CARRIED */
	struct scratch single_server;	 /* cost_single_server_text() */
	struct index_loss indexes;	 /* also with COST_NONE */
};

/* Compare the spec `wanted` with the pool in force. `doc`: the text of the spec as a document.
 * `at_once`: --lose-keys was given, so `transition: instant` also counts for a store. */
void cost_find(const struct pool_view *now, const struct spec *wanted, const json_t *doc,
	       bool at_once, struct cost *out);
void cost_fini(struct cost *cost);
/* What scripts can lose while keys move between these rings, and what helps: a static sentence
 * without its full stop. NULL: nothing, if they keep to the hash tags of their keys. */
const char *cost_script_risk(const struct pool_spec *from, const struct pool_spec *to);
/* Append what works only at a single Redis server, and ends when keys move between these rings: a
 * sentence without its full stop, or nothing. */
void cost_single_server_text(const struct pool_spec *from, const struct pool_spec *to,
			     struct scratch *out);

/* {"becomes": "carried"|"misses"|"away"|"unreachable"|null, "percent", "keys": N or null, "silent":
 * text, "why": text or null, "emptied": [SERVER], "script_risk": text or null, "indexes": [NAME]}:
 * a new reference. */
json_t *cost_json(const struct cost *cost);
/* Write a sentence without its full stop over *out. */
void cost_text(const struct cost *cost, struct scratch *out);

/* --- ask cache servers how many keys they have --------------------------------------------- */

enum { KEY_COUNT_MS = 1500, KEY_COUNT_SERVERS = 500 };

/* DBSIZE of Redis, in the pool's database and less the gutter's copies; curr_items of memcached.
 * With `distribution: single`, all databases count.
 * counts_out has room for every server of the pool: -1 for one that did not answer, and for those
 * beyond KEY_COUNT_SERVERS. With `only` (may be NULL) those servers are asked whose entry is not 0;
 * the others get 0. The seeds of a Redis Cluster are not asked. */
void key_count(const struct pool_spec *pool, const uint32_t *only, int64_t *counts_out);

/* --- differences between two pools: servers, options, keys --------------------------------- */

/* {"added": [SERVER], "removed": [SERVER], "reweighted": [{"server", "from", "to"}], "moved":
 * [{"server", "from", "to"}], "options": {KEY: {"from", "to"}}, "keys": {"sampled": N, "moved": M,
 * "percent": P, "spread": [{"server", "from", "to"}]}}: a new reference. `from` may be NULL: every
 * server is added then, and "keys" is null, as it is when keys are spread at random. `from` and
 * `to` in spread are per cent of the sample. Passwords are not shown. If replicas or racks
 * change, which moves no key, there is also "copies": [{"server", "from", "to"}]. */
json_t *compare_pools(const struct pool_spec *from, const struct pool_spec *to);

/* Is anything different? */
bool compare_differs(const json_t *comparison);
/* Print it for people. `cost` NULL: it was printed already. */
void compare_print(const json_t *diff, const struct cost *cost);

#endif
