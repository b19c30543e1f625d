/* sweep.c - compares and repairs the keys of racks. */
#include "agent/ctl/repair/sweep.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "agent/ctl/repair/memcached_racks.h"
#include "agent/ctl/repair/hints.h"
#include "agent/ctl/repair/redis_racks.h"
#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/memory.h"

enum {
	BATCH_KEYS = 256,
	WAITING_BYTES_MAX = 64 << 20,
	SOON_US = 40000, /* the time between two checks of a key that may be changing */
	/* a changing key counts as different if it differs in this many checks in a row */
	DIFFERENT_CHECKS = 6,
	/* a changing key counts as equal if it is equal in this many checks in a row */
	EQUAL_CHECKS = 3,
	CHECKS_MAX = 200, /* give up on a key that still changes after this many checks */
	CHECKS_AFTER_STOP = 25,
	/* Some listed keys need no comparison. For example, if EXISTS finds a key in an earlier
	 * rack, the key was compared when that rack was listed. For the rate limit, this many
	 * skipped keys count as one compared key. */
	EXISTS_PER_KEY = 10,
	SEEN_SLOTS_MAX = 1 << 24,
	EXAMPLE_CHARS = 200,
};

struct swept_key {
	STAILQ_ENTRY(swept_key) link;
	struct slice name;
	uint64_t due_us;	   /* the time of the next check */
	uint64_t differs_since_us; /* 0 if the last check found the key equal */
	uint32_t source;	   /* the rack from which the key is copied */
	uint16_t checks, different_checks, equal_checks;
	bool is_changing; /* the key has changed since differs_since_us */
	bool is_counted;  /* the key is counted in tally.differ */
	bool was_written, is_hasty;
	const char *why_not;	   /* why it cannot be copied, or NULL */
	struct key_hint *hints;	   /* hints to delete once the key is equal, or NULL */
	struct rack_state *before; /* the result of the previous check, for each rack */
	/* The result of the latest check, for each rack. The memory of `before` and `name` follows
	 * this array. */
	struct rack_state now[];
};

STAILQ_HEAD(key_queue, swept_key);

/* A hash set of keys. It stores only a 64-bit hash of each name. */
struct seen_keys {
	uint64_t *slots;
	size_t count, capacity;
};

struct rack_sweep {
	struct racks *racks;
	const struct sweep_plan *plan;
	struct sweep_tally *tally;
	uint32_t rack, node; /* the rack and node that are being listed */
	uint32_t named;	     /* while reports are listed: the rack that they are about */
	bool lists_reports;
	struct listing listing;
	uint64_t next_list_us;
	size_t skipped; /* keys of the last page that are out of the plan's scope */
	/* Keys that wait for their next check, each queue sorted by due_us. */
	struct key_queue soon, later;
	size_t bytes; /* the memory of all struct swept_key */
	struct swept_key **batch;
	size_t batch_count, batch_capacity;
	/* The keys that are counted as different. This prevents counting a key twice if a server
	 * lists it twice. */
	struct seen_keys counted;
	/* The reported keys that this pass has already seen. This prevents a second check of a key
	 * that several servers report, or that appears again when the pass lists all keys. */
	struct seen_keys reported;
	bool is_stopped;
};

const struct repair_ops *sweep_ops(const struct racks *r)
{
	return r->items[0].pool->protocol == PROTOCOL_REDIS ? &redis_repair_ops
							    : &memcached_repair_ops;
}

/* --- keys ---------------------------------------------------------------------------------- */

static size_t key_bytes(const struct rack_sweep *s, size_t name_bytes)
{
	return sizeof(struct swept_key) + sizeof(struct rack_state) * 2 * s->racks->count +
	       name_bytes;
}

static struct swept_key *key_new(struct rack_sweep *s, struct slice name)
{
	struct swept_key *k = xcalloc(1, key_bytes(s, name.n));
	k->before = k->now + s->racks->count;
	k->name = (struct slice){ memcpy(k->before + s->racks->count, name.p, name.n), name.n };
	s->bytes += key_bytes(s, name.n);
	return k;
}

static void key_free(struct rack_sweep *s, struct swept_key *k)
{
	s->bytes -= key_bytes(s, k->name.n);
	hints_free(k->hints);
	free(k);
}

static void key_wait(struct rack_sweep *s, struct swept_key *k, struct key_queue *q,
		     uint64_t due_us)
{
	k->due_us = due_us;
	STAILQ_INSERT_TAIL(q, k, link);
	s->tally->waiting++;
}

static void key_check_soon(struct rack_sweep *s, struct swept_key *k)
{
	key_wait(s, k, &s->soon, clock_now_us() + SOON_US);
}

static void batch_add(struct rack_sweep *s, struct swept_key *k)
{
	if (s->batch_count == s->batch_capacity) {
		s->batch_capacity = 2 * s->batch_capacity + BATCH_KEYS;
		s->batch = xreallocarray(s->batch, s->batch_capacity, sizeof(struct swept_key *));
	}
	s->batch[s->batch_count++] = k;
}

static uint64_t seen_digest(struct slice name)
{
	const uint64_t digest = XXH3_64bits(name.p, name.n);
	return digest != 0 ? digest : 1;
}

/* The slot that has the digest, or else a free one for it. */
static uint64_t *seen_slot(const struct seen_keys *set, uint64_t digest)
{
	size_t i = digest & (set->capacity - 1);
	while (set->slots[i] != 0 && set->slots[i] != digest) i = (i + 1) & (set->capacity - 1);
	return &set->slots[i];
}

static bool seen_has(const struct seen_keys *set, struct slice name)
{
	return set->count > 0 && *seen_slot(set, seen_digest(name)) != 0;
}

static bool seen_put(struct seen_keys *set, uint64_t digest)
{
	uint64_t *slot = seen_slot(set, digest);
	if (*slot != 0) return false;
	*slot = digest;
	set->count++;
	return true;
}

/* Add a key. Returns false if it was already in the set. Once the set is full, every key counts as
 * new. */
static bool seen_add(struct seen_keys *set, struct slice name)
{
	if (2 * set->count >= set->capacity) {
		if (set->capacity == SEEN_SLOTS_MAX) return true;
		struct seen_keys larger = { .capacity = set->capacity ? 2 * set->capacity : 1024 };
		larger.slots = xcalloc(larger.capacity, sizeof(uint64_t));
		for (size_t i = 0; i < set->capacity; i++)
			if (set->slots[i] != 0) seen_put(&larger, set->slots[i]);
		free(set->slots);
		*set = larger;
	}
	return seen_put(set, seen_digest(name));
}

/* --- what a check means -------------------------------------------------------------------- */

static enum rack_difference key_difference(const struct rack_sweep *s, const struct swept_key *k,
					   uint32_t rack)
{
	return rack_difference(&k->now[0], &k->now[rack], s->plan->tolerance_ms);
}

/* Returns the first rack whose value differs from that of rack 0, or 0 if all are equal. */
static uint32_t key_odd_rack(const struct rack_sweep *s, const struct swept_key *k)
{
	for (uint32_t rack = 1; rack < s->racks->count; rack++)
		if (key_difference(s, k, rack) != DIFFERENCE_NONE) return rack;
	return 0;
}

static bool key_has_changed(const struct rack_sweep *s, const struct swept_key *k)
{
	for (uint32_t rack = 0; k->checks > 1 && rack < s->racks->count; rack++)
		if (rack_difference(&k->before[rack], &k->now[rack], s->plan->tolerance_ms) !=
		    DIFFERENCE_NONE)
			return true;
	return false;
}

static json_t *key_json(const struct swept_key *k)
{
	struct scratch name = { 0 };
	scratch_put_printable(&name, k->name, EXAMPLE_CHARS);
	json_t *out = json_stringn(name.n > 0 ? name.p : "", name.n);
	scratch_fini(&name);
	return out;
}

static void key_give_example(const struct rack_sweep *s, const struct swept_key *k, const char *why)
{
	const uint32_t rack = key_odd_rack(s, k);
	if (json_array_size(s->tally->examples) >= s->plan->examples_max) return;
	json_array_append_new(
	    s->tally->examples,
	    json_pack("{s:o, s:s, s:s}", "key", key_json(k), "rack", s->racks->items[rack].name,
		      "why", why != NULL ? why : difference_name(key_difference(s, k, rack))));
}

static void key_count_losses(const struct rack_sweep *s, const struct swept_key *k)
{
	for (uint32_t rack = 0; rack < s->racks->count; rack++) {
		struct rack_tally *t = &s->tally->racks[rack];
		const enum rack_difference d =
		    rack_difference(&k->now[k->source], &k->now[rack], s->plan->tolerance_ms);
		t->added += d == DIFFERENCE_MISSING;
		t->deleted += d == DIFFERENCE_EXTRA;
		t->replaced += d == DIFFERENCE_VALUE || d == DIFFERENCE_TTL;
		if (d != DIFFERENCE_NONE && d != DIFFERENCE_MISSING &&
		    json_array_size(t->lost) < s->plan->examples_max)
			json_array_append_new(t->lost, key_json(k));
	}
}

/* Count the key as different. Returns false for a duplicate: a server can list a key twice. */
static bool key_count(struct rack_sweep *s, struct swept_key *k)
{
	if (k->is_counted) return true;
	if (!s->plan->repairs && !seen_add(&s->counted, k->name)) return false;
	k->is_counted = true;
	s->tally->differ++;
	s->tally->changing += k->is_changing;
	for (uint32_t rack = 1; rack < s->racks->count; rack++)
		s->tally->racks[rack].differences[key_difference(s, k, rack)]++;
	for (uint32_t rack = 0; rack < s->racks->count; rack++)
		rack_owner(&s->racks->items[rack], k->name)->facts.differs = true;
	return true;
}

/* Handle a check that found the key equal in all racks. A changing key must be equal in several
 * checks, because a write in flight can hide a difference from one check. */
static void key_on_equal(struct rack_sweep *s, struct swept_key *k, bool has_changed)
{
	k->differs_since_us = 0;
	k->different_checks = 0;
	k->is_changing = false;
	if (has_changed && ++k->equal_checks < EQUAL_CHECKS && k->checks < CHECKS_MAX) {
		key_check_soon(s, k);
		return;
	}
	s->tally->repaired += k->is_counted;
	if (k->hints != NULL && !k->was_written) hints_clear(s->racks, k->name, k->hints);
	key_free(s, k);
}

/* Handle a check that found a difference. Returns true if the difference has lasted long enough to
 * be real. Otherwise the key is queued for another check. */
static bool key_has_settled(struct rack_sweep *s, struct swept_key *k, bool has_changed)
{
	const uint64_t now = clock_now_us(), settle_us = s->plan->settle_ms * 1000ULL;
	k->equal_checks = 0;
	k->different_checks++;
	k->is_changing |= has_changed && k->differs_since_us != 0;
	if (k->differs_since_us == 0) k->differs_since_us = now;
	/* If this pass has written the key, do not wait for `settle_ms`. The repair may have
	 * overwritten a client's write, and clients must not see the wrong value for long. */
	if (k->was_written && k->different_checks >= 2) return true;
	if (k->different_checks < (k->is_changing ? DIFFERENT_CHECKS : 2)) key_check_soon(s, k);
	else if (now - k->differs_since_us < settle_us) key_wait(s, k, &s->later, now + settle_us);
	else return true;
	return false;
}

/* Evaluate the latest check. Returns true if the key differs and needs a source. Otherwise the key
 * has been queued for another check, or freed. */
static bool key_judge(struct rack_sweep *s, struct swept_key *k)
{
	const bool has_changed = key_has_changed(s, k);
	if (key_odd_rack(s, k) == 0) {
		key_on_equal(s, k, has_changed);
		return false;
	}
	if (k->checks >= CHECKS_MAX || k->why_not != NULL) {
		/* Give up on the key. List it as an example only if it was counted as different. A
		 * key that was never counted was equal in some checks, so it only changes often. */
		if (k->is_counted)
			key_give_example(s, k, k->why_not ? k->why_not : "it keeps changing");
		key_free(s, k);
		return false;
	}
	if (!key_has_settled(s, k, has_changed)) return false;
	const bool is_new = key_count(s, k);
	k->is_hasty = k->is_changing || k->was_written;
	if (s->plan->repairs || (is_new && s->plan->rule != REPAIR_FROM_FIRST)) return true;
	if (is_new) key_give_example(s, k, NULL);
	key_free(s, k);
	return false;
}

/* --- a batch ------------------------------------------------------------------------------- */

/* Check the keys of the batch in the racks 0 to `racks` - 1. */
static bool batch_check(struct rack_sweep *s, uint32_t racks, enum check_depth depth)
{
	struct rack_check *checks = xcalloc(s->batch_count * racks + 1, sizeof(*checks));
	size_t count = 0;
	for (size_t i = 0; i < s->batch_count; i++) {
		struct swept_key *k = s->batch[i];
		memcpy(k->before, k->now, s->racks->count * sizeof(*k->now));
		k->checks += depth == CHECK_CONTENTS;
		for (uint32_t rack = 0; rack < racks; rack++)
			checks[count++] =
			    (struct rack_check){ rack_owner(&s->racks->items[rack], k->name),
						 k->name, &k->now[rack] };
	}
	const bool is_good = s->plan->ops->check(&s->racks->links, checks, count, depth);
	free(checks);
	return is_good;
}

static void batch_copy_to(struct rack_sweep *s, uint32_t rack, struct rack_node *target)
{
	struct key_repair *repairs = xcalloc(s->batch_count, sizeof(*repairs));
	struct swept_key **keys = xcalloc(s->batch_count, sizeof(struct swept_key *));
	size_t count = 0;
	for (size_t i = 0; i < s->batch_count; i++) {
		struct swept_key *k = s->batch[i];
		if (rack_owner(&s->racks->items[rack], k->name) != target ||
		    rack_difference(&k->now[k->source], &k->now[rack], s->plan->tolerance_ms) ==
			DIFFERENCE_NONE)
			continue;
		keys[count] = k;
		repairs[count++] =
		    (struct key_repair){ .key = k->name,
					 .source = rack_owner(&s->racks->items[k->source], k->name),
					 .at_source = &k->now[k->source],
					 .at_target = &k->now[rack],
					 .is_hasty = k->is_hasty };
	}
	if (count > 0) s->plan->ops->copy(target, repairs, count, s->plan->tolerance_ms);
	for (size_t i = 0; i < count; i++) {
		if (repairs[i].why_not != NULL) keys[i]->why_not = repairs[i].why_not;
		if (!repairs[i].is_done) continue;
		keys[i]->was_written = true;
		keys[i]->different_checks = 0;
		keys[i]->now[rack] = keys[i]->now[keys[i]->source]; /* expected at the next check */
		s->tally->hasty += keys[i]->is_hasty;
	}
	free(keys);
	free(repairs);
}

static void batch_copy(struct rack_sweep *s)
{
	if (s->plan->may_write != NULL && !s->plan->may_write(s->plan->ctx)) return;
	for (uint32_t rack = 0; rack < s->racks->count; rack++)
		for (uint32_t i = 0; i < s->racks->items[rack].pool->server_count; i++)
			if (!links_failed(&s->racks->links))
				batch_copy_to(s, rack, &s->racks->items[rack].nodes[i]);
}

/* Choose the source of each key. Only the keys that are to be copied stay in the batch. */
static void batch_decide(struct rack_sweep *s)
{
	struct key_verdict *verdicts = xcalloc(s->batch_count, sizeof(*verdicts));
	size_t kept = 0;
	for (size_t i = 0; i < s->batch_count; i++)
		verdicts[i] = (struct key_verdict){ .key = s->batch[i]->name,
						    .states = s->batch[i]->now,
						    .is_changing = s->batch[i]->is_changing };
	const bool is_good = verdicts_reach(s->racks, s->plan->rule, s->plan->tolerance_ms,
					    verdicts, s->batch_count);
	for (size_t i = 0; i < s->batch_count; i++) {
		struct swept_key *k = s->batch[i];
		const char *why_not = verdicts[i].why_not;
		k->source = verdicts[i].source;
		if (is_good && why_not == NULL && s->plan->repairs) {
			s->batch[kept++] = k;
			continue;
		}
		s->tally->undecided += why_not != NULL;
		if (is_good && !s->plan->repairs &&
		    (why_not == NULL || s->plan->rule != REPAIR_BY_KEY))
			key_count_losses(s, k);
		if (why_not != NULL || !s->plan->names_only_undecided)
			key_give_example(s, k, why_not);
		key_free(s, k);
	}
	s->batch_count = kept;
	free(verdicts);
}

/* Check and repair one batch. Afterwards each key is queued or freed, and the batch is empty,
 * unless a link has failed. */
static void batch_work(struct rack_sweep *s)
{
	size_t kept = 0;
	if (!batch_check(s, s->racks->count, CHECK_CONTENTS)) return;
	for (size_t i = 0; i < s->batch_count; i++)
		if (key_judge(s, s->batch[i])) s->batch[kept++] = s->batch[i];
	s->batch_count = kept;
	if (!hints_flush(s->racks)) return;
	if (kept > 0) batch_decide(s);
	if (s->batch_count > 0) batch_copy(s);
	for (size_t i = 0; i < s->batch_count; i++) key_check_soon(s, s->batch[i]);
	s->batch_count = 0;
}

/* --- where keys come from ------------------------------------------------------------------ */

static void take_due(struct rack_sweep *s, struct key_queue *q, uint64_t now)
{
	while (!STAILQ_EMPTY(q) && s->batch_count < BATCH_KEYS &&
	       (STAILQ_FIRST(q)->due_us <= now || (s->is_stopped && q == &s->later))) {
		struct swept_key *k = STAILQ_FIRST(q);
		STAILQ_REMOVE_HEAD(q, link);
		s->tally->waiting--;
		if (s->is_stopped && (!k->was_written || k->checks > CHECKS_AFTER_STOP))
			key_free(s, k);
		else batch_add(s, k);
	}
}

static void on_listed(void *ctx, struct slice key)
{
	struct rack_sweep *s = ctx;
	struct rack_tally *tally = &s->tally->racks[s->rack];
	if (rack_owner(&s->racks->items[s->rack], key) != s->listing.node) {
		tally->misplaced++;
		return;
	}
	if (s->plan->scope == SWEEP_REPORTED && hints_flagged(s->racks, key) == 0) {
		s->skipped++;
		return;
	}
	tally->keys++;
	if (!seen_has(&s->reported, key)) batch_add(s, key_new(s, key));
}

/* Add a reported key to the batch, unless it was seen before. After a ring change, a node may have
 * a report for a key that it no longer owns. Such a key is added even if it was seen before. The
 * earlier check did not read this node's report, and so could not delete the report. */
static void on_reported(void *ctx, struct slice key)
{
	struct rack_sweep *s = ctx;
	const bool is_owner = rack_owner(&s->racks->items[s->rack], key) == s->listing.node;
	if (!is_owner || seen_add(&s->reported, key)) batch_add(s, key_new(s, key));
}

static void batch_read_hints(struct rack_sweep *s)
{
	for (size_t i = 0; s->plan->repairs && s->plan->clears_hints && i < s->batch_count; i++)
		s->batch[i]->hints = hints_ask(s->racks, s->batch[i]->name, s->listing.node);
	links_wait(&s->racks->links);
}

/* Remove from the batch the keys that also exist in an earlier rack. They were already checked when
 * that rack was listed. */
static void drop_known(struct rack_sweep *s)
{
	size_t kept = 0;
	if (s->rack == 0 || !batch_check(s, s->rack, CHECK_EXISTS)) return;
	for (size_t i = 0; i < s->batch_count; i++) {
		struct swept_key *k = s->batch[i];
		bool is_known = false;
		for (uint32_t rack = 0; rack < s->rack; rack++) is_known |= k->now[rack].exists;
		if (is_known) key_free(s, k);
		else s->batch[kept++] = k;
	}
	s->batch_count = kept;
}

static bool has_more_to_list(const struct rack_sweep *s)
{
	return s->rack < s->racks->count && !s->is_stopped;
}

/* Advance to the next listing. The pass first lists the reports on all nodes. A node keeps its
 * reports about each rack separately, so that takes one listing per node and rack. Then the pass
 * lists the keys of all nodes. */
static void list_next(struct rack_sweep *s)
{
	listing_fini(&s->listing);
	if (s->lists_reports && ++s->named < s->racks->count) return;
	s->named = 0;
	if (++s->node < s->racks->items[s->rack].pool->server_count) return;
	s->node = 0;
	if (++s->rack < s->racks->count || !s->lists_reports) return;
	s->lists_reports = false;
	if (s->plan->scope == SWEEP_ALL || s->racks->flagged != 0) s->rack = 0;
}

static void take_listed(struct rack_sweep *s, uint64_t now)
{
	const uint32_t pace = s->plan->keys_per_s;
	const uint32_t wanted = pace == 0 || pace / 10 >= BATCH_KEYS ? BATCH_KEYS : pace / 10 + 1;
	s->listing.node = &s->racks->items[s->rack].nodes[s->node];
	s->listing.reported = s->lists_reports ? s->racks->items[s->named].pool->name : NULL;
	s->skipped = 0;
	if (!s->plan->ops->list(&s->listing, wanted, s->lists_reports ? on_reported : on_listed, s))
		return;
	const size_t listed = s->batch_count + s->skipped;
	if (s->lists_reports) batch_read_hints(s);
	else drop_known(s);
	s->tally->keys += s->batch_count;
	const uint64_t cost = s->batch_count * EXISTS_PER_KEY + (listed - s->batch_count);
	if (pace > 0) s->next_list_us = now + cost * 1000000 / EXISTS_PER_KEY / pace;
	if (s->listing.is_over) list_next(s);
}

static void sweep_step(struct rack_sweep *s)
{
	const uint64_t now = clock_now_us();
	const bool may_list = has_more_to_list(s) && s->bytes < WAITING_BYTES_MAX;
	take_due(s, &s->soon, now);
	take_due(s, &s->later, now);
	if (s->batch_count == 0 && may_list && now >= s->next_list_us) take_listed(s, now);
	else if (s->batch_count == 0)
		clock_sleep_us(may_list && s->next_list_us - now < SOON_US / 4
				   ? s->next_list_us - now
				   : SOON_US / 4);
	if (s->batch_count > 0 && !links_failed(&s->racks->links)) batch_work(s);
}

static void count_expected(struct rack_sweep *s)
{
	for (const struct rack *r = s->racks->items; r < s->racks->items + s->racks->count; r++) {
		uint64_t sum = 0, keys = 0;
		for (uint32_t i = 0; i < r->pool->server_count; i++)
			if (s->plan->ops->count(&r->nodes[i], &keys)) sum += keys;
		if (sum > s->tally->expected) s->tally->expected = sum;
	}
}

static void sweep_fini(struct rack_sweep *s)
{
	struct swept_key *k, *next;
	STAILQ_CONCAT(&s->soon, &s->later);
	for (k = STAILQ_FIRST(&s->soon); k != NULL; k = next) {
		next = STAILQ_NEXT(k, link);
		key_free(s, k);
	}
	for (size_t i = 0; i < s->batch_count; i++) key_free(s, s->batch[i]);
	free(s->batch);
	free(s->counted.slots);
	free(s->reported.slots);
	listing_fini(&s->listing);
}

bool sweep_run(struct racks *r, const struct sweep_plan *plan, struct sweep_tally *out)
{
	struct rack_sweep s = { .racks = r, .plan = plan, .tally = out };
	*out = (struct sweep_tally){ .racks = xcalloc(r->count, sizeof(*out->racks)),
				     .rack_count = r->count,
				     .examples = json_array() };
	for (uint32_t i = 0; i < r->count; i++) out->racks[i].lost = json_array();
	if (plan->scope != SWEEP_STORED)
		s.lists_reports = hints_read_servers(r) && racks_have_hints(r);
	STAILQ_INIT(&s.soon);
	STAILQ_INIT(&s.later);
	if (plan->scope != SWEEP_REPORTED) count_expected(&s);
	while (!links_failed(&r->links) && (has_more_to_list(&s) || out->waiting > 0)) {
		s.is_stopped |= !plan->goes_on(plan->ctx);
		sweep_step(&s);
	}
	sweep_fini(&s);
	return !links_failed(&r->links) && !s.is_stopped;
}

void sweep_tally_fini(struct sweep_tally *t)
{
	for (uint32_t i = 0; i < t->rack_count; i++) json_decref(t->racks[i].lost);
	free(t->racks);
	json_decref(t->examples);
	*t = (struct sweep_tally){ 0 };
}
