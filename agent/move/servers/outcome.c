#include "agent/move/servers/outcome.h"

#include <stdarg.h>

#include "common/base/clock.h"

enum { SECOND_US = 1000000, TEXT_MAX = 120 };

void mover_end(struct mover_job *m)
{
	m->over = true;
	io_timer_set(&m->timer, 0);
}

void mover_fail_by(struct mover_job *m, struct failure failure)
{
	if (m->over) return;
	m->outcome.failure = failure;
	mover_end(m);
}

void mover_fail(struct mover_job *m, const struct mover_node *n, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	mover_fail_by(m, failure_of_args(FAILURE_OTHER, n ? n->name : NULL, format, args));
	va_end(args);
}

uint64_t mover_begin_turn(struct mover_job *m)
{
	m->outcome.turn_us = clock_now_us();
	m->outcome.turn_wall_us = clock_wall_us();
	return m->outcome.turn_us;
}

bool mover_awake(struct mover_job *m)
{
	if (m->over) return false;
	uint64_t now = clock_now_us(), wall = clock_wall_us();
	/* Steady time stands still while the machine is suspended. */
	uint64_t slept = now - m->outcome.turn_us;
	if (wall > m->outcome.turn_wall_us && wall - m->outcome.turn_wall_us > slept)
		slept = wall - m->outcome.turn_wall_us;
	if (slept <= MOVER_ASLEEP_US) return true;
	mover_fail(m, NULL, "the agent was stopped for %u s", (unsigned)(slept / SECOND_US));
	return false;
}

void mover_error(struct mover_node *n, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	n->m->outcome.last_error = failure_of_args(FAILURE_OTHER, n->name, format, args);
	va_end(args);
	n->m->tally.errors++;
}

void mover_error_by(struct mover_node *n, enum failure_code code, const char *why)
{
	mover_error(n, "%s", why);
	n->m->outcome.last_error.code = code;
}

struct slice mover_text(struct slice answer)
{
	answer = slice_trim_newline(answer);
	if (answer.n > TEXT_MAX) answer.n = TEXT_MAX;
	return answer;
}

void mover_refused(struct mover_node *n, const char *what, struct slice answer)
{
	const struct slice text = mover_text(answer);
	mover_error(n, "%s: %.*s", what, (int)text.n, text.p);
	n->m->outcome.last_error.code = failure_code_of_reply(text);
}
