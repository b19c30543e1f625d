/* status_text.h - the document of status_json.h in an operator's words. It reads nothing but that
 * document.
 *
 * Threads:   one.
 * Ownership: returned documents are new references.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_STATUS_TEXT_H
#define TWINRING_AGENT_VIEW_STATUS_TEXT_H

#include <jansson.h>

#include "agent/view/out.h"
#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

/* How bad a problem is. While requests fail, their share in per cent is added. */
enum story_rank {
	RANK_OK,
	RANK_CHANGING,
	RANK_AT_RISK,
	RANK_SERVER_OUT, /* and others have its keys */
	RANK_REFUSED,
	RANK_CACHE_FAILS = 100,
	RANK_STORE_FAILS = 300,
};

/* What there is to say about a pool. */
struct pool_story {
	const char *word; /* "OK", "MOVING", "DEGRADED", ... */
	enum out_color color;
	json_t *lines;	     /* texts, the most important one first; never empty */
	int rank;	     /* of enum story_rank */
	json_int_t since_ms; /* of the first line; 0: not known */
	json_t *help;	     /* the line that says what to do about the first line; or NULL */
	json_t *impact;	     /* the line that says how many requests fail; or NULL */
};

/* `pool`: one of the report's pools. The caller frees *out. */
void pool_story(const json_t *pool, struct pool_story *out);
void pool_story_fini(struct pool_story *s);

/* {"word", "since": MS or null, "why": the first line or null, "help": TEXT or null}, a new
 * reference. `status_since_ms`: when the coordinator's status last changed; or 0. */
json_t *pool_health(const json_t *pool, json_int_t status_since_ms);
/* The same list of pools with the worst one first: a new reference. */
json_t *pools_worst_first(const json_t *pools);
/* What clients get for the keys of a server that is out. */
const char *tell_keys_meanwhile(const struct pool_spec *pool);

/* Print one line for each pool, the worst first, more where something is wrong, then the hosts that
 * need an operator, and at last how many pools, proxies and hosts there are. */
void tell_report(const json_t *report);

/* The same as a document, a new reference: {"word", "color", "text": what comes first of all,
 * "rank": of the worst pool, "pools", the worst first: [{"pool", "word", "color", "lines": as
 * pool_story(), "moved_percent": N or null}], "hosts": [TEXT...]: what needs an operator there,
 * "sum": TEXT}. Colors: "green", "yellow", "red". */
json_t *report_words(const json_t *report);

/* Append what happens to the servers: "+ cache4, cache5; - cache1". `change`: as
 * compare_servers(). */
void tell_change(const json_t *change, struct scratch *out);
/* Append how far a transition is: "97 % of 77,000 keys moved, about 1 s left". */
void tell_progress(const json_t *transition, struct scratch *out);

/* Print transitions with all their numbers. `all`: a list of what walk_json() returns. */
void tell_walks(const json_t *all);

#endif
