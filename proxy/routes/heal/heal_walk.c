#include "proxy/routes/heal/heal_walk.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/proto/redis/lua/scripts.h"
#include "proxy/routes/heal/heal_batch.h"
#include "proxy/routes/heal/heal_call.h"

/* A batch waits for a second in all, so these settle the pace: up to 16,000 keys a second. */
enum { BATCHES_MAX = 32 };
/* After a walk that has mended nothing, rest one tick for so many scans. */
enum { SCANS_PER_REST = 20, REST_TICKS_MAX = 20 };

struct walk_scan {
	struct heal_walk *walk;
	uint32_t era;
};

static void go_on(struct heal_walk *w);

static void point_at(struct heal_server **place, struct heal_server *s)
{
	if (*place != NULL) (*place)->users--;
	*place = s;
	if (s != NULL) s->users++;
}

static void stop(struct heal_walk *w)
{
	point_at(&w->at, NULL);
	point_at(&w->filled, NULL);
	*w = (struct heal_walk){ .healer = w->healer, .era = w->era };
}

/* --- where to scan --------------------------------------------------------------------------- */

/* In a comparison a server's own rack stands for its keys. Its notes are scanned too: they name
 * deleted keys, and the restarted store must know them. */
static bool is_to_scan(const struct heal_walk *w, const struct heal_server *s, uint32_t rack)
{
	if (!heal_server_is_ready(s)) return false;
	if (w->filled == NULL) return w->with & s->leads & rack_bit(rack);
	if (s->rack == w->filled->rack) return s == w->filled && rack == s->rack;
	return rack == s->rack || (s->note_counts[rack] > 0 && !(w->whole & rack_bit(rack)));
}

static bool scans_notes(const struct heal_walk *w)
{
	return w->filled == NULL || w->rack != w->at->rack;
}

/* Go to the first place to scan, from this server and rack on. */
static void seek(struct heal_walk *w, struct heal_server *s, uint32_t rack)
{
	while (s != NULL && (rack == w->healer->rack_count || !is_to_scan(w, s, rack))) {
		if (rack++ < w->healer->rack_count) continue;
		s = s->next;
		rack = 0;
	}
	point_at(&w->at, s);
	w->rack = rack;
	strcpy(w->cursor, "0");
}

/* The racks in which every server is ready. In its own rack only the restarted server counts. */
static uint32_t racks_to_compare(const struct heal_server *filled)
{
	uint32_t racks = filled->healer->all;
	for (const struct heal_server *s = filled->healer->servers; s != NULL; s = s->next)
		if (s->dest != NULL && s->rack != filled->rack && !heal_server_is_ready(s))
			racks &= ~rack_bit(s->rack);
	return racks;
}

/* --- one scan -------------------------------------------------------------------------------- */

static void on_batch(void *ctx, const struct batch_result *result)
{
	struct heal_walk *w = ctx;
	if (!w->is_running || result->era != w->era) return;
	w->batches--;
	w->has_gaps |= result->left > 0 || (result->unseen & w->whole) != 0;
	w->has_mended |= result->done > 0;
	go_on(w);
}

static struct heal_batch *batch_of(const struct heal_walk *w, struct slice found)
{
	struct healer *h = w->healer;
	struct heal_batch *b = NULL;
	while (found.n > 0) {
		const struct slice key = heal_next_text(&found);
		const struct slice note = scans_notes(w) ? heal_next_text(&found) : SLICE("");
		if (key.p == NULL || resp_key_is_ours(key)) continue;
		if (w->filled != NULL ? heal_owner(h, w->filled->rack, key) != w->filled
				      : !heal_server_is_ready(heal_owner(h, w->rack, key)))
			continue;
		if (b == NULL) b = heal_batch_new(h);
		heal_batch_add(b, key);
		if (w->filled == NULL && heal_owner(h, w->at->rack, key) != w->at)
			heal_batch_add_stray_note(b, w->at, w->rack, note);
	}
	return b;
}

static void on_scan(void *ctx, const struct heal_reply *reply)
{
	const struct walk_scan scan = *(struct walk_scan *)ctx;
	struct heal_walk *w = scan.walk;
	free(ctx);
	if (scan.era != w->healer->era) return;
	struct slice elements = reply->is_good ? resp_elements(reply->bytes) : SLICE("");
	const struct slice cursor = heal_next_text(&elements);
	struct heal_batch *b = batch_of(w, heal_next_elements(&elements));
	w->has_gaps |= cursor.n == 0;
	heal_keep_text(w->cursor, sizeof(w->cursor), cursor);
	if (cursor.n == 0 || slice_eq(cursor, SLICE("0"))) seek(w, w->at, w->rack + 1);
	if (b != NULL) {
		w->batches++;
		heal_batch_start(b, on_batch, w);
	}
	w->is_scanning = false;
	go_on(w);
}

static void send_scan(struct heal_walk *w)
{
	struct walk_scan *scan = xmalloc(sizeof(*scan));
	struct heal_args args = { 0 };
	char count[12];
	*scan = (struct walk_scan){ w, w->era };
	snprintf(count, sizeof(count), "%d", HEAL_BATCH_KEYS);
	heal_arg(&args, slice_of(scans_notes(w) ? w->healer->racks[w->rack].name : ""));
	heal_arg(&args, slice_of(w->cursor));
	heal_arg(&args, slice_of(count));
	w->is_scanning = true;
	w->scans++;
	heal_call(w->at, lua_heal_scan, &args, NULL, on_scan, scan);
}

static void go_on(struct heal_walk *w)
{
	if (w->era == w->healer->era && w->at != NULL && !w->is_scanning &&
	    w->batches < BATCHES_MAX)
		send_scan(w);
}

/* --- beginning and end ----------------------------------------------------------------------- */

static void on_unmarked(void *ctx, const struct heal_reply *reply)
{
	(void)ctx;
	if (!reply->is_good) reply->server->compared_with = 0;
}

/* Has a rack taken part that has all keys? */
static bool had_whole_source(const struct heal_walk *w)
{
	uint32_t racks = w->whole & ~rack_bit(w->filled->rack);
	for (const struct heal_server *s = w->healer->servers; s != NULL; s = s->next)
		if (s->dest != NULL && (!heal_server_is_whole(s) || heal_server_is_filling(s)))
			racks &= ~rack_bit(s->rack);
	return racks != 0;
}

/* Without one of the racks the store is filled, and serves. But it keeps a mark: that rack may be
 * the only one that has some write. */
static void end_comparison(const struct heal_walk *w)
{
	struct heal_server *s = w->filled;
	struct heal_args args = { 0 };
	const bool ends = w->whole == w->healer->all, is_filled = !ends && had_whole_source(w);
	if (w->whole != racks_to_compare(s) || (w->has_gaps && (ends || is_filled))) return;
	strcpy(s->compared_mark, w->mark);
	s->compared_with = w->whole;
	s->compared_servers = w->servers;
	if (!ends && !is_filled) return;
	if (is_filled) {
		const char *time = w->mark + strcspn(w->mark, " ");
		const size_t n = (size_t)(time - w->mark) + strspn(time, " 0123456789");
		snprintf(s->compared_mark, sizeof(s->compared_mark), "%.*s" HEAL_MARK_FILLED,
			 (int)(n > 0 && w->mark[n - 1] == ' ' ? n - 1 : n), w->mark);
	}
	heal_arg(&args, SLICE(""));
	heal_arg(&args, slice_of(is_filled ? s->compared_mark : ""));
	heal_arg(&args, slice_of(w->mark));
	heal_call(s, lua_heal_clear, &args, NULL, on_unmarked, NULL);
}

static uint32_t count_ready(const struct healer *h)
{
	uint32_t count = 0;
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		count += heal_server_is_ready(s);
	return count;
}

static bool needs_comparison(const struct heal_server *s)
{
	const struct healer *h = s->healer;
	if (s->mark[0] == '\0' || !s->leads_fill || !heal_server_is_ready(s)) return false;
	return heal_ready_racks(h) != rack_bit(s->rack) &&
	       (strcmp(s->mark, s->compared_mark) != 0 || count_ready(h) > s->compared_servers ||
		(racks_to_compare(s) & ~s->compared_with) != 0);
}

static void begin(struct heal_walk *w)
{
	struct healer *h = w->healer;
	struct heal_server *s = h->servers;
	w->with = heal_ready_racks(h);
	if (w == &h->filling) {
		while (s != NULL && !needs_comparison(s)) s = s->next;
		if (s == NULL) return;
		point_at(&w->filled, s);
		strcpy(w->mark, s->mark);
		w->whole = racks_to_compare(s);
		w->servers = count_ready(h);
	}
	w->era = h->era;
	seek(w, h->servers, 0);
	w->is_running = w->at != NULL;
	go_on(w);
}

static void walk_on_tick(struct heal_walk *w)
{
	if (w->is_running && w->era != w->healer->era) stop(w);
	if (w->is_running) {
		if (w->at != NULL || w->is_scanning || w->batches > 0) return;
		if (w->filled != NULL) end_comparison(w);
		const uint32_t rest_ticks = w->has_mended ? 0 : w->scans / SCANS_PER_REST;
		stop(w);
		w->rest_ticks = rest_ticks < REST_TICKS_MAX ? rest_ticks : REST_TICKS_MAX;
	}
	if (w->rest_ticks > 0) w->rest_ticks--;
	else begin(w);
}

void walks_on_tick(struct healer *h)
{
	h->mending.healer = h->filling.healer = h;
	walk_on_tick(&h->mending);
	walk_on_tick(&h->filling);
}
