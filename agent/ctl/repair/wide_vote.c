#include "agent/ctl/repair/wide_vote.h"

#include "agent/ctl/repair/sample.h"

struct wide_ballot {
	const struct racks *racks;
	const struct rack_state *states;
	uint32_t tolerance_ms;
	bool has_vote[RACKS_MAX];
};

/* The votes for the value of one rack. `alike` counts the voters that have the same value as this
 * rack. `site_voters` and `site_alike` count only the voters in this rack's site (data center). */
struct vote_count {
	uint32_t voters, alike;
	uint32_t site_voters, site_alike;
};

static bool are_alike(const struct wide_ballot *b, uint32_t one, uint32_t other)
{
	return rack_difference(&b->states[one], &b->states[other], b->tolerance_ms) ==
	       DIFFERENCE_NONE;
}

static struct vote_count count_votes(const struct wide_ballot *b, uint32_t rack)
{
	struct vote_count n = { 0 };
	for (uint32_t other = 0; other < b->racks->count; other++) {
		if (!b->has_vote[other]) continue;
		const bool is_alike = are_alike(b, rack, other);
		n.voters++;
		n.alike += is_alike;
		if (!racks_share_site(&b->racks->items[rack], &b->racks->items[other])) continue;
		n.site_voters++;
		n.site_alike += is_alike;
	}
	return n;
}

/* A write quorum is a majority within one site. */
static bool wins_site(const struct wide_ballot *b, struct vote_count n)
{
	return b->racks->writes_need_quorum && 2 * n.site_alike > n.site_voters;
}

static const char *decide_by_key(const struct wide_ballot *b, struct key_verdict *v)
{
	static const char no_majority[] = "no hint says which value is right, and no majority does";
	bool has_source = false;
	for (uint32_t rack = 0; rack < b->racks->count; rack++) {
		const struct vote_count n = count_votes(b, rack);
		if (!b->has_vote[rack]) continue;
		if (n.alike < n.voters && (v->is_changing || !wins_site(b, n))) continue;
		if (has_source && !are_alike(b, v->source, rack)) return no_majority;
		if (!has_source) v->source = rack;
		has_source = true;
	}
	if (has_source) return NULL;
	if (!b->racks->writes_need_quorum)
		return "no hint says which value is right, and writes need no quorum";
	return v->is_changing ? "it keeps changing" : no_majority;
}

static const char *objection_to_first(const struct wide_ballot *b, const struct key_verdict *v)
{
	const bool first_wins_site = wins_site(b, count_votes(b, 0));
	for (uint32_t rack = 1; !v->is_changing && rack < b->racks->count; rack++) {
		if (!b->has_vote[rack] || are_alike(b, 0, rack)) continue;
		const struct vote_count n = count_votes(b, rack);
		if (n.alike > 1 &&
		    (2 * n.alike > n.voters || (wins_site(b, n) && !first_wins_site)))
			return "a majority of the racks has a different value";
	}
	return NULL;
}

void wide_vote(const struct racks *r, enum repair_rule rule, uint32_t tolerance_ms,
	       struct key_verdict *v)
{
	struct wide_ballot b = { .racks = r, .states = v->states, .tolerance_ms = tolerance_ms };
	for (uint32_t rack = 0; rack < r->count; rack++)
		b.has_vote[rack] = !node_seems_filling(rack_owner(&r->items[rack], v->key));
	v->why_not = rule == REPAIR_BY_KEY ? decide_by_key(&b, v) : objection_to_first(&b, v);
}
