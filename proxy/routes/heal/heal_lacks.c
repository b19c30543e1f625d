#include "proxy/routes/heal/heal_lacks.h"

enum { KEPT_TICKS = 4, KEYS_MAX = 16 * HEAL_LISTED_MAX };

static uint64_t entry_of(uint64_t digest, uint32_t rack)
{
	return digest + rack * UINT64_C(0x9e3779b97f4a7c15);
}

void lacks_add_any(struct healer *h, uint32_t rack)
{
	h->racks[rack].behind_until = h->clock + KEPT_TICKS;
	h->core->heal.is_wary = true;
}

void lacks_add(struct healer *h, uint32_t rack, struct slice key)
{
	const uint64_t entry = entry_of(key_table_digest(key), rack);
	if (h->lacks.count >= KEYS_MAX && key_table_get(&h->lacks, entry) == 0)
		lacks_add_any(h, rack);
	else key_table_put(&h->lacks, entry, h->clock + KEPT_TICKS);
	h->core->heal.is_wary = true;
}

/* A node's own store has missed the writes while its proxy did not run. A store that has broken a
 * connection may have restarted empty. */
static bool is_doubtful(const struct heal_server *s)
{
	const struct healer *h = s->healer;
	if (!h->is_informed && h->core->heal.has_peers && s->rack == h->own) return true;
	return s->run_id[0] != '\0' && (s->is_away || s->breaks != s->dest->breaks);
}

static bool is_being_filled(const struct heal_server *s)
{
	return !heal_server_is_whole(s) || heal_server_is_filling(s);
}

void lacks_of_key(const struct healer *h, struct slice key, struct key_lacks *sum)
{
	const uint64_t digest = key_table_digest(key);
	RACKS_FOREACH (rack, h->all) {
		const struct heal_server *s = heal_owner(h, rack, key);
		if (key_table_get(&h->lacks, entry_of(digest, rack)) != 0)
			sum->noted |= rack_bit(rack);
		if (h->racks[rack].behind_until > h->clock || (s != NULL && is_being_filled(s)))
			sum->behind |= rack_bit(rack);
		if (s != NULL && (s->wants_empty_mark || heal_mark_is_of_empty(slice_of(s->mark))))
			sum->emptied |= rack_bit(rack);
		if (s == NULL || is_doubtful(s)) sum->doubtful |= rack_bit(rack);
	}
}

uint32_t lacks_to_avoid(const struct healer *h, const struct key_lacks *lacks)
{
	const uint32_t known = lacks->noted | lacks->behind;
	if ((known | lacks->doubtful) != h->all) return known | lacks->doubtful;
	if (known != h->all) return known;
	if ((lacks->noted | lacks->emptied) != h->all) return lacks->noted | lacks->emptied;
	return lacks->noted != h->all ? lacks->noted : 0;
}

void lacks_on_tick(struct healer *h)
{
	/* A slow server has not repeated its notes yet. One that is silent counts as away soon. */
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->poll_ticks > 0 && !s->is_away) return;
	key_table_drop_up_to(&h->lacks, ++h->clock);
}

static bool knows_lacks(const struct healer *h)
{
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->dest != NULL && (is_doubtful(s) || is_being_filled(s) ||
					h->racks[s->rack].behind_until > h->clock))
			return true;
	return h->lacks.count > 0 || h->busy != NULL;
}

void lacks_update_wary(struct core *core)
{
	core->heal.is_wary = false;
	for (const struct healer *h = core->heal.healers; h != NULL; h = h->next)
		core->heal.is_wary |= h->is_in_use && knows_lacks(h);
}
