#include "proxy/routes/heal/heal_poll.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/list.h"
#include "common/base/log.h"
#include "common/proto/redis/lua/scripts.h"
#include "proxy/routes/heal/heal_call.h"
#include "proxy/routes/heal/heal_lacks.h"
#include "proxy/routes/heal/heal_notes.h"
#include "proxy/routes/heal/heal_request.h"

enum {
	SILENT_TICKS = 4,
	LARGE_SILENT_TICKS = 60, /* while a large key is mended */
	FIRST_TICKS = 3,
	EMPTY_CHECK_TICKS = 4,
	MENDS_FOR_US = 4 * HEAL_TICK_US,
	/* A restart that only our file tells of counts for so long. Later it is most likely that
	 * we were away, and that others have compared the store. */
	REMEMBERED_S = 3600,
};

static void send_poll(struct heal_server *s);

static void set_silent(struct heal_server *s)
{
	s->is_away = true;
	s->healer->core->heal.is_wary = true;
}

static void set_away(struct heal_server *s)
{
	if (s->good_polls > 0) s->healer->era++;
	s->good_polls = 0;
	set_silent(s);
}

/* Nobody may have seen the restart of a store, if all proxies have restarted too. `only` NULL:
 * any store. */
static void mark_empty_stores(struct healer *h, const struct heal_server *only)
{
	uint32_t with_keys = 0;
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->had_keys) with_keys |= rack_bit(s->rack);
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) {
		if (only != NULL && s != only) continue;
		if (h->is_whole && s->was_empty && (with_keys & ~rack_bit(s->rack))) {
			s->wants_empty_mark = s->mark[0] == '\0';
			s->wants_mark |= s->wants_empty_mark;
			s->was_empty = false;
		}
		if (s->wants_mark && s->dest != NULL && s->poll_ticks == 0) send_poll(s);
	}
}

static void end_first_polls(struct healer *h)
{
	h->is_informed = true;
	mark_empty_stores(h, NULL);
	lacks_update_wary(h->core);
	for (struct heal_write *w; (w = LIST_FIRST(&h->early_writes)) != NULL;) {
		struct fan *f = w->early_fan;
		LIST_REMOVE(w, early);
		w->early_fan = NULL;
		w->judge_again(f);
	}
}

static void take_notes(struct heal_server *s, uint32_t rack, uint64_t time_ms, struct slice *reply)
{
	struct healer *h = s->healer;
	const bool had_notes = s->note_counts[rack] > 0;
	s->note_counts[rack] = heal_next_number(reply);
	if (s->note_counts[rack] == 0) s->clean_ms[rack] = time_ms;
	h->has_news |= had_notes && s->note_counts[rack] == 0;
	if (heal_next_number(reply) != 0) s->leads |= rack_bit(rack);
	struct slice keys = heal_next_elements(reply);
	if (s->note_counts[rack] == 0) return;
	h->racks[rack].mended_us = core_now(h->core) + MENDS_FOR_US;
	if (keys.n == 0) lacks_add_any(h, rack);
	while (keys.n > 0) lacks_add(h, rack, heal_next_text(&keys));
}

/* What began after the last broken connection has reached the new process. Behind another node no
 * connection breaks, and the last failed poll tells the time. */
static uint64_t stamp_of_restart(const struct heal_server *s)
{
	const bool has_broken = s->has_broken || s->breaks != s->dest->breaks;
	const uint64_t down_us = has_broken ? s->dest->broken_us : s->failed_us;
	const uint64_t ago_us = down_us != 0 ? core_now(s->healer->core) - down_us : 0;
	return heal_stamp_at((clock_wall_us() - ago_us) / 1000, false);
}

static void take_reply(struct heal_server *s, struct slice reply)
{
	struct healer *h = s->healer;
	const bool was_marked = s->mark[0] != '\0';
	const struct slice run_id = heal_next_text(&reply);
	const bool has_all = heal_next_number(&reply) != 0;
	if (s->run_id[0] != '\0' && !slice_eq(run_id, slice_of(s->run_id)))
		s->lost_stamp = has_all ? 0 : stamp_of_restart(s);
	h->has_news |= !s->has_answered || !slice_eq(run_id, slice_of(s->run_id));
	heal_keep_text(s->run_id, sizeof(s->run_id), run_id);
	const uint64_t keys = heal_next_number(&reply), time_ms = heal_next_number(&reply);
	heal_keep_text(s->mark, sizeof(s->mark), heal_next_text(&reply));
	s->leads_fill = heal_next_number(&reply) != 0;
	/* A server that joins a ring later does not count: it is empty until keys move there. */
	const bool is_first = !s->has_answered && (!h->is_informed || s->is_of_start);
	if (is_first) s->had_keys = keys > 0;
	s->was_empty = keys == 0 && (is_first || s->was_empty);
	s->has_answered = true;
	if (s->mark[0] != '\0') {
		if (s->has_asked_for_mark) s->wants_mark = s->wants_empty_mark = false;
		h->racks[s->rack].mended_us = core_now(h->core) + MENDS_FOR_US;
		h->core->heal.is_wary = true;
	}
	if (was_marked != (s->mark[0] != '\0') && h->core->index == 0)
		log_notice("healing: pool %s, server %s %s", h->racks[s->rack].name, s->name,
			   was_marked
			       ? "is compared, and answers again"
			       : "may have lost keys: other racks answer until it is compared");
	s->leads = 0;
	RACKS_FOREACH (rack, h->all) take_notes(s, rack, time_ms, &reply);
	s->good_polls += s->good_polls < UINT32_MAX;
	if (!is_first || !h->is_informed) return;
	mark_empty_stores(h, s);
	/* Its keys may be newer than our last look at the other stores. */
	h->empty_check_ticks = EMPTY_CHECK_TICKS;
}

static void on_poll(void *ctx, const struct heal_reply *reply)
{
	struct heal_server *s = reply->server;
	struct healer *h = ctx;
	s->poll_ticks = 0;
	if (s->dest == NULL) return;
	s->is_away = false;
	if (reply->is_good) take_reply(s, resp_elements(reply->bytes));
	else if (reply->is_refused) s->good_polls = 0;
	else set_away(s);
	s->has_broken = !reply->is_good && (s->has_broken || s->breaks != s->dest->breaks);
	s->failed_us = reply->is_good ? 0 : core_now(h->core);
	s->breaks = s->dest->breaks;
	s->was_polled = true;
	notes_send(s);
	if (h->is_informed) return;
	for (s = h->servers; s != NULL; s = s->next)
		if (s->dest != NULL && !s->was_polled) return;
	end_first_polls(h);
}

/* A worker whose writes still wait for a rack keeps its lease, so that no mend overtakes them. */
static const char *ability_for(const struct healer *h, uint32_t rack)
{
	const char *ability = "0";
	for (uint32_t i = 0; i < h->racks[rack].root->pool->spec->server_count; i++) {
		const struct heal_server *s = h->racks[rack].servers[i];
		if (!s->is_away) return "2";
		if (s->poll_ticks > 1) ability = "1";
	}
	return ability;
}

static void put_number(struct heal_args *args, uint64_t number)
{
	char digits[24];
	snprintf(digits, sizeof(digits), "%" PRIu64, number);
	heal_arg(args, slice_of(digits));
}

/* What counts as a restart: `known` and `young_s` of heal_poll.lua. */
static void put_known_run(const struct heal_server *s, struct heal_args *args)
{
	const struct healer *h = s->healer;
	const uint64_t our_s = (uint64_t)h->ticks * HEAL_TICK_US / 1000000;
	if (s->wants_mark) {
		heal_arg(args, slice_of(s->wants_empty_mark ? "empty" : "other"));
		heal_arg(args, SLICE(""));
	} else if (!h->is_whole || s->has_answered) {
		heal_arg(args, slice_of(h->is_whole ? s->run_id : ""));
		heal_arg(args, SLICE(""));
	} else if (s->run_id[0] != '\0') {
		heal_arg(args, slice_of(s->run_id));
		put_number(args, our_s + REMEMBERED_S);
	} else {
		/* It was away at our start, so it has restarted if it is younger than we are. */
		heal_arg(args, slice_of(s->is_of_start && our_s > 1 ? "unseen" : ""));
		put_number(args, our_s > 1 ? our_s - 1 : 0);
	}
}

static void send_poll(struct heal_server *s)
{
	struct healer *h = s->healer;
	struct heal_args args = { 0 };
	s->has_asked_for_mark = s->wants_mark;
	s->is_of_start |= !h->is_informed;
	heal_arg(&args, slice_of(h->worker));
	put_known_run(s, &args);
	RACKS_FOREACH (rack, h->all) {
		heal_arg(&args, slice_of(h->racks[rack].name));
		heal_arg(&args, slice_of(ability_for(h, rack)));
		put_number(&args, s->clean_ms[rack]);
	}
	s->poll_ticks = 1;
	heal_call(s, lua_heal_poll, &args, NULL, on_poll, h);
}

/* Several racks hold the same note, so the rack with the most counts. */
static void set_gauges(const struct healer *h)
{
	RACKS_FOREACH (rack, h->all) {
		uint64_t held[HEAL_RACKS_MAX] = { 0 }, most = 0, marked = 0;
		for (const struct heal_server *s = h->servers; s != NULL; s = s->next) {
			if (s->dest == NULL) continue;
			held[s->rack] += s->note_counts[rack];
			if (held[s->rack] > most) most = held[s->rack];
			marked += s->rack == rack && (s->mark[0] != '\0' || s->wants_mark);
		}
		uint64_t *m = h->racks[rack].root->pool->stats->slots[0].m;
		metric_set(&m[POOL_lacking_keys], most);
		metric_set(&m[POOL_uncompared_servers], marked);
	}
}

static bool are_polls_answered(const struct healer *h)
{
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->poll_ticks > 0 && !s->is_away) return false;
	return true;
}

void polls_on_tick(struct healer *h)
{
	if (!h->is_informed && h->ticks >= FIRST_TICKS) end_first_polls(h);
	if (h->empty_check_ticks > 0 && are_polls_answered(h) && --h->empty_check_ticks == 0)
		mark_empty_stores(h, NULL);
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) {
		const uint32_t ticks = s->poll_ticks > 0 ? s->poll_ticks++ : 0;
		if (ticks >= (h->large.is_running ? LARGE_SILENT_TICKS : SILENT_TICKS)) set_away(s);
		else if (ticks >= SILENT_TICKS) set_silent(s);
	}
	for (struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->dest != NULL && s->poll_ticks == 0) send_poll(s);
	if (h->core->index == 0) set_gauges(h);
}
