#include "proxy/routes/heal/heal_poll.h"

#include "common/base/log.h"
#include "common/proto/redis/lua/scripts.h"
#include "proxy/routes/heal/heal_call.h"
#include "proxy/routes/heal/heal_lacks.h"
#include "proxy/routes/heal/heal_request.h"

enum { SILENT_TICKS = 4, FIRST_TICKS = 3, MENDS_FOR_US = 4 * HEAL_TICK_US };

static void send_poll(struct heal_server *s);

static void set_away(struct heal_server *s)
{
	if (s->good_polls > 0) s->healer->era++;
	s->good_polls = 0;
	s->is_away = true;
	s->healer->core->heal.is_wary = true;
}

/* Nobody may have seen the restart of a store, if all proxies have restarted too. */
static void end_first_polls(struct healer *h)
{
	uint32_t with_keys = 0;
	h->is_informed = true;
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->had_keys) with_keys |= rack_bit(s->rack);
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) {
		s->wants_mark |= h->is_whole && s->was_empty && (with_keys & ~rack_bit(s->rack));
		if (s->wants_mark && s->dest != NULL && s->poll_ticks == 0) send_poll(s);
	}
	lacks_update_wary(h->core);
	for (struct heal_write *w; (w = LIST_FIRST(&h->early_writes)) != NULL;) {
		struct fan *f = w->early_fan;
		LIST_REMOVE(w, early);
		w->early_fan = NULL;
		w->judge_again(f);
	}
}

static void take_notes(struct heal_server *s, uint32_t rack, struct slice *reply)
{
	struct healer *h = s->healer;
	s->note_counts[rack] = heal_next_number(reply);
	if (heal_next_number(reply) != 0) s->leads |= rack_bit(rack);
	struct slice keys = heal_next_elements(reply);
	if (s->note_counts[rack] == 0) return;
	h->racks[rack].mended_us = core_now(h->core) + MENDS_FOR_US;
	if (keys.n == 0) lacks_add_any(h, rack);
	while (keys.n > 0) lacks_add(h, rack, heal_next_text(&keys));
}

static void take_reply(struct heal_server *s, struct slice reply)
{
	struct healer *h = s->healer;
	const bool was_marked = s->mark[0] != '\0';
	heal_keep_text(s->run_id, sizeof(s->run_id), heal_next_text(&reply));
	const uint64_t keys = heal_next_number(&reply);
	heal_keep_text(s->mark, sizeof(s->mark), heal_next_text(&reply));
	s->leads_fill = heal_next_number(&reply) != 0;
	if (!h->is_informed && !s->was_polled) {
		s->was_empty = keys == 0;
		s->had_keys = keys > 0;
	}
	if (s->mark[0] != '\0') {
		s->wants_mark = false;
		h->racks[s->rack].mended_us = core_now(h->core) + MENDS_FOR_US;
		h->core->heal.is_wary = true;
	}
	if (was_marked != (s->mark[0] != '\0') && h->core->index == 0)
		log_notice("healing: pool %s, server %s %s", h->racks[s->rack].name, s->name,
			   was_marked
			       ? "is compared, and answers again"
			       : "may have lost keys: other racks answer until it is compared");
	s->leads = 0;
	RACKS_FOREACH (rack, h->all) take_notes(s, rack, &reply);
	s->good_polls += s->good_polls < UINT32_MAX;
}

static void on_poll(void *ctx, const struct heal_reply *reply)
{
	struct heal_server *s = reply->server;
	struct healer *h = ctx;
	s->poll_ticks = 0;
	if (s->dest == NULL) return;
	s->breaks = s->dest->breaks;
	s->is_away = false;
	if (reply->is_good) take_reply(s, heal_elements(reply->bytes));
	else if (reply->is_refused) s->good_polls = 0;
	else set_away(s);
	s->was_polled = true;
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

static void send_poll(struct heal_server *s)
{
	struct healer *h = s->healer;
	struct heal_args args = { 0 };
	heal_arg(&args, slice_of(h->worker));
	heal_arg(&args, slice_of(s->wants_mark ? "other" : h->is_whole ? s->run_id : ""));
	RACKS_FOREACH (rack, h->all) {
		heal_arg(&args, slice_of(h->racks[rack].name));
		heal_arg(&args, slice_of(ability_for(h, rack)));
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

void polls_on_tick(struct healer *h)
{
	if (!h->is_informed && h->ticks >= FIRST_TICKS) end_first_polls(h);
	for (struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->poll_ticks > 0 && s->poll_ticks++ == SILENT_TICKS) set_away(s);
	for (struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->dest != NULL && s->poll_ticks == 0) send_poll(s);
	if (h->core->index == 0) set_gauges(h);
}
