/* verdict.c - chooses the rack with the right value of a key. */
#include "agent/ctl/repair/verdict.h"

#include <stdlib.h>

#include "agent/ctl/repair/hints.h"
#include "agent/ctl/repair/sample.h"
#include "agent/ctl/repair/wide_vote.h"
#include "common/base/memory.h"
#include "common/proto/redis/redis_heal.h"

/* The evidence about one key. Each uint32_t is a set of racks, with one bit for each rack. */
struct key_ballot {
	const struct racks *racks;
	const struct key_verdict *verdict;
	const struct key_hint *hints;
	/* The evidence from the servers' state, without the key's hints. */
	struct heal_evidence stores;
	struct heal_evidence all; /* `stores` plus the key's hints */
	uint32_t absent;	  /* racks that do not have the key */
	uint32_t missed;	  /* racks that have certainly missed an acknowledged write */
	/* Racks that may have missed a write, according to a report or flag from before its
	 * holder's last restart. Such a record is no proof. */
	uint32_t old_lacking;
	uint32_t unverified; /* racks that have marked their own value as unverified */
	/* Racks whose server holds a hint about a missed write. Reports do not count. */
	uint32_t claimants;
	/* Racks that seem to have lost their data, according to sampling or to an operator
	 * (node_seems_filling()). A rack that healing has already marked as being filled is left
	 * out. */
	uint32_t suspects;
	/* Racks that have none of the sampled keys, even if only a few keys were sampled. */
	uint32_t maybe_emptied;
	uint32_t voters;
	bool is_reported;
};

/* --- the evidence ---------------------------------------------------------------------------- */

static unsigned kinds_of(const struct key_hint *n)
{
	if (n->value.n == 0) return 0;
	return heal_hint_kinds(scratch_slice(&n->value), slice_of(n->node->facts.run_id));
}

static const struct rack_node *node_of(const struct key_ballot *b, uint32_t rack)
{
	return rack_owner(&b->racks->items[rack], b->verdict->key);
}

/* Add the evidence from the key's server in one rack. In heal_evidence.digests, racks with equal
 * values must have the same number. A hash of the value would not work, because TTLs that differ by
 * up to `tolerance_ms` count as equal. So the number is derived from the index of the first rack
 * that has an equal value. */
static void add_store(struct key_ballot *b, uint32_t rack, uint32_t tolerance_ms)
{
	const struct rack_state *states = b->verdict->states;
	const struct rack_node *n = node_of(b, rack);
	const uint32_t bit = rack_bit(rack);
	struct heal_evidence *e = &b->stores;
	uint32_t first = 0;
	while (first < rack &&
	       (!states[first].exists ||
		rack_difference(&states[first], &states[rack], tolerance_ms) != DIFFERENCE_NONE))
		first++;
	e->digests[rack] = states[rack].exists ? first + 1 : 0;
	e->seen |= bit;
	if (!states[rack].exists) b->absent |= bit;
	if (n->facts.has_restarted) e->restarted |= bit;
	e->barred |= n->facts.proven;
	for (uint32_t i = 0; n->facts.has_evicted && i < b->racks->count; i++)
		if (n->facts.evicts_any || states[i].deadline_ms != 0) e->evicting |= bit;
	if (n->facts.is_filling) e->filling |= bit;
	else if (node_seems_filling(n)) b->suspects |= bit;
	if (n->sampled > 0 && n->lacking == n->sampled) b->maybe_emptied |= bit;
}

/* Add one hint or report to the evidence.
 *
 * A report is "old" (HINT_OLD) if its holder has restarted since the report was written. An old
 * report may be obsolete: the report may have been deleted, and have come back when the holder
 * restarted from a snapshot. So if an old report says that a rack has missed a write, that rack
 * keeps its vote, and a majority can overrule the report. */
static void add_hint(struct key_ballot *b, const struct key_hint *n)
{
	const unsigned kinds = kinds_of(n);
	b->is_reported |= n->is_report && kinds != 0;
	if (kinds & HINT_UNVERIFIED && n->holder == n->named) b->unverified |= rack_bit(n->named);
	if (kinds & HINT_MISSED) b->missed |= rack_bit(n->named);
	if (!n->is_report && kinds & (HINT_MISSED | HINT_OLD)) b->claimants |= rack_bit(n->holder);
	if (n->is_report && kinds & HINT_OLD) b->old_lacking |= rack_bit(n->named);
	else heal_evidence_add(&b->all, n->holder, n->named, kinds);
}

static uint32_t equal_to(const struct key_ballot *b, uint32_t rack)
{
	uint32_t equal = 0;
	RACKS_FOREACH (other, b->all.seen)
		if (b->all.digests[other] == b->all.digests[rack]) equal |= rack_bit(other);
	return equal;
}

/* True if the rack may vote. A rack has no vote if the evidence rules it out as the source. Nor
 * does it have one if a rack with a different value is clearly the more likely source. */
static bool has_vote(const struct key_ballot *b, uint32_t rack)
{
	bool is_clear = false;
	RACKS_FOREACH (other, b->all.seen & ~equal_to(b, rack))
		if (heal_likely_source(&b->all, rack_bit(rack) | rack_bit(other), &is_clear) ==
			other &&
		    is_clear)
			return false;
	return heal_likely_source(&b->all, rack_bit(rack), &is_clear) == rack;
}

static void gather(struct key_ballot *b, uint32_t tolerance_ms)
{
	for (uint32_t rack = 0; rack < b->racks->count; rack++) add_store(b, rack, tolerance_ms);
	b->stores.filling |= b->suspects;
	const uint32_t flagged = hints_flagged(b->racks, b->verdict->key);
	b->is_reported = flagged != 0;
	/* If a flag's holder has restarted since the flag was set, the holder may have lost the
	 * writes that the flagged rack had missed. Such a flag does not prove that the holder has
	 * the newer value. */
	b->old_lacking = flagged & ~b->stores.barred;
	b->all = b->stores;
	for (const struct key_hint *n = b->hints; n->node != NULL; n++) add_hint(b, n);
	/* A flag names no keys, so a flagged rack loses its vote on every key, even on keys for
	 * which it has missed no write. That may leave no rack with a vote. If writes need a
	 * quorum, ignore the flags in this case: a majority has each acknowledged write, so a vote
	 * is safe. */
	if (b->racks->writes_need_quorum &&
	    (b->all.lacking | b->all.barred | b->all.filling) == b->all.seen)
		b->all.barred = 0;
	/* heal_evidence_add() sets `deleters` only from hints that involve the "target", the one
	 * rack that healing would overwrite. A vote has no target, so clear `deleters`. */
	b->all.deleters = 0;
	RACKS_FOREACH (rack, b->all.seen)
		if (has_vote(b, rack)) b->voters |= rack_bit(rack);
}

/* --- the decision ---------------------------------------------------------------------------- */

static uint32_t proven_source(const struct key_ballot *b)
{
	RACKS_FOREACH (target, b->all.lacking | b->all.failed) {
		struct heal_evidence e = b->stores;
		e.target = target;
		e.barred = hints_flagged(b->racks, b->verdict->key);
		for (const struct key_hint *n = b->hints; n->node != NULL; n++)
			if (n->value.n > 0) heal_evidence_add(&e, n->holder, n->named, kinds_of(n));
		const uint32_t source = heal_proven_source(&e);
		if (source != HEAL_NO_SOURCE) return source;
	}
	return HEAL_NO_SOURCE;
}

static uint32_t site_of(const struct key_ballot *b, uint32_t rack)
{
	uint32_t site = 0;
	RACKS_FOREACH (other, b->all.seen)
		if (racks_share_site(&b->racks->items[rack], &b->racks->items[other]))
			site |= rack_bit(other);
	return site;
}

static bool is_most_of(uint32_t part, uint32_t whole)
{
	return 2 * __builtin_popcount(part & whole) > __builtin_popcount(whole);
}

/* Returns the voters that agree with the majority of the voters in their own site. */
static uint32_t site_majorities(const struct key_ballot *b)
{
	uint32_t found = 0;
	RACKS_FOREACH (rack, b->voters)
		if (is_most_of(equal_to(b, rack), b->voters & site_of(b, rack)))
			found |= rack_bit(rack);
	return found;
}

/* If all racks in `among` have the same value, returns the first of them. Otherwise returns
 * HEAL_NO_SOURCE. */
static uint32_t common_source(const struct key_ballot *b, uint32_t among)
{
	const uint32_t first = among != 0 ? (uint32_t)__builtin_ctz(among) : HEAL_NO_SOURCE;
	return among != 0 && (among & ~equal_to(b, first)) == 0 ? first : HEAL_NO_SOURCE;
}

/* The racks in b->suspects have no vote, because they look as if they were flushed. But clients may
 * simply have deleted most keys, so a suspect's value may be right. Returns true if suspects and
 * voters together form a quorum for a value other than that of `source`.
 *
 * There is one exception: if `source` has every sampled key, ignore a quorum of racks that do not
 * have this key. Otherwise racks that really were flushed would outvote a rack that has all its
 * data. */
static bool has_quorum_of_suspects(const struct key_ballot *b, uint32_t source)
{
	const uint32_t suspects = b->suspects & ~(b->all.lacking | b->all.barred | b->old_lacking);
	RACKS_FOREACH (rack, b->racks->writes_need_quorum ? suspects & ~equal_to(b, source) : 0) {
		const uint32_t alike =
		    equal_to(b, rack) & site_of(b, rack) & (suspects | b->voters);
		if (b->absent & rack_bit(rack) && node_of(b, source)->lacking == 0) continue;
		if (__builtin_popcount(alike) > 1 && is_most_of(alike, site_of(b, rack)))
			return true;
	}
	return false;
}

static const char *vote(const struct key_ballot *b, uint32_t *source_out)
{
	bool is_majority = false;
	*source_out = common_source(b, b->voters);
	if (*source_out != HEAL_NO_SOURCE)
		return has_quorum_of_suspects(b, *source_out)
			   ? "a quorum has a different value, though it is missing many other keys"
			   : NULL;
	if (!b->racks->writes_need_quorum && !b->is_reported)
		return "no hint says which value is right, and writes need no quorum";
	if (b->verdict->is_changing) return "it keeps changing";
	/* A write quorum is a majority within one site. */
	if (b->racks->writes_need_quorum) {
		*source_out =
		    common_source(b, site_majorities(b) & ~(b->absent & b->maybe_emptied));
		is_majority = *source_out != HEAL_NO_SOURCE;
	}
	if (!is_majority && b->is_reported)
		*source_out = heal_likely_source(&b->all, b->voters, &is_majority);
	return is_majority ? NULL : "no hint says which value is right, and no majority does";
}

static const char *decide_by_key(const struct key_ballot *b, uint32_t *source_out)
{
	const struct heal_evidence *e = &b->all;
	const uint32_t unfit = e->lacking | e->barred | e->filling;
	const uint32_t evicted = b->absent & e->evicting;
	*source_out = proven_source(b);
	if (*source_out != HEAL_NO_SOURCE) return NULL;
	if (unfit != 0 && (unfit | b->old_lacking) == e->seen)
		return "each rack has missed a write, or is being filled";
	if ((unfit | evicted) == e->seen)
		return "the racks that missed no write may have evicted it";
	RACKS_FOREACH (rack, b->voters)
		if (is_most_of(equal_to(b, rack), e->seen) &&
		    b->claimants & b->voters & ~equal_to(b, rack))
			return "a hint says that one value is right, but most racks have a "
			       "different one";
	const char *why_not = vote(b, source_out);
	if (why_not != NULL) return why_not;
	/* Do not trust the winning value if all racks with that value have marked it as unverified.
	 * For example, they may all have run an LPOP for which the client got an error. */
	if (!(equal_to(b, *source_out) & ~b->unverified))
		return "the racks that agree are all unverified";
	if (b->missed != 0 && !is_most_of(equal_to(b, *source_out) & ~unfit, e->seen))
		return "a rack has missed a write, and the rack with that write may have lost "
		       "other writes";
	return NULL;
}

static const char *objection_to_first(const struct key_ballot *b)
{
	const uint32_t first = rack_bit(0), majorities = site_majorities(b);
	const uint32_t proven = proven_source(b);
	if ((b->all.lacking | b->all.barred | b->old_lacking) & first)
		return "the source is known to have missed a write to it";
	if (proven != HEAL_NO_SOURCE && equal_to(b, proven) & first) return NULL;
	if (b->absent & b->all.evicting & first) return "the source may have evicted it";
	RACKS_FOREACH (rack, b->verdict->is_changing ? 0 : b->voters & ~equal_to(b, 0)) {
		const uint32_t alike = equal_to(b, rack) & b->voters;
		const bool wins_site = majorities & rack_bit(rack) && !(majorities & first);
		if (__builtin_popcount(alike) > 1 &&
		    (is_most_of(alike, b->voters) || (b->racks->writes_need_quorum && wins_site)))
			return "a majority of the racks has a different value";
	}
	return NULL;
}

bool verdicts_reach(struct racks *r, enum repair_rule rule, uint32_t tolerance_ms,
		    struct key_verdict *verdicts, size_t count)
{
	if (rule == REPAIR_FROM_FIRST) return true;
	if (r->count > HEAL_RACKS_MAX) {
		for (size_t i = 0; i < count; i++) wide_vote(r, rule, tolerance_ms, &verdicts[i]);
		return true;
	}
	struct key_hint **hints = xcalloc(count + 1, sizeof(struct key_hint *));
	for (size_t i = 0; i < count; i++) hints[i] = hints_ask(r, verdicts[i].key, NULL);
	const bool is_good = links_wait(&r->links);
	for (size_t i = 0; is_good && i < count; i++) {
		struct key_verdict *v = &verdicts[i];
		struct key_ballot b = { .racks = r, .verdict = v, .hints = hints[i] };
		gather(&b, tolerance_ms);
		v->why_not =
		    rule == REPAIR_BY_KEY ? decide_by_key(&b, &v->source) : objection_to_first(&b);
	}
	for (size_t i = 0; i < count; i++) hints_free(hints[i]);
	free(hints);
	return is_good;
}
