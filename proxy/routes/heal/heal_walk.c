#include "proxy/routes/heal/heal_walk.h"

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

static bool is_to_scan(const struct heal_walk *w, const struct heal_server *s, uint32_t rack)
{
	if (!heal_server_is_ready(s) || !(w->with & rack_bit(rack))) return false;
	if (w->filled == NULL) return s->leads & rack_bit(rack);
	return rack == s->rack && (s == w->filled || rack != w->filled->rack);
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
	w->has_gaps |= result->left > 0;
	w->has_mended |= result->done > 0;
	go_on(w);
}

static struct heal_batch *batch_of(const struct heal_walk *w, struct slice found)
{
	struct healer *h = w->healer;
	struct heal_batch *b = NULL;
	while (found.n > 0) {
		const struct slice key = heal_next_text(&found);
		const struct slice note = w->filled == NULL ? heal_next_text(&found) : SLICE("");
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
	struct slice elements = reply->is_good ? heal_elements(reply->bytes) : SLICE("");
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
	heal_arg(&args, slice_of(w->filled != NULL ? "" : w->healer->racks[w->rack].name));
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

/* Has a rack taken part that has not lost its data? */
static bool had_whole_source(const struct heal_walk *w)
{
	uint32_t racks = w->with;
	for (const struct heal_server *s = w->healer->servers; s != NULL; s = s->next)
		if (heal_mark_is_of_empty(slice_of(s->mark))) racks &= ~rack_bit(s->rack);
	return racks != 0;
}

/* Without one of the racks the store is filled, but it keeps its mark: that rack may be the only
 * one that has some key. It no longer counts as empty. */
static void end_comparison(const struct heal_walk *w)
{
	struct heal_server *s = w->filled;
	struct heal_args args = { 0 };
	if (w->with != racks_to_compare(s) || (w->has_gaps && w->with == w->healer->all)) return;
	strcpy(s->compared_mark, w->mark);
	s->compared_with = w->with;
	const bool stays = w->with != w->healer->all;
	if (stays && (!heal_mark_is_of_empty(slice_of(w->mark)) || !had_whole_source(w))) return;
	if (stays) s->compared_mark[strlen(w->mark) - strlen(HEAL_MARK_EMPTY)] = '\0';
	heal_arg(&args, SLICE(""));
	heal_arg(&args, slice_of(stays ? s->compared_mark : ""));
	heal_arg(&args, slice_of(w->mark));
	heal_call(s, lua_heal_clear, &args, NULL, on_unmarked, NULL);
}

static bool needs_comparison(const struct heal_server *s)
{
	if (s->mark[0] == '\0' || !s->leads_fill || !heal_server_is_ready(s)) return false;
	const uint32_t with = racks_to_compare(s);
	return with != rack_bit(s->rack) &&
	       (strcmp(s->mark, s->compared_mark) != 0 || (with & ~s->compared_with) != 0);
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
		w->with = racks_to_compare(s);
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
