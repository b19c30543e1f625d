#include "common/proto/redis/redis_heal.h"

#include <string.h>

enum { RUN_CHARS = 8 };

/* parts/heal_kinds.lua does the same in the stores. */
unsigned heal_note_kinds(struct slice note, struct slice run_id)
{
	static const char letters[] = NOTE_LETTERS;
	const char *at = note.n > 0 ? memchr(note.p, ':', note.n) : NULL, *letter;
	unsigned kinds = 0;
	if (at == NULL) return NOTE_OLD;
	const char *const end = note.p + note.n;
	while (++at < end && (letter = memchr(letters, *at, sizeof(letters) - 1)) != NULL)
		kinds |= 1U << (letter - letters);
	if (!(kinds & (NOTE_LACKS | NOTE_DOUBT)) || end - at <= RUN_CHARS || *at != '-')
		return NOTE_OLD;
	if (run_id.n >= RUN_CHARS && memcmp(at + 1, run_id.p, RUN_CHARS) == 0) return kinds;
	return (kinds & (NOTE_DOUBT | NOTE_FAILED) ? NOTE_DOUBT : 0) |
	       (kinds & NOTE_LACKS & ~NOTE_FAILED ? NOTE_OLD : 0);
}

void heal_evidence_add(struct heal_evidence *e, uint32_t holder, uint32_t named, unsigned kinds)
{
	if (kinds & (NOTE_MISSED | NOTE_OLD | NOTE_CREATED)) e->lacking |= rack_bit(named);
	if (kinds & NOTE_FAILED) e->failed |= rack_bit(named);
	if (kinds & NOTE_DOUBT) e->doubted |= rack_bit(named);
	if (kinds & NOTE_OLD) e->doubted |= rack_bit(holder);
	if (holder == named) return;
	if (holder == e->target && kinds & (NOTE_MISSED | NOTE_OLD | NOTE_CREATED | NOTE_DOUBT))
		e->spared |= rack_bit(named);
	if (kinds & NOTE_DELETED && (holder == e->target || named == e->target))
		e->deleters |= rack_bit(holder);
	/* Of two clients that race for a lock, the holder may have had the loser first. */
	const unsigned proofs =
	    NOTE_MISSED | NOTE_FAILED | (e->digests[named] == 0 ? NOTE_CREATED : 0);
	if (named != e->target || !(kinds & proofs)) return;
	e->witnesses |= rack_bit(holder);
	if (kinds & NOTE_REPLACED) e->replacers |= rack_bit(holder);
}

static uint32_t racks_with(const struct heal_evidence *e, uint32_t among, uint64_t digest)
{
	RACKS_FOREACH (rack, among)
		if (e->digests[rack] != digest) among &= ~rack_bit(rack);
	return among;
}

/* `fit`: no note says that they lack a write. */
static uint32_t source_among(const struct heal_evidence *e, uint32_t fit)
{
	const uint32_t absent = racks_with(e, fit, 0);
	const uint32_t unsure = e->filling | e->restarted | e->doubted;
	const bool is_new = e->digests[e->target] == 0 && e->deleters == 0 && e->witnesses != 0;
	/* A store that may hold a fragment counts after a write of the whole key. One that only
	 * evicts takes nothing from a target without the key. */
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
	/* No client counts on a failed write. Of two racks that lack only such writes, the first
	 * one stays. */
	return source_among(e, e->lacking & target ? fit : fit & (target - 1));
}

uint32_t heal_likely_source(const struct heal_evidence *e, uint32_t voters, bool *is_majority_out)
{
	const uint32_t objections[] = { e->filling, e->lacking | e->barred };
	uint32_t best = HEAL_NO_SOURCE, most = 0;
	/* That such a store lacks the key does not say that it was deleted. */
	voters &= e->seen & ~(racks_with(e, e->filling | e->evicting, 0) & ~e->deleters);
	for (size_t i = 0; i < sizeof(objections) / sizeof(objections[0]); i++)
		if (voters & ~objections[i]) voters &= ~objections[i];
	*is_majority_out = false;
	RACKS_FOREACH (rack, voters) {
		const uint32_t alike = racks_with(e, voters, e->digests[rack]);
		const uint32_t votes = (uint32_t)__builtin_popcount(alike);
		/* In a tie a store without doubts comes first, then one with the key, and then
		 * one with the target's value. */
		const bool is_doubted = (e->restarted | e->doubted) & rack_bit(rack);
		const uint32_t rank = 8 * votes + 4 * !is_doubted + 2 * (e->digests[rack] != 0) +
				      (e->digests[rack] == e->digests[e->target]);
		if (rank <= most) continue;
		best = rack;
		most = rank;
		*is_majority_out = 2 * votes > (uint32_t)__builtin_popcount(voters);
	}
	return best;
}
