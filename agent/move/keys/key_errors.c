#include "agent/move/keys/key_errors.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/model/usage/key_mention.h"

/* Two servers have the same name while one replaces the other, so errors have the address too. */
static void put_address(struct scratch *out, const struct mover_node *n)
{
	const struct primary_place *primary = primary_watch_find(n->m->primaries, n->spec);
	const struct endpoint *e = primary ? &primary->endpoint : &n->endpoint;
	scratch_printf(out, "%.80s", e->host);
	if (e->port) scratch_printf(out, ":%u", e->port);
}

void mover_key_error(const struct mover_key *k, struct key_server *at, const char *what,
		     struct slice answer)
{
	struct scratch place = { 0 };
	key_mention_put(&place, mover_key_slice(k), 80);
	scratch_puts(&place, SLICE(" at "));
	put_address(&place, at->node);
	scratch_printf(&place, ": %s", what);
	scratch_put(&place, "", 1);
	mover_refused(at->node, place.p, answer);
	scratch_fini(&place);
}

void mover_big(const struct mover_key *k, struct slice why)
{
	struct key_server *n = k->src;
	const struct slice key = mover_key_slice(k);
	const uint64_t bytes = k->pieces.bytes;
	struct key_pipeline *p = n->pipeline;
	n->round.big++;
	for (uint32_t i = 0; i < p->big_count; i++) {
		struct mover_big *b = &p->bigs[i];
		if (b->n != key.n || memcmp(b->key, key.p, key.n) != 0) continue;
		b->bytes = bytes;
		return;
	}
	if (p->big_count == MOVER_BIG_KEYS_MAX) return;
	struct mover_big *b = &p->bigs[p->big_count++];
	*b = (struct mover_big){ n->node->name, malloc(key.n + 1), (uint32_t)key.n, bytes, "" };
	if (!b->key) abort();
	memcpy(b->key, key.p, key.n);
	struct scratch address = { 0 };
	put_address(&address, k->dst->node);
	snprintf(b->why, sizeof(b->why), "%.60s at %.*s said %.*s", k->dst->node->name,
		 (int)address.n, address.p, (int)why.n, why.p);
	scratch_fini(&address);
	text_make_printable(b->why);
	/* on_big_key is called in the next turn: the owner may free the job in it. */
}
