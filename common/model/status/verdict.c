#include "common/model/status/verdict.h"

const char *const verdict_color_words[] = {
	[COLOR_NONE] = "none",
	[COLOR_GREEN] = "green",
	[COLOR_YELLOW] = "yellow",
	[COLOR_RED] = "red",
	NULL,
};

static const struct {
	const char *text;
	enum verdict_color color;
} words[] = {
	[WORD_OK] = { "OK", COLOR_GREEN },
	[WORD_SLOW] = { "SLOW", COLOR_YELLOW },
	[WORD_MOVING] = { "MOVING", COLOR_YELLOW },
	[WORD_PAUSED] = { "PAUSED", COLOR_YELLOW },
	[WORD_WAITING] = { "WAITING", COLOR_YELLOW },
	[WORD_ABORTED] = { "ABORTED", COLOR_YELLOW },
	[WORD_NEW] = { "NEW", COLOR_YELLOW },
	[WORD_AT_RISK] = { "AT RISK", COLOR_YELLOW },
	[WORD_DEGRADED] = { "DEGRADED", COLOR_RED },
	[WORD_DOWN] = { "DOWN", COLOR_RED },
	[WORD_REJECTED] = { "REJECTED", COLOR_RED },
	[WORD_NO_SPEC] = { "NO SPEC", COLOR_RED },
	[WORD_BROKEN] = { "BROKEN", COLOR_RED },
	[WORD_PROBLEM] = { "PROBLEM", COLOR_RED },
	[WORD_ATTENTION] = { "ATTENTION", COLOR_YELLOW },
	[WORD_DEAD_PROXY] = { "DEAD PROXY", COLOR_RED },
	[WORD_NO_STORE] = { "NO STORE", COLOR_RED },
};

/* clang-format off */
#define SELF struct health_summary
const struct schema health_summary_schema = SCHEMA(
	MEMBER(word),
	MEMBER(since_ms, .key = "since", .if_empty = AS_NULL),
	MEMBER(why, .if_empty = AS_NULL),
	MEMBER(help, .if_empty = AS_NULL));
#undef SELF
/* clang-format on */

const char *verdict_word_text(enum verdict_word word)
{
	return words[word].text;
}

enum verdict_color verdict_word_color(enum verdict_word word)
{
	return words[word].color;
}

bool verdict_word_is_good(enum verdict_word word)
{
	return word == WORD_OK || word == WORD_SLOW;
}
