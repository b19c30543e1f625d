/* verdict.h - what the screens say about a pool or a fleet: a word, a rank, and lines of text.
 * pool_verdict.h and fleet_verdict.h find it. The screens only show it.
 *
 * Threads:   any.
 * Ownership: texts are in the arena of the fleet's status.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_VERDICT_H
#define TWINRING_COMMON_MODEL_STATUS_VERDICT_H

#include "common/model/document/schema.h"

enum verdict_color { COLOR_NONE, COLOR_GREEN, COLOR_YELLOW, COLOR_RED };

extern const char *const verdict_color_words[];

enum verdict_word {
	WORD_OK,
	WORD_SLOW,
	WORD_MOVING,
	WORD_PAUSED,
	WORD_WAITING,
	WORD_ABORTED,
	WORD_NEW,
	WORD_AT_RISK,
	WORD_DEGRADED,
	WORD_DOWN,
	WORD_REJECTED,
	WORD_NO_SPEC,
	WORD_BROKEN,
	WORD_PROBLEM,
	/* Only a fleet has these. */
	WORD_ATTENTION,
	WORD_DEAD_PROXY,
	WORD_NO_STORE,
};

const char *verdict_word_text(enum verdict_word word);
enum verdict_color verdict_word_color(enum verdict_word word);
/* True if `status --check` accepts the word. */
bool verdict_word_is_good(enum verdict_word word);

/* How bad a problem is: screens show the worst pool first. While requests fail, their share in per
 * cent is added. */
enum verdict_rank {
	RANK_OK,
	RANK_CHANGING,
	RANK_AT_RISK,
	RANK_SERVER_OUT, /* and others have its keys */
	RANK_REFUSED,
	RANK_CACHE_FAILS = 100,
	RANK_STORE_FAILS = 300,
};

/* A verdict for programs: the member "health". */
struct health_summary {
	const char *word; /* "OK" for every word that is good */
	int64_t since_ms;
	const char *why;  /* the first line */
	const char *help; /* what to do about it */
};

extern const struct schema health_summary_schema;

struct status_verdict {
	enum verdict_word word;
	int rank;
	struct texts lines; /* the most important one first; never empty */
	const char *impact; /* the line that says how many requests fail; or NULL */
	struct health_summary health;
};

#endif
