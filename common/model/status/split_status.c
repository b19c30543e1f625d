#include "common/model/status/split_status.h"

static const char *const phase_words[] = {
	[SPLIT_COPYING] = "copying",	 [SPLIT_BLOCKED] = "blocked",
	[SPLIT_SWITCHING] = "switching", [SPLIT_CLEANING] = "cleaning",
	[SPLIT_KEPT] = "kept",		 [SPLIT_ABORTING] = "aborting",
	[SPLIT_ABORTED] = "aborted",	 NULL,
};

/* clang-format off */
#define SELF struct split_status
const struct schema split_status_schema = SCHEMA(
	MEMBER(database), MEMBER(pool), MEMBER_WORD(phase, phase_words), MEMBER(detail),
	MEMBER(percent, .is_figure = true),
	MEMBER(primary, .if_empty = AS_NULL),
	MEMBER(help, .if_empty = OMITTED));
#undef SELF
/* clang-format on */

const char *split_phase_name(enum split_phase phase)
{
	return phase_words[phase];
}

bool split_phase_needs_operator(enum split_phase phase)
{
	return phase == SPLIT_BLOCKED || phase == SPLIT_KEPT || phase == SPLIT_ABORTED;
}

const char *split_sentence(struct arena *a, const struct split_status *s)
{
	static const char *const verbs[] = {
		[SPLIT_COPYING] = "is copied",	   [SPLIT_BLOCKED] = "cannot move",
		[SPLIT_SWITCHING] = "switches",	   [SPLIT_CLEANING] = "has moved",
		[SPLIT_KEPT] = "has moved",	   [SPLIT_ABORTING] = "does not move",
		[SPLIT_ABORTED] = "has not moved",
	};
	const char *percent =
	    s->phase == SPLIT_COPYING ? arena_printf(a, ", %lld %%", (long long)s->percent) : "";
	return arena_printf(a, "database %lld %s to pool %s%s%s%s", (long long)s->database,
			    verbs[s->phase], s->pool, percent, text_is_set(s->detail) ? ": " : "",
			    text_or(s->detail, ""));
}
