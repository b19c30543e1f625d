#include "common/model/status/transition_status.h"

#include "common/model/usage/figure.h"

static const char *const goal_words[] = { [GOAL_FORWARD] = "forward", [GOAL_BACK] = "back", NULL };

/* clang-format off */
#define SELF struct job_status
static const struct schema job_status_schema = SCHEMA(
	MEMBER_DOCUMENT(document),
	MEMBER(kind), MEMBER(scanned), MEMBER(deleted), MEMBER(rate), MEMBER(eta_s), MEMBER(errors),
	MEMBER(moved, .is_figure = true),
	MEMBER(left, .is_figure = true),
	MEMBER(change_eta_s, .is_figure = true));
#undef SELF

#define SELF struct step_report
const struct schema step_report_schema = SCHEMA(
	MEMBER(hit_percent), MEMBER(blocked_on), MEMBER_OF(job, job_status), MEMBER(obstacles),
	MEMBER(way_out), MEMBER(notes), MEMBER(note_list));
#undef SELF

#define SELF struct slice_count
static const struct schema slice_count_schema = SCHEMA(MEMBER(count, .key = WHOLE_VALUE));
#undef SELF

#define SELF struct transition_status
const struct schema transition_status_schema = SCHEMA(
	MEMBER(pool, .if_empty = OMITTED),
	MEMBER(epoch, ONLY_IF(is_in_tree)),
	MEMBER(step, ONLY_IF(is_in_tree)),
	MEMBER(phase),
	MEMBER_WORD(goal, goal_words, ONLY_IF(is_in_tree)),
	MEMBER(paused, ONLY_IF(is_in_tree)),
	MEMBER(mode, ONLY_IF(is_in_tree)),
	MEMBER(from, ONLY_IF(is_in_tree)),
	MEMBER(to, ONLY_IF(is_in_tree)),
	MEMBER(lost, ONLY_IF(is_in_tree)),
	MEMBER(has_data, ONLY_IF(is_in_tree)),
	MEMBER(unswept, .if_empty = OMITTED),
	MEMBER_MAP_OF(slices, slice_count, .if_empty = OMITTED),
	MEMBER_OF(report, step_report, .key = WHOLE_VALUE, ONLY_IF(is_in_tree)),
	MEMBER_OF(change, server_diff, ONLY_IF(is_running)),
	MEMBER_OF(then, server_diff, ONLY_IF(is_in_tree)));
#undef SELF
/* clang-format on */

static bool phase_begins(const struct transition_status *t, const char *word)
{
	return strncmp(text_or(t->phase, ""), word, strlen(word)) == 0;
}

static const char *phase_text(const struct transition_status *t)
{
	if (phase_begins(t, "prepare")) return "preparing the servers that get keys";
	if (phase_begins(t, "hold")) return "handing over, writes wait for a moment";
	if (phase_begins(t, "drain")) return "all keys moved, cleaning up";
	return "keys are moving";
}

/* Returns 0 if the keys that move are not counted, or not yet. */
static int64_t keys_to_move(const struct job_status *job)
{
	if (job == NULL || !text_eq(job->kind, "move") || !job->left.is_known) return 0;
	return job->moved + job->left.value;
}

struct maybe_integer transition_moved_percent(const struct transition_status *t)
{
	if (t != NULL && phase_begins(t, "drain")) return KNOWN(100);
	const int64_t all = t != NULL ? keys_to_move(t->report.job) : 0;
	return all > 0 ? KNOWN(t->report.job->moved * 100 / all) : (struct maybe_integer){ 0 };
}

static const char *duration_text(struct arena *a, long long s)
{
	if (s < 120) return arena_printf(a, "%lld s", s);
	if (s < 7200) return arena_printf(a, "%lld min", (s + 30) / 60);
	return arena_printf(a, "%lld h", (s + 1800) / 3600);
}

const char *transition_progress_text(struct arena *a, const struct transition_status *t)
{
	const struct job_status *job = t->report.job;
	const int64_t all = keys_to_move(job);
	if (t->paused) return "stopped half-way";
	if (all == 0) return phase_text(t);
	const char *done =
	    arena_printf(a, "%lld %% of %s moved", (long long)(job->moved * 100 / all),
			 figure_count(a, all, "key", "keys"));
	if (!job->change_eta_s.is_known || job->moved == all) return done;
	return arena_printf(a, "%s, about %s left", done,
			    duration_text(a, job->change_eta_s.value + 1));
}

const char *transition_sentence(struct arena *a, const struct transition_status *t)
{
	return arena_printf(a, "%s%s   %s", t->goal == GOAL_BACK ? "undoing: " : "",
			    server_diff_text(a, t->change), transition_progress_text(a, t));
}
