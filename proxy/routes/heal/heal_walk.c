/* Scans servers for the keys to repair, fill or compare. */
#include "proxy/routes/heal/heal_walk.h"

#include <stdlib.h>

#include "common/proto/redis/lua/scripts.h"
#include "proxy/routes/heal/heal_batch.h"
#include "proxy/routes/heal/heal_call.h"
#include "proxy/routes/heal/heal_hints.h"

enum {
	/* The most batches that a walk has in progress. A batch has about 512 keys and takes one or
	 * two seconds, so this limits the rate to about 16,000 keys a second. */
	BATCHES_MAX = 64,
	SCAN_FAILURES_MAX = 10 * HEAL_TICKS_PER_S,
	/* After a walk that resolves no hint, the pause before the next walk doubles, up to
	 * REST_TICKS_MAX. On top of that, the pause grows by REST_PER_WORK times the time that the
	 * servers have worked for the walk. */
	REST_TICKS_MAX = 20 * HEAL_TICKS_PER_S,
	REST_PER_WORK = 20,
	OLD_MARK_MS = 2000,
	SCAN_US = 5000, /* the working time that is assumed for one scan request */
	/* A walk scans a server in numbered parts. Part 0 is the server's keys. Then come two parts
	 * for each rack: the server's hints about that rack, and its reports about that rack. */
	PART_KEYS = 0,
};

static void go_on(struct heal_walk *w);

static void point_at(struct heal_server **place, struct heal_server *s)
{
	if (*place != NULL) (*place)->users--;
	*place = s;
	if (s != NULL) s->users++;
}

/* --- where to scan --------------------------------------------------------------------------- */

static uint32_t rack_of_part(uint32_t part)
{
	return (part - 1) / 2;
}

static bool has_reports(uint32_t part)
{
	return part % 2 == 0;
}

/* True if the walk must scan this part of `s`. Besides the other racks' keys, filling scans two
 * more things:
 * - The other racks' hints. The target must get a copy of each hint. A scan of the keys alone would
 *   miss the hints of deleted keys.
 * - The target's own keys. A write may have created a key there that the other racks do not
 *   have. */
static bool is_to_scan(const struct heal_walk *w, const struct heal_server *s, uint32_t part)
{
	if (!heal_server_is_ready(s)) return false;
	if (w->job != JOB_STRAYS && !heal_servers_overlap(s, w->target)) return false;
	if (part == PART_KEYS)
		return w->job == JOB_COMPARE ||
		       (w->job == JOB_FILL &&
			(s != w->target || (w->first != 0 && !strstr(w->mark, HEAL_MARK_RANGE))));
	const uint32_t rack = rack_of_part(part);
	if (!((has_reports(part) ? s->facts.reported : s->facts.hinted) & rack_bit(rack)))
		return false;
	if (w->job == JOB_STRAYS) return true;
	if (w->job == JOB_FILL) return rack != w->target->rack && s != w->target;
	return rack == w->target->rack && w->job == (has_reports(part) ? JOB_REPORTS : JOB_HINTS);
}

static bool is_first(const struct heal_walk *w, const struct heal_server *s)
{
	return (w->first & rack_bit(s->rack)) != 0;
}

/* Returns the next server to scan. `after` is the server that was just scanned, or NULL at the
 * start of the walk. The servers of the rack w->first come before all others. */
static struct heal_server *next_server(const struct heal_walk *w, const struct heal_server *after)
{
	const bool is_in_first = after == NULL || is_first(w, after);
	struct heal_server *s = after != NULL ? after->next : w->target->healer->servers;
	while (s != NULL && is_first(w, s) != is_in_first) s = s->next;
	if (s != NULL || !is_in_first) return s;
	for (s = w->target->healer->servers; s != NULL && is_first(w, s);) s = s->next;
	return s;
}

/* Advance to the next part that must be scanned, starting at this server and part. Two batches must
 * not work on the same key at once. So if the next part may repeat keys that were already scanned,
 * the walk first waits for its running batches. Keys may repeat when the walk enters another rack,
 * and when filling reaches a list of hints. */
static void seek(struct heal_walk *w, struct heal_server *s, uint32_t part)
{
	const uint32_t parts = 1 + 2 * w->target->healer->rack_count;
	while (s != NULL && (part == parts || !is_to_scan(w, s, part))) {
		w->has_gap |= w->job >= JOB_FILL && w->whole & rack_bit(s->rack) &&
			      !heal_server_is_ready(s) && heal_servers_overlap(s, w->target);
		if (part++ < parts) continue;
		s = next_server(w, s);
		part = PART_KEYS;
	}
	w->must_drain = s != NULL && w->at != NULL &&
			(s->rack != w->at->rack || (w->job == JOB_FILL && part != PART_KEYS));
	point_at(&w->at, s);
	w->part = part;
	strcpy(w->cursor, "0");
}

/* --- one scan -------------------------------------------------------------------------------- */

static void on_batch(void *ctx, struct batch_result result)
{
	struct heal_walk *w = ctx;
	w->batches--;
	w->busy_us += result.busy_us;
	w->has_gap |= result.has_gap;
	w->has_settled |= result.has_settled;
	go_on(w);
}

/* Move a stray hint to its key's new server. Healing looks for a key's hints only on the key's
 * current servers, so it would never see the stray. */
static void move_hint(const struct heal_walk *w, struct slice key, struct slice hint,
		      struct heal_args *clears)
{
	struct healer *h = w->at->healer;
	if (!heal_server_is_ready(heal_owner(h, w->at->rack, key))) return;
	const unsigned kinds = heal_hint_kinds(hint, slice_of(w->at->facts.run_id));
	hints_add(h, key,
		  (struct heal_hint){ rack_bit(w->at->rack), rack_bit(rack_of_part(w->part)), kinds,
				      has_reports(w->part) ? PLACE_REPORT : PLACE_HINT, 0 });
	heal_arg_clear(clears, h, "note", rack_of_part(w->part), key, hint);
}

static struct heal_batch *batch_of(const struct heal_walk *w, struct slice found)
{
	struct healer *h = w->at->healer;
	const bool has_keys = w->part == PART_KEYS;
	const struct batch_task task = {
		.job = w->job,
		/* Filling scans a server's keys before its hints. So a key that is found through a
		 * hint may have been handled already. */
		.is_repeat = w->is_repeat || !has_keys,
		.mark = w->mark,
		.target = w->target->rack,
		.source = has_keys && w->job == JOB_FILL && w->at != w->target ? w->at->rack
									       : HEAL_NO_SOURCE,
		.known = has_keys && w->first != 0 && !is_first(w, w->at)
			     ? (uint32_t)__builtin_ctz(w->first)
			     : HEAL_NO_SOURCE,
	};
	struct heal_batch *b = NULL;
	struct heal_args clears = { 0 };
	while (found.n > 0) {
		const struct slice key = heal_next_text(&found);
		const struct slice hint = has_keys ? SLICE("") : heal_next_text(&found);
		if (key.p == NULL || resp_key_is_ours(key)) continue;
		if (heal_owner(h, w->at->rack, key) != w->at) {
			if (!has_keys) move_hint(w, key, hint, &clears);
		} else if (w->job != JOB_STRAYS && heal_owner(h, task.target, key) == w->target) {
			if (b == NULL) b = heal_batch_new(h, task);
			heal_batch_add(b, key);
		}
	}
	if (clears.count > 0) heal_call(w->at, lua_heal_clear, &clears, NULL, NULL);
	return b;
}

static void on_scan(void *ctx, const struct heal_reply *reply)
{
	struct heal_walk *w = ctx;
	struct slice elements = reply->is_good ? resp_elements(reply->bytes) : SLICE("");
	const struct slice cursor = heal_next_text(&elements);
	w->is_scanning = false;
	/* Give up the walk if the ring has changed, or if the scanned server has restarted. A
	 * restart makes the scan's cursor invalid. */
	w->has_gap |= w->era != w->target->healer->era || w->at->facts.run_us > w->began_us;
	if (w->has_gap || cursor.n == 0) return; /* the timer retries the scan, or ends the walk */
	struct heal_batch *b = batch_of(w, heal_next_elements(&elements));
	w->failures = 0;
	heal_keep_text(w->cursor, sizeof(w->cursor), cursor);
	if (slice_eq(cursor, SLICE("0"))) seek(w, w->at, w->part + 1);
	if (b != NULL) {
		if (w->job == JOB_FILL && w->full != 0) w->target->walked_ms = w->marked_ms;
		w->batches++;
		heal_batch_start(b, on_batch, w);
	}
	go_on(w);
}

static void go_on(struct heal_walk *w)
{
	struct heal_args args = { 0 };
	struct scratch hash = { 0 };
	w->has_gap |= w->era != w->target->healer->era || w->failures > SCAN_FAILURES_MAX;
	if (w->has_gap || w->at == NULL || w->is_scanning ||
	    w->batches >= (w->must_drain ? 1 : BATCHES_MAX))
		return;
	if (w->part != PART_KEYS)
		scratch_printf(&hash, "%s%s",
			       has_reports(w->part) ? REDIS_REPORTS_PREFIX : REDIS_HINTS_PREFIX,
			       w->at->healer->racks[rack_of_part(w->part)].name);
	heal_arg(&args, scratch_slice(&hash));
	heal_arg(&args, slice_of(w->cursor));
	heal_arg_number(&args, HEAL_BATCH_KEYS);
	scratch_fini(&hash);
	w->must_drain = false;
	w->is_scanning = true;
	w->failures++;
	w->busy_us += SCAN_US;
	heal_call(w->at, lua_heal_scan, &args, on_scan, w);
}

/* --- removing a mark ------------------------------------------------------------------------- */

/* Returns the racks that can take part in a walk for `target`. In such a rack, every server that
 * shares keys with the target is ready. `*full_out` is set to the subset that can be a source. That
 * subset excludes the target's rack, and the racks that are being filled. */
static uint32_t whole_racks(const struct heal_server *target, uint32_t *full_out)
{
	uint32_t whole = target->healer->all, filling = 0;
	for (const struct heal_server *s = target->healer->servers; s != NULL; s = s->next) {
		if (!heal_servers_overlap(s, target)) continue;
		if (!heal_server_is_ready(s)) whole &= ~rack_bit(s->rack);
		if (heal_server_is_filling(s)) filling |= rack_bit(s->rack);
	}
	*full_out = whole & ~filling & ~rack_bit(target->rack);
	return whole;
}

/* `holder` is a server with a flag about the target's rack. The flag applies to every server of
 * that rack that shares keys with `holder`. Returns true if `target` is the only one of them. */
static bool flag_names_only(const struct heal_server *holder, const struct heal_server *target)
{
	for (const struct heal_server *s = holder->healer->servers; s != NULL; s = s->next)
		if (s->rack == target->rack && heal_servers_overlap(s, holder) != (s == target))
			return false;
	return true;
}

/* Call it when the target has been filled. The target now has the writes that it missed, so delete
 * the other servers' flags that apply only to the target. The target also inherits their flags
 * about other racks, because it has copied the writes that those racks have missed. */
static void settle_flags(struct heal_server *target)
{
	struct healer *h = target->healer;
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) {
		struct heal_args args = { 0 };
		if (!heal_server_is_ready(s) || !heal_servers_overlap(s, target)) continue;
		target->dropped |= s->facts.flagged & ~rack_bit(target->rack) & ~rack_bit(s->rack);
		if (s->flag_before_fill == NULL || !flag_names_only(s, target)) continue;
		char *field = xasprintf(HEAL_FLAG_FIELD "%s", h->racks[target->rack].name);
		heal_arg_clear(&args, h, "field", HEAL_RACKS_MAX, slice_of(field),
			       slice_of(s->flag_before_fill));
		heal_call(s, lua_heal_clear, &args, NULL, NULL);
		free(field);
	}
}

/* True if some source has not been polled since the walk ended. A source may have restarted empty
 * during the walk, which would leave the target incomplete. We wait for the poll because it shows
 * such a restart. */
static bool awaits_polls(const struct heal_walk *w)
{
	for (const struct heal_server *s = w->target->healer->servers; s != NULL; s = s->next)
		if (w->full & rack_bit(s->rack) && heal_servers_overlap(s, w->target) &&
		    s->facts.polled_us < w->done_us)
			return true;
	return false;
}

static bool has_full_source(const struct heal_walk *w)
{
	uint32_t full = w->full;
	for (const struct heal_server *s = w->target->healer->servers; s != NULL; s = s->next)
		if (s->facts.is_filling && heal_servers_overlap(s, w->target))
			full &= ~rack_bit(s->rack);
	return full != 0;
}

/* Remove the target's mark at the end of a walk. If too few racks have taken part, keep the mark
 * and return false. A comparison needs all racks. Filling needs one source rack that is not being
 * filled itself.
 *
 * After filling, the target must still be compared in two cases: some racks did not take part, or
 * the target was filled because it had taken over more keys (HEAL_MARK_RANGE). The target's mark is
 * then replaced by a mark for comparing. With that mark the server answers clients' reads again,
 * which it does not while it is marked for filling. The comparison runs once all racks are up. */
static bool end_mark(const struct heal_walk *w)
{
	struct heal_args args = { 0 };
	struct slice next = SLICE("");
	const bool has_all = w->whole == w->target->healer->all;
	if (!has_all && (w->job != JOB_FILL || !has_full_source(w))) return false;
	if (!has_all || (w->job == JOB_FILL && strstr(w->mark, HEAL_MARK_RANGE) != NULL))
		next = (struct slice){ w->mark, strlen(w->mark) - strlen(HEAL_MARK_EMPTY) };
	if (w->job == JOB_FILL) settle_flags(w->target);
	heal_arg_clear(&args, w->target->healer, "mark", HEAL_RACKS_MAX, next, slice_of(w->mark));
	heal_call(w->target, lua_heal_clear, &args, NULL, NULL);
	w->target->is_due = true;
	return true;
}

/* --- beginning and end ----------------------------------------------------------------------- */

static bool is_out_of_reach(const struct heal_server *s)
{
	return s->dest != NULL && !s->dest->server->spec->ejected && !heal_server_is_ready(s);
}

static void end_strays(struct healer *h, uint32_t era)
{
	uint32_t racks = h->all;
	h->tidy_era = era + 1;
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (is_out_of_reach(s)) racks &= ~rack_bit(s->rack);
	RACKS_FOREACH (rack, racks) h->racks[rack].tidy_ring = h->racks[rack].ring;
}

/* True if a hint may still be on the former server of its key. Repairs must then wait, because that
 * hint may be the only evidence that a source has missed a write. Repairs wait even if the former
 * server is unreachable. */
static bool has_strays(const struct healer *h)
{
	if (h->own_store != NULL) return false;
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (is_out_of_reach(s) && h->racks[s->rack].tidy_ring != h->racks[s->rack].ring &&
		    (!s->has_answered || (s->facts.hinted | s->facts.reported) != 0))
			return true;
	return h->tidy_era != h->era + 1;
}

static void end(struct heal_walk *w, enum heal_job kind)
{
	struct heal_server *s = w->target;
	struct healer *h = s->healer;
	uint32_t *ticks = &s->rests[kind].ticks, *until = &s->rests[kind].until;
	if (kind == JOB_STRAYS) {
		h->tidy_era = 0;
		if (!w->has_gap && !w->is_outdated) end_strays(h, w->era);
	} else if (kind == JOB_FILL) {
		/* If too few racks took part, repeating the walk now would have the same result. So
		 * wait until another server returns, or has been filled. */
		const bool is_stuck = !w->has_gap && !end_mark(w) && !w->is_outdated;
		*until = is_stuck ? UINT32_MAX : h->ticks + 2 * HEAL_TICKS_PER_S;
	} else if (w->has_settled || w->is_outdated) {
		*ticks = 0;
		*until = h->ticks + HEAL_TICKS_PER_S / 2;
	} else {
		*ticks =
		    *ticks < REST_TICKS_MAX / 2 ? 2 * *ticks + HEAL_TICKS_PER_S : REST_TICKS_MAX;
		*until = h->ticks + *ticks + (uint32_t)(REST_PER_WORK * w->busy_us / HEAL_TICK_US);
	}
	point_at(&w->at, NULL);
	point_at(&w->target, NULL);
}

/* Returns a set with the rack to scan first. Filling starts with a rack that can be a source, if
 * possible in the target's site (data center). All other jobs start with the target's rack. */
static uint32_t first_rack(const struct heal_walk *w)
{
	const uint32_t near = w->full & heal_site_of(w->target->healer, w->target->rack);
	if (w->job != JOB_FILL) return rack_bit(w->target->rack);
	return near != 0 ? near & -near : w->full & -w->full;
}

/* True if a server that shares keys with the target is being filled. A comparison waits until that
 * server has been filled, because an incomplete server cannot confirm the target's values. */
static bool has_empty_peer(const struct heal_server *target)
{
	for (const struct heal_server *s = target->healer->servers; s != NULL; s = s->next)
		if (heal_servers_overlap(s, target) &&
		    heal_mark_is_of_empty(slice_of(s->facts.mark)))
			return true;
	return false;
}

static void begin(struct heal_walk *w, enum heal_job kind, struct heal_server *target)
{
	struct healer *h = target->healer;
	*w = (struct heal_walk){ .job = kind, .era = h->era, .began_us = core_now(h->core) };
	w->whole = whole_racks(target, &w->full);
	if (kind == JOB_FILL && !heal_mark_is_of_empty(slice_of(target->facts.mark))) {
		if (target->facts.mark[0] == '\0' || w->whole != h->all || has_empty_peer(target))
			return;
		w->job = JOB_COMPARE;
	}
	for (struct heal_server *s = h->servers; w->job == JOB_FILL && s != NULL; s = s->next) {
		free(s->flag_before_fill);
		s->flag_before_fill =
		    s->flags[target->rack] != NULL ? xstrdup(s->flags[target->rack]) : NULL;
	}
	uint64_t marked_ms = 0;
	slice_number_after(slice_of(target->facts.mark), " ", &marked_ms);
	/* The walk is a repeat if an earlier walk may already have copied keys since the target got
	 * its mark. That is possible if the mark was set before this proxy started. It is also
	 * possible if the mark is older than the server's last restart; the server has then loaded
	 * the mark from a snapshot. In both cases we do not know how far filling has got, or which
	 * sources have restarted since. */
	const uint64_t known_us =
	    h->began_us > target->facts.run_us ? h->began_us : target->facts.run_us;
	w->is_repeat =
	    marked_ms == target->walked_ms ||
	    marked_ms + OLD_MARK_MS < (clock_wall_us() - (core_now(h->core) - known_us)) / 1000;
	w->marked_ms = marked_ms;
	strcpy(w->mark, target->facts.mark);
	point_at(&w->target, target);
	w->first = first_rack(w);
	seek(w, next_server(w, NULL), PART_KEYS);
	if (w->at == NULL && kind < JOB_FILL) point_at(&w->target, NULL);
}

static void walk_on_tick(struct healer *h, enum heal_job kind)
{
	struct heal_walk *w = &h->walks[kind];
	/* A hint may be the only evidence that a source has missed a write. So before a walk
	 * begins, two kinds of hints must be in place:
	 * - If a proxy has crashed, heal_crash.c creates hints for the writes that were in flight.
	 *   That work is unfinished while `peers_asked` is above 0.
	 * - After a ring change, JOB_STRAYS moves the strays to their keys' new servers. */
	const bool is_tidy = h->own_store != NULL || h->tidy_era == h->era + 1;
	const bool may_begin =
	    h->is_informed && h->peers_asked == 0 && is_tidy != (kind == JOB_STRAYS);
	for (struct heal_server *s = h->servers; may_begin && s != NULL && w->target == NULL;
	     s = s->next)
		if (s->leads && s->rests[kind].until <= h->ticks && heal_server_is_ready(s))
			begin(w, kind, s);
	if (w->target == NULL) return;
	const struct heal_server *target = w->target;
	w->has_gap |= target->dest == NULL || (!target->facts.is_away && !target->leads) ||
		      (kind == JOB_FILL && strcmp(w->mark, target->facts.mark) != 0);
	go_on(w);
	if (w->batches > 0 || w->is_scanning) return;
	if (w->at == NULL && w->done_us == 0) w->done_us = core_now(h->core);
	/* Give the servers up to 2 s to store the walk's hints before the mark is removed. */
	const bool waits =
	    kind >= JOB_FILL && (hints_are_in_flight(h) ||
				 (w->job == JOB_FILL && w->whole != h->all && awaits_polls(w)));
	if (w->has_gap || (w->at == NULL && (!waits || ++w->failures > 2 * HEAL_TICKS_PER_S)))
		end(w, kind);
}

/* Start and advance the walks. Whenever a server becomes ready, or has been filled, cancel all
 * pauses between walks, because a new walk may now succeed where the last one did not. */
void walks_on_tick(struct healer *h)
{
	bool has_work = false, is_back = false;
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next) has_work |= s->leads;
	for (struct heal_server *s = h->servers; (has_work || h->had_work) && s != NULL;
	     s = s->next) {
		const bool is_ready = heal_server_is_ready(s);
		const bool is_full = is_ready && !heal_server_is_filling(s);
		is_back |= (is_ready && !s->was_ready) || (is_full && !s->was_full);
		s->was_ready = is_ready;
		s->was_full = is_full;
	}
	if (is_back) h->tidy_era = 0;
	for (enum heal_job kind = JOB_HINTS; kind <= JOB_STRAYS; kind++) {
		for (struct heal_server *s = h->servers; (is_back || h->had_work) && s != NULL;
		     s = s->next)
			if (is_back || !s->leads) s->rests[kind].until = s->rests[kind].ticks = 0;
		h->walks[kind].is_outdated |= is_back;
		if (has_work || h->walks[kind].target != NULL) walk_on_tick(h, kind);
	}
	h->had_work = has_work;
	h->has_strays = !has_work || has_strays(h);
}
