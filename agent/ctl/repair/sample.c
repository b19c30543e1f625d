#include "agent/ctl/repair/sample.h"

enum { SAMPLE_KEYS = 500 }; /* keys to list on each node */

struct sample {
	const struct rack *rack;
	const struct rack_node *node;
	struct scratch bytes;
	size_t ends[SAMPLE_KEYS];
	size_t count, listed;
};

static void on_listed(void *ctx, struct slice key)
{
	struct sample *s = ctx;
	s->listed++;
	if (s->count == SAMPLE_KEYS || rack_owner(s->rack, key) != s->node) return;
	scratch_puts(&s->bytes, key);
	s->ends[s->count++] = s->bytes.n;
}

static bool sample_ask(struct racks *r, const struct repair_ops *ops, const struct sample *s,
		       const struct rack *other)
{
	struct rack_check checks[SAMPLE_KEYS];
	struct rack_state states[SAMPLE_KEYS] = { 0 };
	for (size_t i = 0, begin = 0; i < s->count; begin = s->ends[i++]) {
		const struct slice key = { s->bytes.p + begin, s->ends[i] - begin };
		checks[i] = (struct rack_check){ rack_owner(other, key), key, &states[i] };
	}
	if (s->count == 0) return true;
	if (!ops->check(&r->links, checks, s->count, CHECK_EXISTS)) return false;
	for (size_t i = 0; i < s->count; i++) {
		checks[i].node->sampled++;
		checks[i].node->lacking += !states[i].exists;
	}
	return true;
}

static bool sample_node(struct racks *r, const struct repair_ops *ops, enum sample_pairs pairs,
			uint32_t rack, uint32_t node)
{
	struct sample s = { .rack = &r->items[rack], .node = &r->items[rack].nodes[node] };
	struct listing listing = { .node = &r->items[rack].nodes[node] };
	bool is_good = true;
	scratch_reserve(&s.bytes, 1);
	while (is_good && !listing.is_over && s.listed < SAMPLE_KEYS)
		is_good = ops->list(&listing, SAMPLE_KEYS, on_listed, &s);
	for (uint32_t other = 0; is_good && other < r->count; other++)
		if (other != rack && (pairs == SAMPLE_ALL_PAIRS || rack == 0 || other == 0))
			is_good = sample_ask(r, ops, &s, &r->items[other]);
	listing_fini(&listing);
	scratch_fini(&s.bytes);
	return is_good;
}

bool sample_racks(struct racks *r, const struct repair_ops *ops, enum sample_pairs pairs)
{
	for (uint32_t rack = 0; rack < r->count; rack++)
		for (uint32_t node = 0; node < r->items[rack].pool->server_count; node++)
			if (!sample_node(r, ops, pairs, rack, node)) return false;
	return true;
}
