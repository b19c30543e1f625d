#include "proxy/routes/heal/heal_crash.h"

#include <inttypes.h>

#include "common/base/log.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/routes/heal/heal_call.h"
#include "proxy/routes/heal/heal_journal.h"
#include "proxy/routes/heal/heal_lacks.h"
#include "proxy/routes/heal/heal_notes.h"

struct crash_reading {
	struct healer *healer;
	uint64_t keys;
	bool makes_notes; /* else this worker only learns who lacks the keys */
};

static void on_key(void *ctx, const struct journal_entry *e, uint64_t wall_ms, struct slice key)
{
	struct crash_reading *r = ctx;
	struct healer *h = r->healer;
	if (e->first_rack >= h->rack_count || ((e->asked | e->confirmed) & ~h->all) != 0) return;
	r->keys++;
	/* If no copy had confirmed the write, any of them will do. */
	const uint32_t holders = e->confirmed != 0 ? e->confirmed : rack_bit(e->first_rack);
	/* The other copies may well have the write, and later ones that this rack lacks. */
	const uint64_t stamp = heal_stamp_at(wall_ms, false) | NOTE_UNSURE;
	if (r->makes_notes)
		notes_add(h, holders, e->asked & ~holders,
			  e->is_acknowledged ? stamp : HEAL_STAMP_WEAK, key);
	else if (e->is_acknowledged && h->ticks == 0 && !h->has_older_peer)
		RACKS_FOREACH (rack, e->asked & ~holders) lacks_add(h, rack, key);
}

static void adopt(struct healer *h)
{
	struct crash_reading r = { .healer = h, .makes_notes = !h->has_older_peer };
	if (!h->is_in_use) return;
	journal_read_orphans(h->journal, JOURNAL_DELETE, on_key, &r);
	if (r.keys > 0 && h->has_older_peer)
		log_warn("healing: %" PRIu64 " keys were being written when a proxy ended, and may "
			 "differ; they are left so, because another node does not heal",
			 r.keys);
	else if (r.keys > 0)
		log_notice("healing: %" PRIu64
			   " keys were being written when a proxy ended; they are compared",
			   r.keys);
}

static void on_peer(void *ctx, const struct heal_reply *reply)
{
	struct healer *h = ctx;
	h->has_older_peer |= reply->is_good && !slice_eq(reply->bytes, SLICE("+OK\r\n"));
	if (--h->peers_asked == 0) adopt(h);
}

void crashes_look(struct healer *h)
{
	struct crash_reading r = { .healer = h };
	if (h->journal == NULL || h->peers_asked > 0) return;
	h->has_older_peer = false;
	if (!journal_read_orphans(h->journal, JOURNAL_KEEP, on_key, &r)) return;
	for (struct heal_server *s = h->servers; s != NULL && h->core->heal.has_peers;
	     s = s->next) {
		if (s->dest == NULL || s->is_away || s->dest->server->spec->is_own_store) continue;
		h->peers_asked++;
		heal_command(s, &resp_command_at(RESP_SELECT)->op, SLICE(HEAL_QUESTION "\r\n"),
			     NULL, on_peer, h);
	}
	if (h->peers_asked == 0) adopt(h);
}
