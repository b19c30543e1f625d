#include "proxy/routes/heal/heal_crash.h"

#include <inttypes.h>

#include "common/base/log.h"
#include "proxy/routes/heal/heal_call.h"
#include "proxy/routes/heal/heal_journal.h"
#include "proxy/routes/heal/heal_hints.h"

struct crash_reading {
	struct healer *healer;
	uint64_t keys;
};

static void on_key(void *ctx, const struct journal_entry *e, struct slice key)
{
	struct crash_reading *r = ctx;
	struct healer *h = r->healer;
	if (e->first_rack >= h->rack_count || ((e->asked | e->confirmed) & ~h->all) != 0) return;
	r->keys++;
	/* If no replica had confirmed the write, any replica can hold the hint. */
	const uint32_t holders = e->confirmed != 0 ? e->confirmed : rack_bit(e->first_rack);
	/* The write may have been a pop whose client got no reply. Copying its result to the other
	 * racks would lose the popped element. So a repair is allowed only if the client was told
	 * that its write had run. Otherwise the key is only marked as unverified. */
	unsigned kinds = HINT_UNVERIFIED;
	if (e->proof != PROOF_NONE && !h->has_older_peer)
		kinds = e->proof == PROOF_CREATED ? HINT_CREATED : HINT_MISSED;
	hints_add(
	    h, key,
	    (struct heal_hint){ holders, e->asked & ~holders, kinds, PLACE_HINT, e->start_us });
}

static void adopt(struct healer *h)
{
	struct crash_reading r = { .healer = h };
	if (h->is_in_use) journal_read_orphans(h->journal, on_key, &r);
	if (r.keys > 0)
		log_notice("healing: %" PRIu64
			   " keys had a write or a hint in flight when a proxy exited; they are %s",
			   r.keys,
			   h->has_older_peer ? "only reported, because another node does not heal"
					     : "compared");
}

static void on_peer(void *ctx, const struct heal_reply *reply)
{
	struct healer *h = ctx;
	h->has_older_peer |= reply->is_refused;
	if (--h->peers_asked == 0) adopt(h);
}

void crashes_scan(struct healer *h)
{
	if (h->journal == NULL || h->peers_asked > 0 ||
	    !journal_read_orphans(h->journal, NULL, NULL))
		return;
	h->has_older_peer = false;
	for (struct heal_server *s = h->servers; s != NULL && h->own_store != NULL; s = s->next) {
		if (s->dest == NULL || s->facts.is_away || s == h->own_store) continue;
		h->peers_asked++;
		heal_ask_node(s, on_peer, h);
	}
	if (h->peers_asked == 0) adopt(h);
}
