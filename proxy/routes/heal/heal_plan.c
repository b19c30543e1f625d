/* Decides what to do with one key after a check.
 *
 * A hint has one or more kinds (enum hint_kind in redis_heal.h). HINT_MISSED proves that a rack has
 * missed a write that the holder has. HINT_OLD is weaker: the rack may have missed a write, but the
 * holder's own value is unverified too. */
#include "proxy/routes/heal/heal_plan.h"

#include <stdlib.h>

#include "proxy/routes/heal/heal_call.h"
#include "proxy/routes/heal/heal_hints.h"

enum {
	DIGEST_CHARS = 16,
	CHECKS_MAX = 5, /* a key that is not idle after this many checks counts as busy */
	/* The replicas of a busy key count as equal once this many consecutive checks have found
	 * them equal. One check is not enough: while a write is in flight, two replicas can be
	 * equal by chance, although one of them has missed a write. */
	EQUAL_CHECKS = 3,
	WAITS_MAX = 10,
	/* Expiry times count as equal if they differ by at most this much. Some slack is needed
	 * because a replica that runs a write late also computes a later expiry time. */
	DEADLINE_SLACK_MS = 60000,
};

/* What a check has found about one key. Each uint32_t is a set of racks. */
struct key_view {
	struct healer *healer;
	struct checked_key *key;
	struct heal_evidence e;
	uint32_t target;  /* a set with only the target's rack */
	uint32_t holders; /* the racks that hold a hint about the target */
	uint32_t blamers; /* the holders whose hint says that the target has missed a write */
	uint32_t equal;	  /* the racks whose value equals the target's */
	/* The racks in `equal` whose value was compared in full, and not only by size. */
	uint32_t exact;
	uint32_t alike; /* `equal`, plus the racks whose difference an eviction can explain */
	/* `absent` has the racks that do not have the key. `large` has the racks in which the key
	 * is too large to dump. */
	uint32_t absent, large;
	uint32_t younger; /* the racks that restarted later than the target */
	/* The racks in which the check did not read the key. A check leaves a key unread if the
	 * server's memory is full and the key is rarely used. A read would have delayed the key's
	 * eviction. */
	uint32_t unused;
	bool has_replaced; /* the target holds a hint for a write of the whole key, such as SET */
	bool is_at_rest;
};

/* --- what the check has found ---------------------------------------------------------------- */

bool key_next_hint(const struct healer *h, struct slice *hints, uint32_t *rack_out,
		   struct slice *hint_out)
{
	*rack_out = (uint32_t)heal_next_number(hints);
	*hint_out = heal_next_text(hints);
	return hint_out->p != NULL && *rack_out < h->rack_count;
}

static bool exists(const struct checked_replica *c)
{
	return c->state[0] != '\0';
}

static bool is_large(const struct checked_replica *c)
{
	return c->state[0] == 'L';
}

/* The key's expiry time, or 0 if it has none. Copying a key cannot reproduce an expiry near the
 * largest integer, so all such times are clamped to one value. */
static int64_t deadline_ms(const struct checked_replica *c)
{
	const int64_t ms =
	    strlen(c->state) > DIGEST_CHARS ? strtoll(c->state + DIGEST_CHARS, NULL, 10) : 0;
	return ms >= 0 && ms < INT64_MAX / 4 ? ms : INT64_MAX / 4;
}

static bool have_same_dump(const struct checked_replica *a, const struct checked_replica *b)
{
	return strncmp(a->state, b->state, DIGEST_CHARS) == 0;
}

/* True if both replicas have the same elements and about the same expiry. Order is ignored: with
 * several writers, replicas of a list may have run the same writes in different orders. */
static bool have_same_writes(const struct checked_replica *a, const struct checked_replica *b)
{
	const int64_t x = deadline_ms(a), y = deadline_ms(b);
	return (have_same_dump(a, b) || (a->elements != 0 && a->elements == b->elements)) &&
	       (x == 0) == (y == 0) && llabs(x - y) <= DEADLINE_SLACK_MS;
}

static bool are_equal(const struct checked_replica *a, const struct checked_replica *b)
{
	return have_same_writes(a, b) && (have_same_dump(a, b) || a->contents == b->contents);
}

/* True if exactly one of the two replicas exists, and an eviction can explain that. Evictions on
 * either of the two servers count, because the server without the key may not know of its own
 * evictions: a restart resets its counter. */
static bool may_be_evicted(const struct checked_replica *a, const struct checked_replica *b)
{
	const uint8_t evicts = a->evicts > b->evicts ? a->evicts : b->evicts;
	return exists(a) != exists(b) &&
	       (evicts == 2 || (evicts == 1 && (deadline_ms(a) != 0 || deadline_ms(b) != 0)));
}

static void add_hints(struct key_view *v, uint32_t holder)
{
	const struct checked_replica *c = &v->key->replicas[holder];
	struct slice hints = scratch_slice(&c->hints), hint;
	for (uint32_t named; key_next_hint(v->healer, &hints, &named, &hint);) {
		const unsigned kinds = heal_hint_kinds(hint, slice_of(c->server->facts.run_id));
		heal_evidence_add(&v->e, holder, named, kinds);
		v->has_replaced |= holder == v->e.target && kinds & HINT_REPLACED;
		if (named != v->e.target) continue;
		v->holders |= rack_bit(holder);
		if (kinds & HINT_ANY_MISSED) v->blamers |= rack_bit(holder);
	}
}

static void add_replica(struct key_view *v, uint32_t rack)
{
	const struct checked_replica *replicas = v->key->replicas, *c = &replicas[rack];
	const struct checked_replica *target = &replicas[v->e.target];
	const uint32_t bit = rack_bit(rack);
	uint32_t first = 0;
	while (!(v->e.seen & rack_bit(first)) || !have_same_writes(&replicas[first], c)) first++;
	v->e.digests[rack] = exists(c) ? first + 1 : 0;
	if (!exists(c)) v->absent |= bit;
	if (c->is_filling) v->e.filling |= bit;
	if (c->has_restarted) v->e.restarted |= bit;
	if (c->server->saw_restart && c->server->facts.run_us > target->server->facts.run_us)
		v->younger |= bit;
	if (c->evicts != 0) v->e.evicting |= bit;
	if (is_large(c)) v->large |= bit;
	if (c->state[0] == 'U') v->unused |= bit;
	if (are_equal(c, target)) v->equal |= bit;
	if (v->equal & bit && !is_large(c) && (!c->is_rough || have_same_dump(c, target)))
		v->exact |= bit;
	if (v->equal & bit || may_be_evicted(c, target)) v->alike |= bit;
}

/* Evaluate a check. If a write is still in flight to a rack, that rack is treated as if it had not
 * answered, because its value may be about to change. */
static void view_init(struct key_view *v, struct healer *h, uint32_t target, struct checked_key *k)
{
	*v = (struct key_view){ .healer = h,
				.key = k,
				.e = { .target = target, .seen = k->seen },
				.target = rack_bit(target) };
	RACKS_FOREACH (rack, k->seen) {
		v->e.seen &= ~k->replicas[rack].awaited;
		v->e.barred |= k->replicas[rack].flagged;
	}
	RACKS_FOREACH (rack, v->e.seen) add_replica(v, rack);
	RACKS_FOREACH (rack, k->seen) add_hints(v, rack);
	/* If the target's eviction policy can evict any key, the target may also have evicted the
	 * hints that it held about other racks. One of those hints may have said that the rack we
	 * would choose as the source has missed a write. So trust no rack fully as a source, and
	 * treat all racks as if they had evicted keys. */
	if (k->replicas[target].evicts == 2 && !(v->e.filling & v->target) &&
	    exists(&k->replicas[target]))
		v->e.evicting |= v->e.seen;
	v->is_at_rest = k->checks > 1 && (k->changed & v->e.seen) == 0;
	k->equal_checks = v->exact == v->e.seen ? k->equal_checks + 1 : 0;
}

/* --- what all jobs do ------------------------------------------------------------------------ */

static struct slice name_of(const struct checked_key *k)
{
	return k->name.n > 0 ? scratch_slice(&k->name) : SLICE("");
}

static void warn_of(const struct key_view *v)
{
	heal_warn(v->key->replicas[v->e.target].server, "differs from other racks in the key",
		  name_of(v->key));
}

static void report(const struct key_view *v, uint32_t named, unsigned kinds)
{
	hints_add(v->healer, name_of(v->key),
		  (struct heal_hint){ v->target, named, kinds, PLACE_REPORT, 0 });
	if (named != 0) warn_of(v);
}

/* If the key is not idle yet, and has had fewer than CHECKS_MAX checks, schedule the next check and
 * return true. */
static bool checks_again(const struct key_view *v)
{
	if (v->is_at_rest || v->key->checks >= CHECKS_MAX) return false;
	v->key->step = STEP_REST;
	return true;
}

/* A rack has not answered. Check the key again later, or give up after WAITS_MAX attempts. */
static void wait_for_racks(struct checked_key *k)
{
	k->checks = 0;
	k->is_gap = ++k->waits > WAITS_MAX;
	if (!k->is_gap) k->step = STEP_REST;
}

static void copy_from(const struct key_view *v, uint32_t source)
{
	v->key->source = source;
	v->key->is_busy = !v->is_at_rest || v->large & rack_bit(source);
	v->key->was_copied = true;
	v->key->is_written = false;
	v->key->step = STEP_READ;
}

/* True if the target has stored our copy, and the source still has that value. */
static bool has_taken(const struct key_view *v)
{
	const struct checked_key *k = v->key;
	return k->is_written && v->e.seen & rack_bit(k->source);
}

/* After a copy, give the target the source's hints about other racks. The target can hold these
 * hints, because it now has the writes that those racks have missed. The hints then survive even if
 * the source loses its data. */
static void inherit_hints(const struct key_view *v, uint32_t source)
{
	const struct checked_replica *c = &v->key->replicas[source];
	struct slice hints = scratch_slice(&c->hints), hint;
	for (uint32_t named; key_next_hint(v->healer, &hints, &named, &hint);) {
		const unsigned kinds = heal_hint_kinds(hint, slice_of(c->server->facts.run_id));
		const uint32_t racks = rack_bit(named) & ~v->target & ~rack_bit(source);
		hints_add(v->healer, name_of(v->key),
			  (struct heal_hint){ v->target, racks, kinds, PLACE_HINT, 0 });
	}
}

/* --- JOB_HINTS and JOB_REPORTS --------------------------------------------------------------- */

/* Returns the holders whose hint about the target can be deleted without copying the key. A hint
 * can be deleted if the target has the same value as the hint's holder. The target may also hold a
 * hint about itself, which says that its own value is unverified. That hint can be deleted only if
 * all racks are equal. */
static uint32_t settled_by_comparison(const struct key_view *v)
{
	const bool is_sure = v->is_at_rest || v->key->equal_checks >= EQUAL_CHECKS;
	/* If neither a holder nor the target has the key, they look equal. But if some other rack
	 * still has the key, and the holder may merely have evicted the key, this equality proves
	 * nothing. */
	const uint32_t mute =
	    v->absent != v->e.seen ? v->absent & v->e.evicting & ~v->e.deleters : 0;
	const uint32_t others = (v->alike & ~v->blamers) | (is_sure ? v->exact & ~mute : 0);
	const bool all_are_alike = v->alike == v->healer->all && (is_sure || v->blamers == 0);
	return v->holders & ((others & ~v->target) | (all_are_alike ? v->target : 0));
}

/* The racks that hold a hint about `rack`. */
static uint32_t hint_holders_for(const struct key_view *v, uint32_t rack)
{
	uint32_t holders = 0;
	RACKS_FOREACH (holder, v->e.seen) {
		struct slice hints = scratch_slice(&v->key->replicas[holder].hints), hint;
		for (uint32_t named; key_next_hint(v->healer, &hints, &named, &hint);)
			if (named == rack) holders |= rack_bit(holder);
	}
	return holders;
}

/* Handle possible sources that disagree. A possible source is a rack for which no hint, flag, mark
 * or eviction suggests a wrong value. If two of them differ, one has missed a write that left no
 * hint, and we cannot tell which.
 *
 * A later check may get an answer from only one of these racks. That check would see no
 * disagreement, and could trust the rack as the source. To prevent that, store a HINT_OLD about the
 * target in each possible source. A rack that holds a HINT_OLD counts as unverified itself. */
static void mark_divided_sources(const struct key_view *v, uint32_t behind)
{
	const struct heal_evidence *e = &v->e;
	const uint32_t sources = e->seen & ~v->target & ~behind & ~e->filling & ~e->restarted &
				 ~e->unverified & ~e->evicting;
	RACKS_FOREACH (rack, e->witnesses != 0 ? sources : 0) {
		if (e->digests[rack] == e->digests[__builtin_ctz(sources)]) continue;
		hints_add(v->healer, name_of(v->key),
			  (struct heal_hint){ sources, e->lacking & v->target, HINT_OLD,
					      PLACE_REPORT, 0 });
		return;
	}
}

static void plan_repair(const struct key_view *v, enum heal_job job)
{
	struct checked_key *k = v->key;
	if (v->holders == 0 || !(v->e.seen & v->target)) return;
	/* A repair needs the answers of all racks. The source may have missed a write itself, and
	 * the only hint about that may be in a rack that has not answered. */
	const uint32_t behind = v->e.lacking | v->e.failed | v->e.barred;
	const bool may_repair = v->e.seen == v->healer->all && !v->healer->has_strays;
	const uint32_t source = may_repair ? heal_proven_source(&v->e) : HEAL_NO_SOURCE;
	/* A large key is not repaired. A check sees only the length of such a key, and so cannot
	 * prove that the key is idle. */
	if (source != HEAL_NO_SOURCE && v->is_at_rest && !(v->large & rack_bit(source))) {
		if (has_taken(v) ||
		    strcmp(k->replicas[source].state, k->replicas[v->e.target].state) == 0) {
			/* The target now equals the source. If a third rack holds a hint that the
			 * source has missed a write, the target is missing that write too. So the
			 * third rack's hint about the target must stay. */
			const uint32_t kept = v->holders & hint_holders_for(v, source) & ~v->equal;
			k->settled = v->holders & v->e.seen & ~kept;
			k->reported = job == JOB_HINTS ? kept : 0;
			if (k->was_copied) inherit_hints(v, source);
			return;
		}
		if (!k->was_copied) {
			copy_from(v, source);
			return;
		}
	}
	k->settled = settled_by_comparison(v);
	if (k->settled == v->holders) return;
	const bool is_hopeless = job == JOB_REPORTS && k->checks > 1 && k->equal_checks == 0;
	if (!is_hopeless && may_repair && checks_again(v)) return;
	if (!may_repair || (k->is_written && v->is_at_rest)) return;
	if (v->is_at_rest) mark_divided_sources(v, behind);
	k->reported = job == JOB_HINTS ? v->holders & ~k->settled : 0;
	if (k->reported != 0) warn_of(v);
}

/* --- JOB_COMPARE and JOB_SUSPECTS ------------------------------------------------------------ */

static void plan_comparison(const struct key_view *v, enum heal_job job)
{
	const struct heal_evidence *e = &v->e;
	const uint32_t named = e->lacking | e->failed;
	const uint32_t peers = e->seen & ~v->target & ~named & ~e->filling & ~e->barred;
	if (e->seen != v->healer->all && job == JOB_COMPARE) {
		wait_for_racks(v->key);
	} else if (job == JOB_COMPARE && e->failed & ~e->lacking & v->target) {
		/* According to the hints, the target has missed only a write whose client got an
		 * error. With only that hint, the target could still become a source. But
		 * JOB_COMPARE runs because the target has restarted, and the restart may have lost
		 * other writes too. So add a hint that the target is unverified. */
		hints_add(
		    v->healer, name_of(v->key),
		    (struct heal_hint){ v->target, v->target, HINT_UNVERIFIED, PLACE_HINT, 0 });
	} else if (!(e->seen & v->target) || (named | e->barred) & v->target ||
		   v->unused & ~v->target) {
		/* There is nothing to report, for one of these reasons:
		 * - The target has not answered.
		 * - There is already a hint or flag about the target.
		 * - Another rack did not read the key (key_view.unused). */
		return;
	} else if (peers & ~v->alike) {
		/* The target differs from a rack that is not known to have missed a write, so
		 * report the key. Normally nothing shows which rack is right, and the report gets
		 * HINT_UNVERIFIED. But the target may have taken over keys in a ring change
		 * (HEAL_MARK_RANGE). It has then missed the earlier writes of those keys, so the
		 * report gets HINT_OLD. */
		const char *mark = v->key->replicas[e->target].server->facts.mark;
		if (!checks_again(v) && (job == JOB_COMPARE || v->is_at_rest))
			report(v, v->target,
			       strstr(mark, HEAL_MARK_RANGE) ? HINT_OLD : HINT_UNVERIFIED);
	} else if (job == JOB_COMPARE && !(peers & v->equal & ~e->restarted & ~e->unverified)) {
		/* No trusted rack confirms the target's value, so the target may have lost writes.
		 * But the target may hold hints which say that other racks have missed a write.
		 * Once the comparison ends and the target's mark is removed, those hints would
		 * count as proof that the target's value is right. To prevent that, add HINT_OLD to
		 * those hints. */
		hints_add(v->healer, name_of(v->key),
			  (struct heal_hint){ v->target, e->lacking & ~v->equal, HINT_OLD,
					      PLACE_HINT, 0 });
		if (e->failed & ~e->lacking & ~v->equal) report(v, v->target, HINT_UNVERIFIED);
	}
}

/* --- JOB_FILL -------------------------------------------------------------------------------- */

/* Choose the rack whose value the target should have. Without a proven source, the other racks
 * vote. Returns HEAL_NO_SOURCE if the target should keep its own value. */
static uint32_t fill_source(const struct key_view *v, bool is_repeat)
{
	const struct heal_evidence *e = &v->e;
	const bool has_own = e->digests[e->target] != 0 || e->deleters & v->target;
	const uint32_t proven = heal_proven_source(e);
	const uint32_t unsure = e->restarted | e->unverified | e->lacking | e->barred;
	uint32_t voters = e->seen & ~v->target;
	bool is_majority;
	if (proven != HEAL_NO_SOURCE) return proven;
	if (has_own) voters &= ~e->spared & ~e->filling;
	/* The target already has a value that this batch did not write. If an up-to-date rack has
	 * the same value, the target keeps it. Otherwise the racks vote.
	 *
	 * In a repeated walk, the target's value may be a copy that the earlier walk made. In that
	 * case, a rack has no vote if it may have lost or missed writes: if it is in `unsure`, or
	 * evicts keys. */
	if (e->digests[e->target] != 0 && !v->key->is_ours) {
		const uint32_t same = v->equal & e->seen & ~v->target & ~e->filling & ~e->lacking;
		if (same != 0) return (uint32_t)__builtin_ctz(same);
		if (is_repeat) voters &= ~(unsure | e->evicting);
	}
	/* A server that restarted later than the target has no vote, because the restart may have
	 * lost writes that the target has. This applies even to the server from which we copied the
	 * target's value. That server may have restarted after our copy, and come back with an
	 * older value. It votes again once its own filling or comparison has ended, unless a
	 * report, a hint or a flag says that its value of this key is in doubt. */
	if (e->digests[e->target] != 0) voters &= ~(v->younger & unsure);
	/* We copied the key, and it has since disappeared from all other racks. Choose one of them
	 * as the source, which deletes the key from the target. The delete does no harm even if the
	 * other racks have merely evicted the key. */
	if (v->key->is_ours && voters != 0 && (e->seen & ~v->absent) == v->target)
		return (uint32_t)__builtin_ctz(voters);
	/* A rack in `unsure` may have lost the key, or missed the write that created it. So if the
	 * key is absent there, the rack has no vote. The exception is a rack whose hint says that a
	 * client has deleted the key. */
	voters &= ~(v->absent & unsure & ~e->deleters);
	return heal_likely_source(e, voters, &is_majority);
}

/* Finish filling the key. The target now has the value of `source`, or keeps its own value if
 * `source` is HEAL_NO_SOURCE. Report the key if the racks still differ without an explanation. */
static void end_fill(const struct key_view *v, uint32_t source)
{
	const struct heal_evidence *e = &v->e;
	const uint32_t behind = e->lacking | e->failed | e->barred;
	const bool is_whole = source != HEAL_NO_SOURCE
				  ? !(behind & rack_bit(source))
				  : !(e->lacking & v->target) && v->has_replaced;
	RACKS_FOREACH (rack, source != HEAL_NO_SOURCE ? rack_bit(source) : v->equal & ~v->target)
		inherit_hints(v, rack);
	/* If a rack is known to have missed a write, it is expected to differ from the target, and
	 * normally causes no report. But a source that has restarted, is unverified, or evicts may
	 * have only part of the value, such as some fields of a hash. After a copy from such a
	 * source, even the expected differences are reported. */
	const uint32_t unsure = e->restarted | e->unverified | e->evicting;
	const bool is_sure = is_whole && (source == HEAL_NO_SOURCE || !(unsure & rack_bit(source)));
	if (e->seen & ~v->alike & ~(is_sure ? behind : 0) & ~(e->filling & v->absent))
		report(v, v->target, is_whole ? HINT_UNVERIFIED : HINT_OLD);
}

static void plan_fill(const struct key_view *v, const struct batch_task *task)
{
	/* The check needs the answers of two particular racks. One is the rack whose scan found the
	 * key. The other is the rack that the walk scanned earlier, because the target's value may
	 * be a copy from there. */
	const uint32_t needed = (task->source != HEAL_NO_SOURCE ? rack_bit(task->source) : 0) |
				(task->known != HEAL_NO_SOURCE ? rack_bit(task->known) : 0);
	struct checked_key *k = v->key;
	const struct heal_evidence *e = &v->e;
	const uint32_t others = e->seen & ~v->target;
	const bool is_plain = (e->lacking | e->failed | e->unverified) == 0;
	/* The target's mark has changed, so the target has restarted again during this walk. We
	 * then cannot tell which sources have restarted since the target lost its data. Leave the
	 * key to the next walk. */
	if (strcmp(task->mark, k->replicas[e->target].server->facts.mark) != 0) {
		k->is_gap = true;
		return;
	}
	if (!(e->seen & v->target) || others == 0 || needed & ~k->seen) {
		wait_for_racks(k);
		return;
	}
	/* The target has the key, and holds a hint about itself, so filling leaves the key alone.
	 * For example, an earlier walk may have handled and reported the key, or the target may
	 * have granted a lock (hint_divided_grant() in heal_request.c). */
	if (v->holders & v->target & ~v->absent) return;
	/* The scan found the key on the target itself. The target may hold a hint which says that
	 * other racks have missed a write of the key. The target's value is then the newer one, and
	 * stays. */
	if (task->source == HEAL_NO_SOURCE && task->known != HEAL_NO_SOURCE && e->spared) return;
	/* A client's delete may have reached the target just before our copy. The copy has then
	 * brought the deleted key back. So the target's value counts as confirmed only if this very
	 * check has read the same value in another rack. If the check has skipped a rack
	 * (`unasked`), that rack's older answer does not count. */
	const bool is_confirmed =
	    (v->equal | (v->absent & v->target ? v->alike : 0)) & others & ~k->unasked;
	if (is_plain && is_confirmed && (k->is_written ? v->alike : v->equal) == e->seen) return;
	if (k->is_written && v->large & v->target && is_confirmed && v->equal == e->seen) {
		/* The key is large, so another check would again see only its length. */
		k->settled = v->holders;
		inherit_hints(v, k->source);
		return;
	}
	if (!(k->was_copied && k->is_busy) && k->equal_checks < EQUAL_CHECKS && checks_again(v))
		return;
	const uint32_t source = fill_source(v, task->is_repeat);
	const bool is_sure = (v->is_at_rest && !k->is_busy) || k->equal_checks >= EQUAL_CHECKS;
	if (source == HEAL_NO_SOURCE ||
	    (is_sure && (v->exact & rack_bit(source) || (k->was_copied && has_taken(v))))) {
		end_fill(v, source);
	} else if (!k->was_copied) {
		copy_from(v, source);
	} else {
		/* The key keeps changing, or the target refuses the copy. Add a hint, so that the
		 * key is repaired later. */
		const uint32_t holders = others & ~e->filling ? others & ~e->filling : others;
		hints_add(v->healer, name_of(k),
			  (struct heal_hint){ holders, v->target, HINT_MISSED, PLACE_HINT, 0 });
	}
}

void plan_key(struct healer *h, const struct batch_task *task, struct checked_key *k)
{
	struct key_view v;
	k->checks++;
	k->step = STEP_DONE;
	view_init(&v, h, task->target, k);
	if (task->job == JOB_FILL) plan_fill(&v, task);
	else if (task->job <= JOB_REPORTS) plan_repair(&v, task->job);
	else plan_comparison(&v, task->job);
	/* If we have copied the key from a server that is being filled too, the value may be
	 * incomplete. Add a hint that the target is unverified, so that filling does not replace
	 * this value with another incomplete value from the next rack. */
	if (task->job == JOB_FILL && k->step == STEP_DONE && k->is_ours &&
	    v.e.filling & rack_bit(k->source))
		hints_add(h, name_of(k),
			  (struct heal_hint){ v.target, v.target, HINT_UNVERIFIED, PLACE_HINT, 0 });
}
