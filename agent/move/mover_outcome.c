#include "agent/move/mover_outcome.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/move/mover.h"
#include "agent/move/mover_impl.h"
#include "common/base/clock.h"

enum { SECOND_US = 1000000, TEXT_MAX = 120 };

void mover_end(struct mover *m, bool ok)
{
	m->over = true;
	m->ok = ok;
	io_timer_set(&m->timer, 0);
}

void mover_fail_by(struct mover *m, struct failure failure)
{
	if (m->over) return;
	m->failure = failure;
	mover_end(m, false);
}

void mover_fail(struct mover *m, const struct mover_node *n, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	mover_fail_by(m, failure_of_args(FAILURE_OTHER, n ? n->name : NULL, format, args));
	va_end(args);
}

bool mover_awake(struct mover *m)
{
	if (m->over) return false;
	uint64_t now = clock_now_us(), wall = clock_wall_us();
	/* Steady time stands still while the machine is suspended. */
	uint64_t slept = now - m->turn_us;
	if (wall > m->turn_wall_us && wall - m->turn_wall_us > slept)
		slept = wall - m->turn_wall_us;
	if (slept <= MOVER_ASLEEP_US) return true;
	mover_fail(m, NULL, "the agent was stopped for %u s", (unsigned)(slept / SECOND_US));
	return false;
}

void mover_error(struct mover_node *n, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	n->m->last_error = failure_of_args(FAILURE_OTHER, n->name, format, args);
	va_end(args);
	n->m->tally.errors++;
}

void mover_error_by(struct mover_node *n, enum failure_code code, const char *why)
{
	mover_error(n, "%s", why);
	n->m->last_error.code = code;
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
	n->m->last_error.code = failure_code_of_reply(text);
}

/* Two servers have the same name while one replaces the other, so errors have the address too. */
static void put_address(struct scratch *out, const struct mover_node *n)
{
	const struct primary_place *primary = primary_watch_find(n->m->primaries, n->spec);
	const struct endpoint *e = primary ? &primary->endpoint : &n->endpoint;
	scratch_printf(out, "%.80s", e->host);
	if (e->port) scratch_printf(out, ":%u", e->port);
}

void mover_key_error(const struct mover_key *k, struct mover_node *at, const char *what,
		     struct slice answer)
{
	struct scratch place = { 0 };
	scratch_puts(&place, SLICE("key "));
	scratch_put_printable(&place, mover_key_slice(k), 80);
	scratch_puts(&place, SLICE(" at "));
	put_address(&place, at);
	scratch_printf(&place, ": %s", what);
	scratch_put(&place, "", 1);
	mover_refused(at, place.p, answer);
	scratch_fini(&place);
}

void mover_big(const struct mover_key *k, struct slice why)
{
	struct mover_node *n = k->src;
	const struct slice key = mover_key_slice(k);
	const uint64_t bytes = k->pieces.bytes;
	struct mover *m = n->m;
	n->round_big++;
	for (uint32_t i = 0; i < m->big_count; i++) {
		struct mover_big *b = &m->bigs[i];
		if (b->n != key.n || memcmp(b->key, key.p, key.n) != 0) continue;
		b->bytes = bytes;
		return;
	}
	if (m->big_count == MOVER_BIG_KEYS_MAX) return;
	struct mover_big *b = &m->bigs[m->big_count++];
	*b = (struct mover_big){ n->name, malloc(key.n + 1), (uint32_t)key.n, bytes, "" };
	if (!b->key) abort();
	memcpy(b->key, key.p, key.n);
	struct scratch address = { 0 };
	put_address(&address, k->dst);
	snprintf(b->why, sizeof(b->why), "%.60s at %.*s said %.*s", k->dst->name, (int)address.n,
		 address.p, (int)why.n, why.p);
	scratch_fini(&address);
	text_make_printable(b->why);
	/* on_big_key is called in the next turn: the owner may free the job in it. */
}

uint64_t mover_big_count(const struct mover *m)
{
	uint64_t bigs = 0;
	for (uint32_t i = 0; i < m->node_count; i++) bigs += m->nodes[i].round_big;
	return bigs;
}
