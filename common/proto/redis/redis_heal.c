#include "common/proto/redis/redis_heal.h"

#include <string.h>

#include "common/base/scratch.h"

static uint32_t count_equal(const struct heal_evidence *e, uint32_t among, uint32_t with)
{
	uint32_t count = 0;
	RACKS_FOREACH (rack, among) count += e->copies[rack].digest == e->copies[with].digest;
	return count;
}

static uint32_t with_key(const struct heal_evidence *e, uint32_t among)
{
	RACKS_FOREACH (rack, among)
		if (e->copies[rack].digest == 0) among &= ~rack_bit(rack);
	return among;
}

/* A restarted store that lacks the key may have lost it, so it has no vote. */
static uint32_t voters_of(const struct heal_evidence *e, uint32_t among)
{
	return (among & ~e->restarted) | with_key(e, among);
}

/* The value that most voters have. Of two with equal votes the larger one, as most writes that
 * cannot be repeated add something. */
static uint32_t best_of(const struct heal_evidence *e, uint32_t candidates, uint32_t voters)
{
	uint32_t best = HEAL_NO_SOURCE, most = 0;
	RACKS_FOREACH (rack, candidates) {
		const uint32_t votes = count_equal(e, voters, rack);
		if (best != HEAL_NO_SOURCE &&
		    (votes < most ||
		     (votes == most && e->copies[rack].bytes <= e->copies[best].bytes)))
			continue;
		best = rack;
		most = votes;
	}
	return best;
}

/* Each of these racks lacks a write. Those whose last missed write is the oldest have all later
 * ones. */
static uint32_t least_behind(const struct heal_evidence *e, uint32_t among)
{
	uint64_t oldest = UINT64_MAX;
	uint32_t found = 0;
	RACKS_FOREACH (rack, among) {
		const uint64_t stamp = e->copies[rack].lacks_stamp;
		if (stamp < oldest) found = 0;
		if (stamp > oldest) continue;
		oldest = stamp;
		found |= rack_bit(rack);
	}
	return found;
}

/* An emptied store has only what was written since. That must not replace the rest of the key. */
static uint32_t fuller_than(const struct heal_evidence *e, uint32_t source, uint32_t named)
{
	const uint32_t best = best_of(e, least_behind(e, named), named);
	if (best == HEAL_NO_SOURCE) return source;
	const uint64_t stamp = e->copies[best].lacks_stamp;
	const bool is_replaced = stamp > HEAL_STAMP_YIELDING && stamp % 2 == 1;
	return !is_replaced && e->copies[best].bytes > e->copies[source].bytes ? best : source;
}

/* Leave out the racks whose dumps an older one among them could not read. */
static uint32_t oldest_version(const struct heal_evidence *e, uint32_t among)
{
	uint64_t oldest = UINT64_MAX;
	RACKS_FOREACH (rack, with_key(e, among))
		if (e->copies[rack].version < oldest) oldest = e->copies[rack].version;
	RACKS_FOREACH (rack, with_key(e, among))
		if (e->copies[rack].version > oldest) among &= ~rack_bit(rack);
	return among;
}

struct heal_verdict heal_judge(const struct heal_evidence *e)
{
	uint32_t named = 0;
	RACKS_FOREACH (rack, e->seen)
		if (e->copies[rack].lacks_stamp != 0) named |= rack_bit(rack);
	const uint32_t clear = e->seen & ~named & (~e->filling | e->holders);
	const uint32_t trusted = clear & ~e->restarted & ~e->filling;
	const uint32_t filled = clear & e->filled & ~e->filling;
	const uint32_t partial = e->emptied | e->filling, behind = named & ~e->filling;
	uint32_t candidates = trusted & e->holders;
	uint32_t voters = voters_of(e, clear);
	if (candidates == 0) candidates = trusted;
	if (candidates == 0) candidates = filled & e->holders;
	if (candidates == 0) candidates = filled;
	candidates = oldest_version(e, candidates);
	/* A restarted holder had the write, but it may have lost later ones. */
	if (candidates == 0) candidates = clear & e->holders;
	/* A rack that is away may know better. */
	if (candidates == 0 && e->seen == e->all) {
		candidates = behind != 0 || clear == 0
				 ? least_behind(e, behind != 0 ? behind : named)
				 : clear;
		voters = voters_of(e, candidates | clear);
	}
	/* A store that has kept the key has run the same writes, and on the whole value. */
	const uint32_t whole = with_key(e, clear & ~partial);
	if (whole != 0) voters &= ~partial;
	if (whole != 0 && (candidates & partial & clear) != 0)
		candidates = (candidates & whole) != 0 ? candidates & whole : whole;
	uint32_t source = best_of(e, candidates, voters);
	if (source == HEAL_NO_SOURCE) return (struct heal_verdict){ HEAL_NO_SOURCE, 0 };
	if (partial & rack_bit(source)) source = fuller_than(e, source, behind);
	return (struct heal_verdict){ source,
				      (named | (e->restarted & e->seen)) & ~rack_bit(source) };
}

uint64_t heal_stamp_of(struct slice note)
{
	const char *colon = note.n > 0 ? memchr(note.p, ':', note.n) : NULL;
	uint64_t stamp = 0;
	if (colon == NULL ||
	    !slice_number((struct slice){ note.p, (size_t)(colon - note.p) }, &stamp))
		return 0;
	return stamp;
}
