/* Polls the servers, and reads their answers. A tick is 250 ms. */
#include "proxy/routes/heal/heal_poll.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/proto/redis/lua/scripts.h"
#include "proxy/routes/heal/heal_call.h"
#include "proxy/routes/heal/heal_missed.h"
#include "proxy/routes/heal/heal_hints.h"
#include "proxy/routes/heal/heal_status.h"

enum {
	/* A server that leaves a poll unanswered for this long is unreachable. */
	SILENT_TICKS = 2 * HEAL_TICKS_PER_S,
	/* The longest wait for the first polls after a start. */
	FIRST_TICKS = 3 * HEAL_TICKS_PER_S / 2,
	BUSY_TICKS = HEAL_TICKS_PER_S / 2,  /* between two polls while there is work */
	CALM_TICKS = HEAL_TICKS_PER_S,	    /* between two polls otherwise */
	TELL_TICKS = 10 * HEAL_TICKS_PER_S, /* between two notifications to another node */
};

static void publish(struct heal_server *s)
{
	s->facts.is_filling =
	    s->wanted_mark >= WANT_FILL || heal_mark_is_of_empty(slice_of(s->facts.mark));
	board_write(s->entry, &s->facts);
}

void polls_want_mark(struct heal_server *s, enum heal_wanted_mark wanted_mark)
{
	if (s->healer->core->index != 0 || !s->healer->is_whole || wanted_mark <= s->wanted_mark)
		return;
	s->wanted_mark = wanted_mark;
	s->healer->core->heal.is_wary = true;
	publish(s);
}

static bool names_racks(const struct heal_server *s)
{
	return (s->facts.hinted | s->facts.reported | s->facts.flagged) != 0;
}

/* --- what a server answers ------------------------------------------------------------------- */

static void forget_list(struct heal_server *s)
{
	heal_facts_set_list(&s->facts, NULL);
	s->facts.of_all_keys = 0;
	s->version[0] = '\0';
}

/* True if `rack` is in the same site as `s`. A flag or a report on `s` can make other racks answer
 * in place of `rack`, but only within one site. Flags and reports may last for days, and reads must
 * not go to a distant site for that long. */
static bool is_in_site(const struct heal_server *s, uint32_t rack)
{
	return (heal_site_of(s->healer, rack) & rack_bit(s->rack)) != 0;
}

/* Call this if `s` has a flag about `rack`, or has more hints about `rack` than a poll can return.
 * We then do not know which keys are affected, so the result applies to all keys of `s`. The result
 * is one of these two, encoded by heal_bits():
 * - HINT_MISSED: `rack` has missed writes, so other racks answer all reads of those keys.
 * - HINT_UNVERIFIED: `rack` may differ from the other racks.
 *
 * `has_missed` is true if the flag or the hints are about missed writes. Even then, the result is
 * only HINT_UNVERIFIED if `s` is a poor substitute for `rack`. That is so in two cases:
 * - `s` is in another site.
 * - `s` evicts keys. If clients normally read a key only from `rack`, that key looks unused to `s`,
 *   so `s` has probably evicted it. */
static uint64_t bits_of_all_keys(const struct heal_server *s, bool evicts, uint32_t rack,
				 bool has_missed)
{
	const bool yields = has_missed && !evicts && is_in_site(s, rack);
	return heal_bits(rack_bit(rack), yields ? HINT_MISSED : HINT_UNVERIFIED);
}

/* Add the hints or reports that `s` holds about `rack` to s->facts.list. The server has `count` of
 * them. `pairs` has their keys and values, or only a sample if there are too many. If `pairs` is
 * only a sample, returns the result of bits_of_all_keys(). Otherwise returns 0. */
static uint64_t take_list(struct heal_server *s, bool evicts, uint32_t rack, enum hint_place place,
			  uint64_t count, struct slice pairs)
{
	const bool is_far_report = place == PLACE_REPORT && !is_in_site(s, rack);
	uint64_t listed = 0, lacking = 0;
	for (; pairs.n > 0; listed++) {
		const struct slice key = heal_next_text(&pairs);
		unsigned kinds = heal_hint_kinds(heal_next_text(&pairs), slice_of(s->facts.run_id));
		if (kinds == HINT_OLD && s->settled & rack_bit(rack)) kinds = HINT_UNVERIFIED;
		if (is_far_report && !(kinds & HINT_OLD)) kinds = HINT_UNVERIFIED;
		if (s->facts.list == NULL) {
			s->facts.list = xcalloc(1, sizeof(*s->facts.list));
			s->facts.list->refs = 1;
		}
		/* If the holder evicts keys, it may have evicted this key before the write. After a
		 * write such as HSET, the holder then has only part of the value. So the holder
		 * itself counts as unverified. That does not apply if the write replaced the whole
		 * key. */
		const bool is_whole = !evicts || kinds & (HINT_REPLACED | HINT_OLD | HINT_CREATED);
		key_table_add(&s->facts.list->keys, key_table_digest(key),
			      heal_bits(rack_bit(rack), kinds) |
				  (is_whole ? 0 : heal_bits(rack_bit(s->rack), HINT_UNVERIFIED)));
		lacking += (uint32_t)heal_bits(1, kinds);
	}
	return listed < count ? bits_of_all_keys(s, evicts, rack, 2 * lacking >= listed) : 0;
}

static void take_racks(struct heal_server *s, struct slice reply)
{
	struct heal_facts *facts = &s->facts;
	const bool evicts = heal_next_number(&reply) != 0;
	const struct slice version = heal_next_text(&reply);
	const bool is_new = version.n == 0 || !slice_eq(version, slice_of(s->version));
	if (is_new) forget_list(s);
	heal_keep_text(s->version, sizeof(s->version), version);
	facts->hinted = facts->reported = facts->flagged = 0;
	RACKS_FOREACH (rack, s->healer->all) {
		const struct slice flag = heal_next_text(&reply);
		const uint64_t hints = s->hint_counts[rack] = heal_next_number(&reply);
		const struct slice hint_pairs = heal_next_elements(&reply);
		const uint64_t reports = s->report_counts[rack] = heal_next_number(&reply);
		const struct slice report_pairs = heal_next_elements(&reply);
		free(s->flags[rack]);
		s->flags[rack] = flag.n > 0 ? xasprintf("%.*s", (int)flag.n, flag.p) : NULL;
		if (hints > 0) facts->hinted |= rack_bit(rack);
		if (reports > 0) facts->reported |= rack_bit(rack);
		if (flag.n > 0) facts->flagged |= rack_bit(rack);
		if (!is_new) continue;
		facts->of_all_keys |=
		    take_list(s, evicts, rack, PLACE_HINT, hints, hint_pairs) |
		    take_list(s, evicts, rack, PLACE_REPORT, reports, report_pairs);
		if (flag.n == 0) continue;
		/* If the server has restarted since it set the flag, it may have lost writes
		 * itself. So it must not answer in place of the flagged rack. heal_hint_kinds()
		 * ensures that: after a restart it returns neither HINT_MISSED nor HINT_CREATED. */
		const unsigned kinds = heal_hint_kinds(flag, slice_of(facts->run_id));
		facts->of_all_keys |=
		    bits_of_all_keys(s, evicts, rack, (kinds & (HINT_MISSED | HINT_CREATED)) != 0);
	}
}

/* If `s` was empty at its first poll while another rack had keys, mark `s` for filling. This
 * detects a restart that no proxy saw, because all proxies restarted too.
 *
 * The first polls are not simultaneous. In a new installation, clients may write the first keys
 * after the poll of `s`, but before the poll of the other rack. `s` has then lost nothing. So `s`
 * is filled only if it is still empty, or if the other rack has loaded its keys from disk. */
static void fill_if_empty(struct heal_server *s, enum heal_wanted_mark wanted_mark)
{
	for (const struct heal_server *o = s->healer->servers; s->was_empty && o != NULL;
	     o = o->next) {
		if (!(o->had_loaded_keys || (o->had_keys && s->is_still_empty)) ||
		    !heal_servers_overlap(s, o))
			continue;
		s->was_empty = false;
		if (s->facts.mark[0] == '\0')
			polls_want_mark(s, o->had_loaded_keys ? WANT_FILL : wanted_mark);
	}
}

/* Handle another node's answer to HEAL_QUESTION. An error means that the node does not run healing.
 * While we were down, that node's writes may not have reached our server, and that node has left no
 * hints about those writes. So our server must be compared. */
static void on_other_node(void *ctx, const struct heal_reply *reply)
{
	struct healer *h = ctx;
	if (reply->is_refused && h->own_store != NULL) polls_want_mark(h->own_store, WANT_COMPARE);
}

static void log_mark(const struct heal_server *s, struct slice mark)
{
	const struct slice was = slice_of(s->facts.mark);
	if ((mark.n > 0) == (was.n > 0) &&
	    heal_mark_is_of_empty(mark) == heal_mark_is_of_empty(was))
		return;
	log_notice("healing: pool %s, server %s %s", s->healer->racks[s->rack].name, s->name,
		   heal_mark_is_of_empty(mark)
		       ? "has no keys: other racks answer until it is filled"
		   : heal_mark_is_of_empty(was) ? "is filled, and answers again"
		   : mark.n > 0			? "may have lost writes, and is compared"
						: "is compared");
}

/* Detect that the server has evicted its own healing data. `birth` is a unique text, stored in the
 * same hash as the server's flags. The text changes when that hash is created again. If it changes
 * without a restart, the server has evicted the hash, and perhaps hints too. To replace what was
 * lost, take each rack about which the server held a hint, report or flag, and give the server a
 * new flag about that rack. */
static void take_birth(struct heal_server *s, struct slice birth, bool is_same_run)
{
	const uint32_t named = __atomic_exchange_n(&s->entry->named, 0, __ATOMIC_RELAXED);
	if (is_same_run && s->birth[0] != '\0' && !slice_eq(birth, slice_of(s->birth)))
		s->dropped |= named | s->facts.hinted | s->facts.reported | s->facts.flagged;
	heal_keep_text(s->birth, sizeof(s->birth), birth);
}

static void take_reply(struct heal_server *s, struct slice reply)
{
	struct healer *h = s->healer;
	struct heal_facts *facts = &s->facts;
	const bool had_news = facts->hinted != 0 || facts->mark[0] != '\0';
	const bool is_new_to_healing = h->memory_path != NULL && facts->run_id[0] == '\0';
	const struct slice run_id = heal_next_text(&reply);
	const uint64_t keys = heal_next_number(&reply);
	s->flushes = heal_next_number(&reply);
	take_birth(s, heal_next_text(&reply), slice_eq(run_id, slice_of(facts->run_id)));
	const struct slice mark = heal_next_text(&reply);
	if (!slice_eq(run_id, slice_of(facts->run_id))) {
		/* The server has restarted; estimate when. A restart breaks our connections, so
		 * requests that began after the last broken connection have reached the new
		 * process. If we reach the server through another node, the restart breaks none of
		 * our connections, and we can only use the current time. */
		const bool has_broken = s->has_answered && s->dest->broken_us > s->answered_us;
		if (facts->run_id[0] != '\0')
			facts->run_us = has_broken ? s->dest->broken_us : core_now(h->core);
		s->saw_restart = s->has_answered;
		/* The server may have restarted in the middle of being filled. It may then have
		 * loaded a snapshot with its old mark, and with some keys that were already copied.
		 * Each mark contains a timestamp, so remember the old mark's timestamp. If the next
		 * fill finds the same timestamp in the mark, that fill counts as a repeat
		 * (heal_walk.is_repeat). A repeat does not overwrite the server's keys with values
		 * from racks that may have lost writes: see fill_source() in heal_plan.c. */
		slice_number_after(slice_of(facts->mark), " ", &s->walked_ms);
		s->settled = s->has_answered ? ~(facts->hinted | facts->reported) : 0;
		heal_keep_text(facts->run_id, sizeof(facts->run_id), run_id);
		h->has_news = true;
	}
	log_mark(s, mark);
	if (!slice_eq(mark, slice_of(facts->mark))) s->rests[JOB_FILL].until = 0;
	heal_keep_text(facts->mark, sizeof(facts->mark), mark);
	s->leads = heal_next_number(&reply) != 0;
	take_racks(s, reply);
	h->has_news |= s->wanted_mark != WANT_NONE || !s->has_answered;
	if (s->wanted_mark == s->sent_mark) s->wanted_mark = s->sent_mark = WANT_NONE;
	for (struct heal_server *o = h->servers; o != NULL && s == h->own_store; o = o->next)
		o->is_told &= had_news || (facts->hinted == 0 && mark.n == 0);
	/* A server's first poll gets special handling below. For example, an empty server may have
	 * to be filled. That handling applies only to servers that were in their pools when we
	 * started, because a server that joins a ring later is expected to be empty until keys move
	 * there. */
	const bool is_first = !s->has_answered && s->is_of_start;
	if (is_first && h->own_store != NULL && s != h->own_store)
		heal_ask_node(s, on_other_node, h);
	/* If the node runs healing for the first time, no hints exist for the writes that its
	 * server has missed so far. So compare the server. */
	if (s == h->own_store && is_new_to_healing && keys > 0 && mark.n == 0)
		polls_want_mark(s, WANT_COMPARE);
	s->has_answered = true;
	s->answered_us = core_now(h->core);
	s->was_empty |= is_first && keys == 0;
	s->is_still_empty = keys == 0 && (is_first || s->is_still_empty);
	s->had_keys |= is_first && keys > 0;
	s->had_loaded_keys |= is_first && keys > 0 && mark.n > 0 && !heal_mark_is_of_empty(mark);
	for (struct heal_server *o = h->servers; is_first && h->is_informed && o != NULL;
	     o = o->next)
		fill_if_empty(o, o == s ? WANT_FILL : WANT_EMPTY);
}

static void set_away(struct heal_server *s, bool is_away)
{
	struct healer *h = s->healer;
	if (is_away == s->facts.is_away) return;
	s->facts.is_away = is_away;
	if (is_away) forget_list(s);
	s->is_told = false;
	if (s == h->own_store) status_begin_catch_up(h);
}

static void end_first_polls(struct healer *h)
{
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->dest != NULL && s->facts.polled_us == 0 && h->ticks < FIRST_TICKS) return;
	h->is_informed = true;
	status_begin_catch_up(h);
	for (struct heal_server *s = h->servers; s != NULL; s = s->next)
		fill_if_empty(s, WANT_FILL);
	missed_update_wary(h->core);
}

static void on_poll(void *ctx, const struct heal_reply *reply)
{
	struct heal_server *s = reply->server;
	struct healer *h = ctx;
	const bool is_up = reply->is_good || reply->is_refused;
	if (s->dest != NULL && is_up && (s->facts.is_away || heal_server_has_broken(s))) {
		s->facts.back_us = core_now(h->core);
		board_alarm(h->core->heal.board);
	}
	const uint64_t took_us = core_now(h->core) - s->sent_us;
	if (reply->is_good && (s->fastest_poll_us == 0 || took_us < s->fastest_poll_us))
		s->fastest_poll_us = took_us;
	s->facts.polled_us = s->sent_us;
	s->sent_us = 0;
	if (s->dest == NULL) return;
	s->facts.refuses_polls = reply->is_refused;
	set_away(s, !is_up);
	if (reply->is_good) take_reply(s, resp_elements(reply->bytes));
	else s->leads = false;
	publish(s);
	if (!h->is_informed) end_first_polls(h);
	missed_update_wary(h->core);
	status_set_readiness(h);
	hints_send(s);
}

/* --- what a server is asked ------------------------------------------------------------------ */

/* Returns the racks whose hints the poll fetches from `s` in full. For the other racks, the poll
 * fetches only a sample of the hints. A rack is in the result if it has a reachable server that
 * shares keys with `s`. */
static uint32_t racks_to_list(const struct heal_server *s)
{
	uint32_t racks = 0;
	if (!names_racks(s)) return s->healer->all;
	for (const struct heal_server *o = s->healer->servers; o != NULL; o = o->next)
		if (!o->facts.is_away && heal_servers_overlap(s, o)) racks |= rack_bit(o->rack);
	return racks;
}

/* The argument `lease` of heal_poll.lua. Only the proxy that holds a server's lease heals that
 * server.
 * - "0": we do not want the lease. A node heals only its own server.
 * - "1": we want the lease if the server has a mark.
 * - "2": we want the lease, because there are hints or reports about the server. */
static const char *lease_request(const struct heal_server *s)
{
	const struct healer *h = s->healer;
	if (h->own_store != NULL && s != h->own_store) return "0";
	for (const struct heal_server *o = h->servers; o != NULL; o = o->next)
		if ((o->facts.hinted | o->facts.reported) & rack_bit(s->rack) &&
		    heal_servers_overlap(s, o))
			return "2";
	return "1";
}

/* Append the argument from which heal_poll.lua detects a restart. Normally that is the run id that
 * the server had at our last poll.
 *
 * If the server has been unreachable since we started, we know no run id, and send our own uptime
 * instead. If the server's uptime is shorter than ours, the server has restarted. We cannot just
 * test whether the server is empty, because clients may have written to it before this poll.
 *
 * Uptimes are in whole seconds, so the server's uptime may be too close to ours to tell which is
 * shorter. In that case, our own server counts as restarted. Another node's server counts as not
 * restarted, because its outage has another explanation: we reach that server only through its
 * node, and that node may still have been starting. */
static void put_known_run(const struct heal_server *s, struct heal_args *args)
{
	const struct healer *h = s->healer;
	int age_s =
	    (int)((core_now(h->core) - h->began_us) / 1000000) + (s == h->own_store ? 2 : -1);
	if (s->wanted_mark == WANT_COMPARE)
		/* The server must be compared, for example because its rack was just added. The
		 * script marks a restarted server for comparison, so send the largest possible
		 * uptime as ours. Any server then looks as if it had restarted. */
		age_s = INT32_MAX;
	char young[16] = "";
	if (s->is_of_start && s->facts.is_away && age_s > 0)
		snprintf(young, sizeof(young), "<%d", age_s);
	heal_arg(args, slice_of(!h->is_whole ? "" : s->facts.run_id[0] ? s->facts.run_id : young));
}

static void send_poll(struct heal_server *s)
{
	static const char *const wishes[] = { "", "empty", "compare", "fill", "range" };
	struct healer *h = s->healer;
	struct heal_args args = { 0 };
	const uint32_t listed = racks_to_list(s);
	s->is_of_start |= !h->is_informed;
	s->is_due = false;
	s->sent_mark = s->wanted_mark;
	s->sent_us = core_now(h->core);
	s->sent_tick = h->ticks;
	heal_arg(&args, slice_of(h->worker));
	heal_arg(&args, slice_of(lease_request(s)));
	put_known_run(s, &args);
	heal_arg(&args, slice_of(wishes[s->wanted_mark]));
	heal_arg(&args, slice_of(s->version));
	heal_arg_number(&args, s->has_answered ? s->flushes : UINT32_MAX);
	RACKS_FOREACH (rack, h->all) {
		heal_arg(&args, slice_of(h->racks[rack].name));
		heal_arg(&args, slice_of(listed & rack_bit(rack) ? "1" : "0"));
	}
	heal_call(s, lua_heal_poll, &args, on_poll, h);
}

static bool is_to_poll(const struct heal_server *s, bool has_work)
{
	const struct healer *h = s->healer;
	const uint32_t ticks = h->ticks - s->sent_tick;
	if (s->facts.polled_us == 0 || heal_server_has_broken(s)) return true;
	if (s->wanted_mark > s->sent_mark) return true;
	if (has_work || s->is_due) return ticks >= BUSY_TICKS;
	return ticks >= CALM_TICKS &&
	       (h->own_store == NULL || s == h->own_store || names_racks(s) || s->facts.is_away ||
		s->wanted_mark != WANT_NONE);
}

static void tell_other_nodes(struct healer *h)
{
	const struct heal_server *own = h->own_store;
	if (own == NULL || (!names_racks(own) && own->facts.mark[0] == '\0')) return;
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) {
		if (s == own || !heal_server_is_up(s) || (s->is_told && h->ticks % TELL_TICKS != 0))
			continue;
		s->is_told = true;
		heal_ask_node(s, NULL, NULL);
	}
}

/* --- the timer ------------------------------------------------------------------------------- */

static void follow_board(struct healer *h)
{
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) {
		board_read(s->entry, &s->serial, &s->facts);
		if (s->dest != NULL && heal_server_has_broken(s)) board_alarm(h->core->heal.board);
	}
}

static void poll_servers(struct healer *h)
{
	struct heal_board *board = h->core->heal.board;
	const uint32_t alarms = __atomic_load_n(&board->alarms, __ATOMIC_RELAXED);
	bool has_work = false, has_polled = false;
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) {
		if (s->dest == NULL) continue;
		s->is_due |= alarms != h->alarms;
		if (__atomic_load_n(&s->entry->wants_compare, __ATOMIC_RELAXED) &&
		    __atomic_exchange_n(&s->entry->wants_compare, false, __ATOMIC_RELAXED))
			polls_want_mark(s, WANT_COMPARE);
		if (s->sent_us != 0 && h->ticks - s->sent_tick >= SILENT_TICKS &&
		    !s->facts.is_away) {
			set_away(s, true);
			publish(s);
		}
		has_work |= s->facts.hinted != 0 || s->facts.mark[0] != '\0';
	}
	h->alarms = alarms;
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) {
		has_polled |= s != h->own_store && h->ticks - s->sent_tick <= SILENT_TICKS;
		if (s->dest != NULL && s->sent_us == 0 && is_to_poll(s, has_work)) send_poll(s);
	}
	tell_other_nodes(h);
	RACKS_FOREACH (rack, has_polled || h->ticks % CALM_TICKS == 1 ? h->all : 0)
		status_set_gauges(h, rack);
	status_set_readiness(h);
}

void polls_on_tick(struct healer *h)
{
	if (h->core->index != 0) follow_board(h);
	if (!h->is_informed) end_first_polls(h);
	if (h->core->index == 0) poll_servers(h);
}
