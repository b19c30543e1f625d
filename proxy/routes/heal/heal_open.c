#include "proxy/routes/heal/heal_open.h"

#include "proxy/routes/heal/fan_keys.h"
#include "proxy/routes/heal/heal_request.h"

static void make_late(struct healer *h, struct heal_write *w)
{
	const uint32_t awaited = w->copies->set & ~w->good & ~w->refused;
	struct fan_keys keys;
	TAILQ_REMOVE(&h->young_writes, w, link);
	TAILQ_INSERT_TAIL(&h->late_writes, w, link);
	w->is_late = true;
	fan_keys_init(&keys, w->fan);
	for (uint32_t i = 0; i < keys.count; i++) {
		RACKS_FOREACH (rack, w->copies->set & ~w->failed) {
			struct heal_server *s = heal_owner(h, rack, fan_keys_at(&keys, i));
			RACKS_FOREACH (named, s != NULL ? awaited & ~rack_bit(rack) : 0)
				s->late_us[named] = w->start_us;
		}
	}
	fan_keys_fini(&keys);
}

/* A client does not wait for a stand-in rack that has gone silent. Its own rack answers instead. */
static void pass_silent_givers(struct healer *h)
{
	struct heal_write *w, *next;
	TAILQ_FOREACH_SAFE (w, &h->late_writes, link, next) {
		if (w->on_silent_giver == NULL ||
		    heal_server_is_up(heal_owner(h, w->giver, w->fan->key)))
			continue;
		void (*const tell)(struct fan * f) = w->on_silent_giver;
		w->on_silent_giver = NULL;
		h->given_writes--;
		tell(w->fan);
	}
}

void open_writes_on_tick(struct healer *h)
{
	const uint64_t now_us = core_now(h->core);
	struct heal_write *w;
	while ((w = TAILQ_FIRST(&h->young_writes)) != NULL && now_us - w->start_us >= HEAL_TICK_US)
		make_late(h, w);
	if (h->given_writes > 0) pass_silent_givers(h);
	w = TAILQ_FIRST(&h->late_writes);
	if (w == NULL && h->oldest_late_us == 0) return;
	h->oldest_late_us = w != NULL ? w->start_us : 0;
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) {
		s->awaited = 0;
		RACKS_FOREACH (rack, w != NULL ? h->all : 0)
			if (s->late_us[rack] >= w->start_us) s->awaited |= rack_bit(rack);
	}
}
