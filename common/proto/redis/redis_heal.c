#include "common/proto/redis/redis_heal.h"

#include <string.h>

enum { RUN_CHARS = 8 };

/* Must match lua/parts/heal_kinds.lua, which parses hints inside the servers. */
unsigned heal_hint_kinds(struct slice hint, struct slice run_id)
{
	static const char letters[] = HINT_LETTERS;
	const char *at = hint.n > 0 ? memchr(hint.p, ':', hint.n) : NULL, *letter;
	unsigned kinds = 0;
	if (at == NULL) return HINT_OLD;
	const char *const end = hint.p + hint.n;
	while (++at < end && (letter = memchr(letters, *at, sizeof(letters) - 1)) != NULL)
		kinds |= 1U << (letter - letters);
	if (!(kinds & (HINT_ANY_MISSED | HINT_UNVERIFIED)) || end - at <= RUN_CHARS || *at != '-')
		return HINT_OLD;
	if (run_id.n >= RUN_CHARS && memcmp(at + 1, run_id.p, RUN_CHARS) == 0) return kinds;
	return (kinds & (HINT_UNVERIFIED | HINT_FAILED) ? HINT_UNVERIFIED : 0) |
	       (kinds & HINT_ANY_MISSED & ~HINT_FAILED ? HINT_OLD : 0);
}

void heal_evidence_add(struct heal_evidence *e, uint32_t holder, uint32_t named, unsigned kinds)
{
	if (kinds & (HINT_MISSED | HINT_OLD | HINT_CREATED)) e->lacking |= rack_bit(named);
	if (kinds & HINT_FAILED) e->failed |= rack_bit(named);
	if (kinds & HINT_UNVERIFIED) e->unverified |= rack_bit(named);
	if (kinds & HINT_OLD) e->unverified |= rack_bit(holder);
	if (holder == named) return;
	if (holder == e->target &&
	    kinds & (HINT_MISSED | HINT_OLD | HINT_CREATED | HINT_UNVERIFIED))
		e->spared |= rack_bit(named);
	if (kinds & HINT_DELETED && (holder == e->target || named == e->target))
		e->deleters |= rack_bit(holder);
	/* When two clients race for a lock, the racks may run the two requests in different orders.
	 * The holder may then have the loser's value, and the named rack the winner's value, which
	 * must not be overwritten. So HINT_CREATED proves a missed write only if the named rack
	 * does not have the key at all. */
	const unsigned proofs =
	    HINT_MISSED | HINT_FAILED | (e->digests[named] == 0 ? HINT_CREATED : 0);
	if (named != e->target || !(kinds & proofs)) return;
	e->witnesses |= rack_bit(holder);
	if (kinds & HINT_REPLACED) e->replacers |= rack_bit(holder);
}

static uint32_t racks_with(const struct heal_evidence *e, uint32_t among, uint64_t digest)
{
	RACKS_FOREACH (rack, among)
		if (e->digests[rack] != digest) among &= ~rack_bit(rack);
	return among;
}

/* Choose the proven source among the racks in `fit`. These are racks that, according to the hints,
 * have not missed any acknowledged write. */
static uint32_t source_among(const struct heal_evidence *e, uint32_t fit)
{
	const uint32_t absent = racks_with(e, fit, 0);
	const uint32_t unsure = e->filling | e->restarted | e->unverified;
	const bool is_new = e->digests[e->target] == 0 && e->deleters == 0 && e->witnesses != 0;
	/* A witness is a rack with a hint which proves that the target has missed a write. Normally
	 * the source must be a witness that is in neither `unsure` nor `evicting`. If there is no
	 * such witness, two exceptions apply:
	 * - A witness that has replaced or deleted the whole key qualifies, because its earlier
	 *   state no longer matters.
	 * - If the target does not have the key and no rack has deleted it (`is_new`), the target
	 *   has nothing to lose. A rack that has the key then qualifies even if it is in
	 *   `evicting`. It need not be a witness itself, as long as some rack is. */
	uint32_t sure = fit & ~unsure & ~e->evicting;
	if (!(sure & e->witnesses))
		sure |= (absent & e->deleters) | (fit & ~absent & e->replacers) |
			(is_new ? fit & ~absent & ~unsure : 0);
	const uint32_t sources = is_new && !(sure & e->witnesses) ? sure : sure & e->witnesses;
	if (sources == 0) return HEAL_NO_SOURCE;
	const uint32_t source = (uint32_t)__builtin_ctz(sources);
	return racks_with(e, sure, e->digests[source]) == sure ? source : HEAL_NO_SOURCE;
}

uint32_t heal_proven_source(const struct heal_evidence *e)
{
	const uint32_t target = rack_bit(e->target);
	const uint32_t fit = e->seen & ~e->barred & ~e->lacking & ~target;
	if (fit & ~e->failed) return source_among(e, fit & ~e->failed);
	/* Every rack in `fit` has missed some write. But the clients got errors for those writes,
	 * so nobody relies on them. If the target has missed an acknowledged write, any of these
	 * racks is better than the target. Otherwise they are all equally good. To keep two racks
	 * from overwriting each other, the source must then have a lower index than the target. */
	return source_among(e, e->lacking & target ? fit : fit & (target - 1));
}

uint32_t heal_likely_source(const struct heal_evidence *e, uint32_t voters, bool *is_majority_out)
{
	const uint32_t objections[] = { e->filling, e->lacking | e->barred };
	uint32_t best = HEAL_NO_SOURCE, most = 0;
	/* A server that is being filled, or that evicts, may be missing a key that was never
	 * deleted. So such a server votes only if it has the key, or if a hint shows that it has
	 * deleted the key. */
	voters &= e->seen & ~(racks_with(e, e->filling | e->evicting, 0) & ~e->deleters);
	for (size_t i = 0; i < sizeof(objections) / sizeof(objections[0]); i++)
		if (voters & ~objections[i]) voters &= ~objections[i];
	*is_majority_out = false;
	RACKS_FOREACH (rack, voters) {
		const uint32_t alike = racks_with(e, voters, e->digests[rack]);
		const uint32_t votes = (uint32_t)__builtin_popcount(alike);
		/* Rank by votes. In a tie, prefer a rack whose value is not unverified, then a rack
		 * that has the key, and then a rack with the target's value. */
		const bool is_unverified = (e->restarted | e->unverified) & rack_bit(rack);
		const uint32_t rank = 8 * votes + 4 * !is_unverified + 2 * (e->digests[rack] != 0) +
				      (e->digests[rack] == e->digests[e->target]);
		if (rank <= most) continue;
		best = rack;
		most = rank;
		*is_majority_out = 2 * votes > (uint32_t)__builtin_popcount(voters);
	}
	return best;
}
