#include "proxy/routes/heal/heal_in_flight.h"

#include "proxy/routes/heal/fan_keys.h"
#include "proxy/routes/heal/heal_request.h"

static void make_late(struct healer *h, struct heal_write *w)
{
	const uint32_t awaited = w->replicas->set & ~w->good & ~w->refused;
	struct fan_keys keys;
	TAILQ_REMOVE(&h->young_writes, w, link);
	TAILQ_INSERT_TAIL(&h->late_writes, w, link);
	w->is_late = true;
	fan_keys_init(&keys, w->fan);
	for (uint32_t i = 0; i < keys.count; i++) {
		RACKS_FOREACH (rack, w->replicas->set & ~w->failed) {
			struct heal_server *s = heal_owner(h, rack, fan_keys_at(&keys, i));
			RACKS_FOREACH (named, s != NULL ? awaited & ~rack_bit(rack) : 0)
				s->late_us[named] = w->start_us;
		}
	}
	fan_keys_fini(&keys);
}

/* A client normally gets the reply of one particular rack. If that rack has missed an earlier write
 * of the key, the client waits for the reply of another rack, the stand-in. If the stand-in's
 * server is not up any more, stop waiting for the stand-in, so that the client gets the normal
 * rack's reply. */
static void skip_silent_stand_ins(struct healer *h)
{
	struct heal_write *w, *next;
	TAILQ_FOREACH_SAFE (w, &h->late_writes, link, next) {
		if (w->on_silent_stand_in == NULL ||
		    heal_server_is_up(heal_owner(h, w->stand_in, w->fan->key)))
			continue;
		void (*const tell)(struct fan * f) = w->on_silent_stand_in;
		w->on_silent_stand_in = NULL;
		h->stand_in_writes--;
		tell(w->fan);
	}
}

void in_flight_on_tick(struct healer *h)
{
	const uint64_t now_us = core_now(h->core);
	struct heal_write *w;
	while ((w = TAILQ_FIRST(&h->young_writes)) != NULL && now_us - w->start_us >= HEAL_TICK_US)
		make_late(h, w);
	if (h->stand_in_writes > 0) skip_silent_stand_ins(h);
	w = TAILQ_FIRST(&h->late_writes);
	if (w == NULL && h->oldest_late_us == 0) return;
	h->oldest_late_us = w != NULL ? w->start_us : 0;
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) {
		s->awaited = 0;
		RACKS_FOREACH (rack, w != NULL ? h->all : 0)
			if (s->late_us[rack] >= w->start_us) s->awaited |= rack_bit(rack);
	}
}
