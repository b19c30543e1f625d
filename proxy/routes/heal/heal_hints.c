/* Queues hints and sends them to their holders. */
#include "proxy/routes/heal/heal_hints.h"

#include <stdlib.h>

#include "common/proto/redis/lua/scripts.h"
#include "proxy/routes/heal/heal_call.h"
#include "proxy/routes/heal/heal_journal.h"
#include "proxy/routes/heal/heal_missed.h"

enum {
	/* How long hints are collected before they are sent. Batching is worthwhile, because a
	 * script call by itself costs as much as storing 20 hints. The delay hardly matters,
	 * because a repair takes at least a second. */
	GATHER_US = 100000,
	CALL_HINTS = 2048,
	WAITING_BYTES_MAX = 64 << 20,
	KEPT_BYTES = 65536,
	/* While writes are late (heal_in_flight.h), we remind a server this often which racks have
	 * not answered yet. The server forgets those racks 10 s after the last reminder. */
	TELL_AGAIN_US = 3000000,
};

/* A record in heal_server.hints. The bytes of the key follow it. */
struct queued_hint {
	uint64_t start_us;
	struct journal_entry *entry; /* or NULL */
	uint32_t key_bytes;
	uint8_t rack, kinds, place;
};

/* One request that stores hints. */
struct hint_call {
	size_t bytes; /* how many bytes at the start of the queue it carries */
	/* Four sets of racks:
	 * - `awaited`: the racks to which writes are still in flight;
	 * - `dropped`: the racks about which the holder gets a flag;
	 * - `spared`: the racks that the request's PLACE_SPARE hints are about;
	 * - `named`: the racks that any of the request's hints are about. */
	uint32_t awaited, dropped, spared, named;
	uint64_t oldest_us;
	bool is_full; /* more hints are queued than fit into this request */
};

static void take_from_queue(struct heal_server *s, size_t bytes)
{
	struct heal_journal *j = s->healer->journal;
	struct queued_hint q;
	for (size_t at = 0; j != NULL && at < bytes; at += sizeof(q) + q.key_bytes) {
		memcpy(&q, s->hints.p + s->hints_sent + at, sizeof(q));
		if (q.entry != NULL) journal_remove(j, q.entry);
	}
	s->hints_sent += bytes;
	s->healer->hint_bytes -= bytes;
	if (s->hints_sent > 0 && s->hints_sent >= s->hints.n / 2) {
		s->hints.n -= s->hints_sent;
		memmove(s->hints.p, s->hints.p + s->hints_sent, s->hints.n);
		s->hints_sent = 0;
	}
	if (s->hints.n == 0) scratch_trim(&s->hints, KEPT_BYTES);
}

void hints_drop(struct heal_server *s)
{
	take_from_queue(s, s->hints.n - s->hints_sent);
	scratch_fini(&s->hints);
}

static void on_stored(void *ctx, const struct heal_reply *reply)
{
	const struct hint_call call = *(struct hint_call *)ctx;
	struct heal_server *s = reply->server;
	struct slice bytes = reply->is_good ? reply->bytes : SLICE("");
	const uint64_t result = heal_next_number(&bytes);
	free(ctx);
	s->is_sending_hints = false;
	s->refuses_hints = result == 0;
	if (reply->is_good && call.bytes > 0) board_alarm(s->healer->core->heal.board);
	if (s->refuses_hints) {
		s->dropped |= call.dropped;
		return;
	}
	for (struct heal_server *o = s->healer->servers; result == 2 && o != NULL; o = o->next)
		if (call.spared & rack_bit(o->rack) && heal_servers_overlap(s, o))
			__atomic_store_n(&o->entry->wants_compare, true, __ATOMIC_RELAXED);
	__atomic_or_fetch(&s->entry->named, call.named | call.dropped, __ATOMIC_RELAXED);
	s->told_awaited = call.awaited;
	s->told_oldest_us = call.oldest_us;
	s->told_us = core_now(s->healer->core);
	take_from_queue(s, call.bytes);
	if (call.is_full) hints_send(s);
}

static void put_hint(struct heal_args *args, const struct heal_rack *rack, const char *place,
		     uint64_t age_ms, unsigned kinds, struct slice key)
{
	char letters[sizeof(HINT_LETTERS)];
	size_t count = 0;
	for (size_t i = 0; i + 1 < sizeof(letters); i++)
		if (kinds & 1U << i) letters[count++] = HINT_LETTERS[i];
	heal_arg(args, slice_of(rack->name));
	heal_arg(args, slice_of(place));
	heal_arg_number(args, age_ms);
	heal_arg(args, (struct slice){ letters, count });
	heal_arg(args, key);
}

static void put_queued_hints(const struct heal_server *s, struct heal_args *args,
			     struct hint_call *call)
{
	static const char *const places[] = { "note", "report", "spare", "older" };
	const size_t all_bytes = s->hints.n - s->hints_sent;
	for (uint32_t i = 0; i < CALL_HINTS && call->bytes < all_bytes; i++) {
		const char *at = s->hints.p + s->hints_sent + call->bytes;
		struct queued_hint q;
		memcpy(&q, at, sizeof(q));
		const bool may_be_lost = q.start_us != 0 && q.start_us < s->facts.run_us;
		const uint64_t age_ms = q.place == PLACE_OLDER
					    ? (core_now(s->healer->core) - q.start_us) / 1000 + 1
					    : 0;
		put_hint(args, &s->healer->racks[q.rack], places[q.place], age_ms,
			 may_be_lost ? HINT_UNVERIFIED | (q.kinds & HINT_DELETED) : q.kinds,
			 (struct slice){ at + sizeof(q), q.key_bytes });
		if (q.place == PLACE_SPARE) call->spared |= rack_bit(q.rack);
		call->named |= rack_bit(q.rack);
		call->bytes += sizeof(q) + q.key_bytes;
	}
}

/* Append the racks to which this worker has writes in flight, each with the age of the oldest such
 * write. When a rack has no such writes left, we send an empty age, and the server stops awaiting
 * that rack. But those writes may have failed, and the server must get the hints about the failures
 * first. So an empty age is sent only in a request that carries all remaining hints. */
static void put_awaited(const struct heal_server *s, struct heal_args *args, struct hint_call *call)
{
	const struct healer *h = s->healer;
	const bool is_last = call->bytes == s->hints.n - s->hints_sent;
	const uint32_t racks = s->awaited | (is_last ? s->told_awaited : 0);
	call->is_full = !is_last;
	call->awaited = s->awaited | (is_last ? 0 : s->told_awaited);
	call->oldest_us = h->oldest_late_us;
	heal_arg_number(args, (uint64_t)__builtin_popcount(racks));
	RACKS_FOREACH (rack, racks) {
		heal_arg(args, slice_of(h->racks[rack].name));
		if (!(s->awaited & rack_bit(rack))) heal_arg(args, SLICE(""));
		else heal_arg_number(args, (core_now(h->core) - h->oldest_late_us) / 1000);
	}
}

static bool has_news(const struct heal_server *s)
{
	if (s->hints.n > s->hints_sent || s->dropped != 0 || s->awaited != s->told_awaited)
		return true;
	return s->awaited != 0 && (s->told_oldest_us != s->healer->oldest_late_us ||
				   core_now(s->healer->core) - s->told_us >= TELL_AGAIN_US);
}

/* Do not send hints to a server before its first poll, or while it is unreachable. A hint claims
 * that its holder has a certain write. But the server may have restarted and lost that write, and
 * only a poll can detect the restart. */
static bool must_wait(const struct heal_server *s)
{
	return s->facts.polled_us == 0 || s->facts.is_away;
}

void hints_send(struct heal_server *s)
{
	struct heal_args args = { 0 }, hints = { 0 };
	if (!has_news(s) || s->is_sending_hints || s->dest == NULL || must_wait(s)) return;
	struct hint_call *call = xcalloc(1, sizeof(*call));
	put_queued_hints(s, &hints, call);
	call->dropped = s->dropped;
	s->dropped = 0;
	RACKS_FOREACH (rack, call->dropped)
		put_hint(&hints, &s->healer->racks[rack], "flag", 0, HINT_MISSED, SLICE(""));
	heal_arg(&args, slice_of(s->healer->worker));
	heal_arg_unique(&args, s->healer);
	heal_arg(&args, slice_of(s->facts.run_id));
	put_awaited(s, &args, call);
	scratch_puts(&args.text, scratch_slice(&hints.text));
	args.count += hints.count;
	scratch_fini(&hints.text);
	s->is_sending_hints = true;
	heal_call(s, lua_heal_hint, &args, on_stored, call);
}

void hints_flush(struct healer *h)
{
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) hints_send(s);
}

static void on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	hints_flush(owner);
}

void hints_init(struct healer *h)
{
	io_timer_init(&h->hint_timer, &h->core->loop, on_timer, h);
}

/* Add the hint to the journal, so that the next proxy can recreate it after a crash (heal_crash.c).
 * Returns NULL if there is no journal, if the journal is full, or if the hint does not result from
 * a client's write.
 *
 * The journal has entries only for writes, so this function records an imaginary write. From each
 * entry, the next proxy creates hints about the racks that were sent the write, but have not
 * confirmed it. So the entry says that the write was sent to the holder `s` and to the rack
 * q->rack, and that only `s` has confirmed it. That encoding fails if the hint is about the
 * holder's own rack, to mark the holder's value as unverified. In that case the entry says that the
 * write was sent to all racks. The next proxy then marks all other racks as unverified instead. The
 * effect is the same: the key is compared across the racks. */
static struct journal_entry *journal_hint(const struct heal_server *s, const struct queued_hint *q,
					  struct slice key)
{
	const struct healer *h = s->healer;
	if (h->journal == NULL || q->place != PLACE_HINT || q->start_us == 0) return NULL;
	struct journal_entry *e = journal_add(h->journal, key);
	if (e == NULL) return NULL;
	e->start_us = q->start_us;
	e->first_rack = (uint8_t)s->rack;
	e->confirmed = rack_bit(s->rack);
	if (q->kinds & HINT_MISSED) e->proof = PROOF_WRITTEN;
	else e->proof = q->kinds & HINT_CREATED ? PROOF_CREATED : PROOF_NONE;
	e->asked = q->rack == s->rack ? h->all : e->confirmed | rack_bit(q->rack);
	return e;
}

/* One server may use only half of the memory for queued hints. Without that limit, the queue of a
 * dead server, which never shrinks, would leave no memory for the other servers. */
static void queue_hint(struct heal_server *s, struct queued_hint q, struct slice key)
{
	struct healer *h = s->healer;
	if (h->hint_bytes > WAITING_BYTES_MAX ||
	    s->hints.n - s->hints_sent > WAITING_BYTES_MAX / 2) {
		s->dropped |= rack_bit(q.rack);
		return;
	}
	q.entry = journal_hint(s, &q, key);
	scratch_put(&s->hints, &q, sizeof(q));
	scratch_puts(&s->hints, key);
	h->hint_bytes += sizeof(q) + key.n;
	if (!must_wait(s) && !io_timer_armed(&h->hint_timer))
		io_timer_set(&h->hint_timer, GATHER_US);
}

void hints_add(struct healer *h, struct slice key, struct heal_hint hint)
{
	if (hint.holders == 0 || hint.named == 0) return;
	missed_add(h, key, heal_bits(hint.named, hint.kinds));
	RACKS_FOREACH (holder, hint.holders) {
		struct heal_server *s = heal_owner(h, holder, key);
		RACKS_FOREACH (rack, s != NULL ? hint.named : 0)
			queue_hint(s,
				   (struct queued_hint){ hint.start_us, NULL, (uint32_t)key.n,
							 (uint8_t)rack, (uint8_t)hint.kinds,
							 (uint8_t)hint.place },
				   key);
	}
}

bool hints_are_in_flight(const struct healer *h)
{
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->hints.n > 0 && !s->facts.is_away &&
		    (s->is_sending_hints || !s->refuses_hints))
			return true;
	return false;
}
