/* report.h - the state of pools, hosts and proxies: as the document that `status --json` prints,
 * and in an operator's words.
 *
 * Threads:   one; calls block.
 * Ownership: documents are new references.
 * Errors:    what is missing or invalid in the tree is part of the document. Only a store that does
 *            not answer, and a pool that does not exist, are errors.
 */
#ifndef TWINRING_AGENT_VIEW_REPORT_H
#define TWINRING_AGENT_VIEW_REPORT_H

#include <jansson.h>

#include "agent/view/out.h"
#include "agent/view/view.h"
#include "common/base/scratch.h"

/* {"pools", "version", "coordinator", "nannies", "agents"}. `pool`: only this one; NULL: all. The
 * caller releases *out in any case. CLIENT_WATCH: client_wait_change() returns when a pool changes.
 */
enum store_rc report_make(struct store_client *c, const char *pool, enum client_watch watch,
			  json_t **out);

/* The same of pools that were read already, with at least REPORT_PARTS. */
enum { REPORT_PARTS = VIEW_SPEC | VIEW_STATE | VIEW_STATUS };
enum store_rc report_of(struct store_client *c, const struct pool_views *views, json_t **out);

/* False: there is something that an operator should look at. */
bool report_is_good(const json_t *report);

/* The transition of a pool, from its state and the coordinator's status: {"pool", "epoch", "step",
 * "phase", "goal", "paused", "slices", "from", "to", "lost", "hit_percent", "blocked_on",
 * "obstacles", "job", "notes", "change", "then"}, or {"pool", "phase": "stable"}. "change" is what
 * it makes of the servers, "then" what the spec wants afterwards: as compare_servers(), or null. */
json_t *walk_json(const struct pool_view *v);

/* --- in an operator's words, made of the document and of nothing else ---------------------- */

/* What there is to say about a pool. */
struct pool_story {
	const char *word; /* "OK", "MOVING", "DEGRADED", ... */
	enum out_color color;
	json_t *lines; /* texts, the most important one first; never empty */
};

/* `pool`: one of the report's pools. The caller frees *out. */
void pool_story(const json_t *pool, struct pool_story *out);
void pool_story_fini(struct pool_story *s);

/* Print one line for each pool, more where something is wrong, then the hosts that need an
 * operator, and at last how many pools, proxies and hosts there are. */
void tell_report(const json_t *report);

/* The same as a document, a new reference: {"word", "color", "text": what comes first of all,
 * "pools":
 * [{"pool", "word", "color", "lines": as pool_story(), "moved_percent": N or null}], "hosts":
 * [TEXT...]: what needs an operator there, "sum": TEXT}. Colors: "green", "yellow", "red". */
json_t *report_words(const json_t *report);

/* Append what happens to the servers: "+ cache4, cache5; - cache1". `change`: as
 * compare_servers(). */
void tell_change(const json_t *change, struct scratch *out);
/* Append how far a transition is: "97 % of 77,000 keys moved, about 1 s left". */
void tell_progress(const json_t *transition, struct scratch *out);

/* Print transitions with all their numbers. `all`: a list of what walk_json() returns. */
void tell_walks(const json_t *all);

#endif
