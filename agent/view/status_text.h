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
