#include "proxy/routes/heal/heal_missed.h"

enum { KEPT_TICKS = 2 * HEAL_TICKS_PER_S, KEYS_MAX = 16 * HEAL_LISTED_MAX };

void missed_add(struct healer *h, struct slice key, uint64_t bits)
{
	if (h->hinted[0].count < KEYS_MAX)
		key_table_add(&h->hinted[0], key_table_digest(key), bits);
	h->core->heal.is_wary = true;
}

/* True if the server may have missed writes whose hints we have not read yet. There are two cases:
 * - `s` is this node's own server, and the first polls after the node's start have not ended. The
 *   server has missed the writes that were made while the node was down.
 * - The server has had an outage. The hints about that outage are stored on other servers, and at
 *   least one of those servers has not been polled since the outage ended.
 *
 * `polled_us` is a time since which every reachable server has been polled: the earliest of their
 * last polls. */
static bool is_unknown(const struct heal_server *s, uint64_t polled_us)
{
	if (!s->healer->is_informed && s == s->healer->own_store) return true;
	return s->facts.run_id[0] != '\0' &&
	       (s->facts.is_away || heal_server_has_broken(s) || polled_us < s->facts.back_us);
}

static uint64_t older_poll(const struct heal_server *s, uint64_t polled_us)
{
	return heal_server_is_up(s) && s->facts.polled_us < polled_us ? s->facts.polled_us
								      : polled_us;
}

void missed_of_key(const struct healer *h, struct slice key, struct key_missed *sum)
{
	const uint64_t digest = key_table_digest(key);
	uint64_t bits = key_table_get(&h->hinted[0], digest) | key_table_get(&h->hinted[1], digest);
	const struct heal_server *owners[HEAL_RACKS_MAX] = { 0 };
	uint64_t polled_us = UINT64_MAX, of_all_keys = 0;
	RACKS_FOREACH (rack, h->all) {
		owners[rack] = heal_owner(h, rack, key);
		polled_us = older_poll(owners[rack], polled_us);
	}
	RACKS_FOREACH (rack, h->all) {
		const struct heal_server *s = owners[rack];
		if (!heal_server_is_up(s)) sum->down |= rack_bit(rack);
		if (s == NULL) continue;
		of_all_keys |= s->facts.of_all_keys;
		if (s->facts.list != NULL) bits |= key_table_get(&s->facts.list->keys, digest);
		if (heal_server_is_filling(s)) sum->filling |= rack_bit(rack);
		else if (s->facts.mark[0] != '\0') sum->restarted |= rack_bit(rack);
		if (is_unknown(s, polled_us)) sum->unknown |= rack_bit(rack);
	}
	sum->listed |= (uint32_t)bits;
	bits |= of_all_keys;
	sum->lacking |= (uint32_t)bits;
	sum->unverified |= (uint32_t)(bits >> 32);
}

uint32_t missed_stand_ins(const struct healer *h, const struct key_missed *missed)
{
	const uint32_t whole =
	    h->all & ~(missed->lacking | missed->filling | missed->unknown | missed->down);
	const uint32_t verified = whole & ~missed->unverified;
	const uint32_t best = verified & ~missed->restarted;
	if (best != 0) return best;
	/* An unverified rack is one whose value may differ from the others. Such a rack may answer
	 * only if two things hold: no verified rack can answer, and some rack is being filled. In
	 * that case a possibly stale value is better than a miss from the server that is being
	 * filled. */
	return verified == 0 && missed->filling != 0 ? whole : verified;
}

void missed_on_tick(struct healer *h)
{
	if (h->ticks % KEPT_TICKS != 0) return;
	key_table_fini(&h->hinted[1]);
	h->hinted[1] = h->hinted[0];
	h->hinted[0] = (struct key_table){ 0 };
}

static bool knows_missed_writes(const struct healer *h)
{
	uint64_t polled_us = UINT64_MAX;
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		polled_us = older_poll(s, polled_us);
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->dest != NULL && (is_unknown(s, polled_us) || heal_server_is_filling(s) ||
					s->facts.of_all_keys != 0 || s->facts.list != NULL))
			return true;
	return h->hinted[0].count + h->hinted[1].count > 0;
}

void missed_update_wary(struct core *core)
{
	core->heal.is_wary = false;
	for (const struct healer *h = core->heal.healers; h != NULL; h = h->next)
		core->heal.is_wary |= h->is_in_use && knows_missed_writes(h);
}
