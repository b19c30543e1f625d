#include "proxy/routes/heal/heal_notes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "proxy/routes/heal/heal_call.h"
#include "proxy/routes/heal/heal_lacks.h"

enum {
	GATHER_US = 1000,
	CALL_NOTES = 8192,
	WAITING_BYTES_MAX = 64 << 20,
	KEPT_BYTES = 65536,
};

/* The place behind the notes of the next request. */
static size_t end_of_call(const struct heal_server *s, uint32_t *words_out)
{
	struct slice rest = { s->notes.p + s->notes_sent, s->notes.n - s->notes_sent };
	for (*words_out = 0; rest.n > 0 && *words_out < 3 * CALL_NOTES; ++*words_out)
		resp_next_value(&rest);
	return s->notes.n - rest.n;
}

void notes_drop(struct heal_server *s)
{
	s->healer->note_bytes -= s->notes.n - s->notes_sent;
	s->notes_sent = 0;
	scratch_fini(&s->notes);
}

/* `ctx`: how many bytes of notes the request had. */
static void on_stored(void *ctx, const struct heal_reply *reply)
{
	struct heal_server *s = reply->server;
	const size_t bytes = (uintptr_t)ctx;
	s->is_noting = false;
	s->refuses_notes = !reply->is_good || !slice_eq(reply->bytes, SLICE(":1\r\n"));
	if (s->refuses_notes || bytes > s->notes.n - s->notes_sent) return;
	s->notes_sent += bytes;
	s->healer->note_bytes -= bytes;
	if (s->notes_sent >= s->notes.n / 2) {
		s->notes.n -= s->notes_sent;
		memmove(s->notes.p, s->notes.p + s->notes_sent, s->notes.n);
		s->notes_sent = 0;
	}
	if (s->notes.n == 0) scratch_trim(&s->notes, KEPT_BYTES);
	notes_send(s);
}

static void put_first_args(struct healer *h, uint64_t lost_stamp, struct heal_args *args)
{
	char unique[48], lost[24];
	snprintf(lost, sizeof(lost), "%" PRIu64, lost_stamp);
	snprintf(unique, sizeof(unique), "%.8s%" PRIx64, h->worker, ++h->note_calls);
	heal_arg(args, slice_of(h->worker));
	heal_arg(args, slice_of(unique));
	heal_arg(args, slice_of(lost));
}

/* Notes wait until a poll has told whether the store has restarted. */
static bool must_wait(const struct heal_server *s)
{
	return s->dest != NULL && (!s->was_polled || s->is_away || s->breaks != s->dest->breaks);
}

void notes_send(struct heal_server *s)
{
	struct heal_args args = { 0 };
	uint32_t words;
	if (s->is_noting || s->dest == NULL || s->notes.n == s->notes_sent || must_wait(s)) return;
	const size_t bytes = end_of_call(s, &words) - s->notes_sent;
	put_first_args(s->healer, s->lost_stamp, &args);
	heal_arg(&args, slice_of(s->has_answered ? s->run_id : ""));
	scratch_put(&args.text, s->notes.p + s->notes_sent, bytes);
	args.count += words;
	s->is_noting = true;
	heal_call(s, lua_heal_note, &args, NULL, on_stored, (void *)(uintptr_t)bytes);
}

void notes_flush(struct healer *h)
{
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) notes_send(s);
}

static void on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	notes_flush(owner);
}

void notes_init(struct healer *h)
{
	io_timer_init(&h->note_timer, &h->core->loop, on_timer, h);
}

/* False: there is no room. One server may take half of it, as it may be dead. */
static bool queue_note(struct heal_server *s, uint32_t rack, struct slice stamp, struct slice key)
{
	struct healer *h = s->healer;
	const size_t before = s->notes.n;
	if (h->note_bytes > WAITING_BYTES_MAX || before - s->notes_sent > WAITING_BYTES_MAX / 2)
		return false;
	resp_put_bulk(&s->notes, slice_of(h->racks[rack].name));
	resp_put_bulk(&s->notes, stamp);
	resp_put_bulk(&s->notes, key);
	h->note_bytes += s->notes.n - before;
	if (!s->is_away && !io_timer_armed(&h->note_timer)) io_timer_set(&h->note_timer, GATHER_US);
	return true;
}

void notes_add(struct healer *h, uint32_t holders, uint32_t lacking, uint64_t stamp,
	       struct slice key)
{
	char digits[24];
	snprintf(digits, sizeof(digits), "%s%" PRIu64,
		 stamp & NOTE_UNSURE	  ? "?"
		 : stamp & NOTE_PASSED_ON ? "="
					  : "",
		 stamp & ~(NOTE_UNSURE | NOTE_PASSED_ON));
	const struct slice text = slice_of(digits);
	RACKS_FOREACH (rack, lacking) {
		bool is_queued = (holders & ~rack_bit(rack)) == 0;
		RACKS_FOREACH (holder, holders & ~rack_bit(rack)) {
			struct heal_server *s = heal_owner(h, holder, key);
			is_queued |= s != NULL && queue_note(s, rack, text, key);
		}
		lacks_add(h, rack, key);
		struct heal_server *behind = is_queued ? NULL : heal_owner(h, rack, key);
		if (behind != NULL) behind->wants_mark = h->is_whole;
	}
}

void notes_add_if(struct healer *h, uint32_t holders, uint32_t lacking, const char *condition,
		  struct slice key)
{
	RACKS_FOREACH (rack, lacking) {
		RACKS_FOREACH (holder, holders & ~lacking) {
			struct heal_server *s = heal_owner(h, holder, key);
			if (s != NULL) queue_note(s, rack, slice_of(condition), key);
		}
	}
}

bool notes_are_refused(const struct healer *h)
{
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if ((s->refuses_notes || must_wait(s)) && s->notes.n > 0 && !s->is_away)
			return true;
	return false;
}

/* A note that is on its way to its key's new server. It is a user of `holder`. */
struct moved_note {
	struct heal_server *holder;
	struct heal_args clear;
};

static void on_cleared(void *ctx, const struct heal_reply *reply)
{
	(void)ctx, (void)reply;
}

static void on_moved(void *ctx, const struct heal_reply *reply)
{
	struct moved_note *m = ctx;
	if (reply->is_good && m->holder->dest != NULL)
		heal_call(m->holder, lua_heal_clear, &m->clear, NULL, on_cleared, NULL);
	else scratch_fini(&m->clear.text);
	m->holder->users--;
	free(m);
}

void notes_move(struct heal_server *holder, struct heal_server *owner, uint32_t rack,
		struct slice key, struct slice note)
{
	const struct slice name = slice_of(holder->healer->racks[rack].name);
	struct moved_note *m = xcalloc(1, sizeof(*m));
	struct heal_args args = { 0 };
	char stamp[24];
	m->holder = holder;
	holder->users++;
	heal_arg(&m->clear, name);
	heal_arg(&m->clear, key);
	heal_arg(&m->clear, note);
	snprintf(stamp, sizeof(stamp), "%" PRIu64, heal_stamp_of(note));
	put_first_args(holder->healer, 0, &args);
	heal_arg(&args, SLICE(""));
	heal_arg(&args, name);
	heal_arg(&args, slice_of(stamp));
	heal_arg(&args, key);
	heal_call(owner, lua_heal_note, &args, NULL, on_moved, m);
}

bool notes_are_under_way(const struct healer *h)
{
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->notes.n > 0 && !s->is_away &&
		    (s->is_noting || must_wait(s) || io_timer_armed(&h->note_timer)))
			return true;
	return false;
}
