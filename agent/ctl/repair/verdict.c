#include "agent/ctl/repair/verdict.h"

#include <stdlib.h>
#include <string.h>

#include "agent/ctl/repair/sample.h"
#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/codec_resp_reply.h"
#include "common/proto/redis/redis_heal.h"

/* What the notes say of one copy of a key. */
struct noted_copy {
	bool is_named, is_holder;
	bool is_sure; /* it holds a note that is not weak */
};

struct key_ballot {
	const struct racks *racks;
	const struct key_verdict *verdict;
	const struct noted_copy *notes; /* for each rack */
	uint32_t tolerance_ms;
	bool votes[RACKS_MAX];
};

/* --- what the stores know -------------------------------------------------------------------- */

struct field_question {
	struct store_link *link;
	bool *first_out, *second_out; /* are set if the field exists */
	bool *sure_out;		      /* is set if it is a note, and not weak; or NULL */
};

static void on_field(void *ctx, const struct server_answer *a)
{
	const struct field_question *q = ctx;
	if (!link_got(q->link, a) || resp_is_nil(a->bytes)) return;
	if (resp_is_error(a->bytes)) {
		link_refused(q->link, "HGET", a->bytes);
		return;
	}
	*q->first_out = *q->second_out = true;
	if (q->sure_out != NULL && heal_note_kinds(resp_text(a->bytes), SLICE("")) & NOTE_LACKS)
		*q->sure_out = true;
}

static void ask_field(struct field_question *q, const char *hash, struct slice field)
{
	const struct slice words[] = { SLICE("HGET"), slice_of(hash), field };
	link_ask_redis(q->link, words, 3, on_field, q);
}

static bool has_notes(const struct racks *r)
{
	return r->items[0].pool->protocol == PROTOCOL_REDIS;
}

bool verdicts_prepare(struct racks *r)
{
	for (struct rack *rack = r->items; has_notes(r) && rack < r->items + r->count; rack++) {
		for (uint32_t i = 0; i < rack->pool->server_count; i++) {
			struct rack_node *n = &rack->nodes[i];
			struct field_question q = { n->link, &n->has_restarted, &n->has_restarted,
						    NULL };
			ask_field(&q, REDIS_HEAL_KEY, SLICE("restart"));
			if (!links_wait(&r->links)) return false;
		}
	}
	return true;
}

/* notes_out: [count][racks] */
static bool read_notes(struct racks *r, const struct key_verdict *verdicts, size_t count,
		       struct noted_copy *notes_out)
{
	struct field_question *questions = xcalloc(count * r->count + 1, sizeof(*questions));
	for (uint32_t named = 0; named < r->count && !links_failed(&r->links); named++) {
		char *hash = xasprintf(REDIS_NOTES_PREFIX "%s", r->items[named].pool->name);
		for (size_t i = 0; i < count * r->count; i++) {
			const struct slice key = verdicts[i / r->count].key;
			const size_t holder = i % r->count;
			questions[i] =
			    (struct field_question){ rack_owner(&r->items[holder], key)->link,
						     &notes_out[i - holder + named].is_named,
						     &notes_out[i].is_holder,
						     &notes_out[i].is_sure };
			if (holder != named) ask_field(&questions[i], hash, key);
		}
		links_wait(&r->links);
		free(hash);
	}
	free(questions);
	return !links_failed(&r->links);
}

/* --- one key --------------------------------------------------------------------------------- */

static const struct rack_node *node_of(const struct key_ballot *b, uint32_t rack)
{
	return rack_owner(&b->racks->items[rack], b->verdict->key);
}

static bool are_equal(const struct key_ballot *b, uint32_t one, uint32_t other)
{
	return rack_difference(&b->verdict->states[one], &b->verdict->states[other],
			       b->tolerance_ms) == DIFFERENCE_NONE;
}

static bool share_site(const struct key_ballot *b, uint32_t one, uint32_t other)
{
	const char *x = b->racks->items[one].pool->site, *y = b->racks->items[other].pool->site;
	return x != NULL && y != NULL ? strcmp(x, y) == 0 : x == y;
}

static bool is_trusted(const struct key_ballot *b, uint32_t rack)
{
	const struct rack_node *n = node_of(b, rack);
	if (b->notes[rack].is_named || n->has_restarted) return false;
	return !n->link->is_filling && !b->racks->items[rack].pool->filling &&
	       !(node_needs_filling(n) && n->sampled >= SAMPLE_ENOUGH);
}

/* A note shows that its holder had the write. But it may have come back with an old snapshot. */
static bool has_vote(const struct key_ballot *b, uint32_t rack)
{
	if (is_trusted(b, rack)) return true;
	for (uint32_t i = 0; i < b->racks->count; i++)
		if (is_trusted(b, i)) return false;
	return b->notes[rack].is_sure && !b->notes[rack].is_named;
}

/* Do more than half of the voters have what `rack` has? `in_site`: only those of its site. */
static bool has_majority(const struct key_ballot *b, uint32_t rack, bool in_site)
{
	uint32_t voters = 0, equal = 0;
	for (uint32_t i = 0; i < b->racks->count; i++) {
		if (!b->votes[i] || (in_site && !share_site(b, rack, i))) continue;
		voters++;
		equal += are_equal(b, rack, i);
	}
	return b->votes[rack] && 2 * equal > voters;
}

/* The first of these racks, if all of them agree. Else, or if there is none, the rack count. */
static uint32_t common_source(const struct key_ballot *b, const bool *among)
{
	uint32_t first = 0;
	while (first < b->racks->count && !among[first]) first++;
	for (uint32_t i = first + 1; i < b->racks->count; i++)
		if (among[i] && !are_equal(b, first, i)) return b->racks->count;
	return first;
}

/* With so few keys, nodes that have lost all of them look like nodes that have deleted them. */
static bool may_be_emptied(const struct key_ballot *b, uint32_t rack)
{
	const struct rack_node *n = node_of(b, rack);
	return !b->verdict->states[rack].exists && n->sampled > 0 && n->lacking == n->sampled;
}

/* How many racks of its site have what `rack` has, if they are a quorum; else 0. Only the racks of
 * `among` count as equal; NULL: all. */
static uint32_t quorum_of(const struct key_ballot *b, uint32_t rack, const bool *among)
{
	uint32_t in_site = 0, equal = 0;
	for (uint32_t i = 0; i < b->racks->count; i++) {
		if (!share_site(b, rack, i)) continue;
		in_site++;
		equal += (among == NULL || among[i]) && are_equal(b, rack, i);
	}
	return 2 * equal > in_site ? equal : 0;
}

/* Does a quorum of its site have something else, with a rack among it that no note names? Then its
 * notes may have come back with an old snapshot. */
static bool is_outvoted(const struct key_ballot *b, uint32_t rack)
{
	for (uint32_t i = 0; b->racks->writes_need_quorum && i < b->racks->count; i++) {
		if (!b->votes[i] || !share_site(b, rack, i) || are_equal(b, rack, i)) continue;
		if (quorum_of(b, i, NULL) > 0) return true;
	}
	return false;
}

/* Only a sample speaks against this rack. */
static bool is_merely_suspect(const struct key_ballot *b, uint32_t rack)
{
	const struct rack_node *n = node_of(b, rack);
	return !b->votes[rack] && !b->notes[rack].is_named && !n->has_restarted;
}

/* Racks that have deleted most of their keys look like emptied ones. Their quorum counts if it has
 * the key, or if the source has missed writes itself. */
static bool has_quorum_of_suspects(const struct key_ballot *b, uint32_t source)
{
	bool among[RACKS_MAX] = { false };
	for (uint32_t i = 0; i < b->racks->count; i++)
		among[i] = b->votes[i] || is_merely_suspect(b, i);
	for (uint32_t i = 0; b->racks->writes_need_quorum && i < b->racks->count; i++) {
		if (!is_merely_suspect(b, i) || are_equal(b, source, i)) continue;
		if (!b->verdict->states[i].exists && node_of(b, source)->lacking == 0) continue;
		if (quorum_of(b, i, among) > 1) return true;
	}
	return false;
}

static const char *decide_by_key(const struct key_ballot *b, uint32_t *source_out)
{
	const uint32_t count = b->racks->count;
	bool among[RACKS_MAX];
	if ((*source_out = common_source(b, b->votes)) < count)
		return has_quorum_of_suspects(b, *source_out)
			   ? "a quorum has something else, though it lacks many other keys"
			   : NULL;
	for (uint32_t i = 0; i < count; i++) among[i] = b->votes[i] && b->notes[i].is_holder;
	*source_out = common_source(b, among);
	if (*source_out < count && is_outvoted(b, *source_out))
		return "a note says that one copy is right, but most racks have something else";
	if (*source_out < count) return NULL;
	if (memchr(b->votes, 1, count) == NULL)
		return "each rack lacks a write, or is being filled";
	if (!b->racks->writes_need_quorum)
		return "no note says which copy is right, and writes need no quorum";
	if (b->verdict->is_changing) return "it does not come to rest";
	/* A quorum is that of one site. */
	for (uint32_t i = 0; i < count; i++)
		among[i] = has_majority(b, i, true) && !may_be_emptied(b, i);
	*source_out = common_source(b, among);
	return *source_out < count ? NULL
				   : "no note says which copy is right, and no majority does";
}

static const char *objection_to_first(const struct key_ballot *b)
{
	if (b->notes[0].is_named) return "the source is known to lack a write of it";
	for (uint32_t i = 1; i < b->racks->count && !b->verdict->is_changing; i++) {
		uint32_t equal = 0;
		if (are_equal(b, 0, i)) continue;
		for (uint32_t k = 1; k < b->racks->count; k++)
			equal += b->votes[k] && are_equal(b, i, k);
		if (equal > 1 && (has_majority(b, i, false) ||
				  (b->racks->writes_need_quorum && has_majority(b, i, true) &&
				   !has_majority(b, 0, true))))
			return "a majority of the racks has something else";
	}
	return NULL;
}

bool verdicts_reach(struct racks *r, enum repair_rule rule, uint32_t tolerance_ms,
		    struct key_verdict *verdicts, size_t count)
{
	if (rule == REPAIR_FROM_FIRST) return true;
	struct noted_copy *notes = xcalloc(count * r->count + 1, sizeof(*notes));
	const bool is_good = !has_notes(r) || read_notes(r, verdicts, count, notes);
	for (size_t i = 0; is_good && i < count; i++) {
		struct key_verdict *v = &verdicts[i];
		struct key_ballot b = { r, v, notes + i * r->count, tolerance_ms, { false } };
		for (uint32_t rack = 0; rack < r->count; rack++) b.votes[rack] = has_vote(&b, rack);
		v->why_not =
		    rule == REPAIR_BY_KEY ? decide_by_key(&b, &v->source) : objection_to_first(&b);
	}
	free(notes);
	return is_good;
}
