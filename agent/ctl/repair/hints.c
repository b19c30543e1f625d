#include "agent/ctl/repair/hints.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/ctl/repair/redis_racks.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_replies.h"

/* --- stores ---------------------------------------------------------------------------------- */

static bool is_value(struct store_link *link, const struct server_answer *a, const char *verb)
{
	if (link_got(link, a) && resp_is_error(a->bytes)) link_refused(link, verb, a->bytes);
	return !links_failed(link->set);
}

/* Read the run id and the eviction state from INFO. If the server refuses INFO, the repair
 * continues. But without the run id, the repair cannot tell whether a hint is older than the
 * server's last restart. That server's hints then do not prove which rack is right. */
static void on_info(void *ctx, const struct server_answer *a)
{
	struct rack_node *n = ctx;
	uint64_t evicted = 0;
	if (!link_got(n->link, a)) return;
	redis_info_copy(a->bytes, "run_id", n->facts.run_id, sizeof(n->facts.run_id));
	slice_number_after(a->bytes, "\nevicted_keys:", &evicted);
	n->facts.has_evicted = evicted > 0;
	n->facts.evicts_any =
	    !slice_begins(redis_info_field(a->bytes, SLICE("maxmemory_policy")), SLICE("volatile"));
}

static void on_fields(void *ctx, const struct server_answer *a)
{
	struct rack_node *n = ctx;
	if (is_value(n->link, a, "HGETALL")) scratch_puts(&n->facts.fields, a->bytes);
}

static struct slice field_of(const struct rack_node *n, const char *name)
{
	const struct slice value = resp_member(scratch_slice(&n->facts.fields), slice_of(name));
	return value.n > 0 ? resp_text(value) : value;
}

static bool read_store(struct racks *r, struct rack_node *n)
{
	const struct slice fields[] = { SLICE("HGETALL"), SLICE(REDIS_HEAL_KEY) };
	scratch_fini(&n->facts.fields);
	n->facts = (struct server_facts){ 0 };
	link_ask_redis(n->link, &SLICE("INFO"), 1, on_info, n);
	link_ask_redis(n->link, fields, 2, on_fields, n);
	if (!links_wait(&r->links)) return false;
	const struct slice mark = field_of(n, "restart");
	n->facts.has_evicted |= field_of(n, "evicted").n > 0;
	n->facts.is_filling = heal_mark_is_of_empty(mark);
	n->facts.has_restarted = mark.n > 0 && !n->facts.is_filling;
	for (uint32_t rack = 0; rack < r->count; rack++) {
		char *flag = xasprintf(HEAL_FLAG_FIELD "%s", r->items[rack].pool->name);
		const struct slice value = field_of(n, flag);
		if (value.n > 0) n->facts.flagged |= rack_bit(rack);
		if (!(heal_hint_kinds(value, slice_of(n->facts.run_id)) & HINT_OLD))
			n->facts.proven |= rack_bit(rack);
		free(flag);
	}
	r->flagged |= n->facts.flagged;
	return true;
}

bool hints_read_servers(struct racks *r)
{
	r->flagged = 0;
	for (struct rack *rack = r->items; racks_have_hints(r) && rack < r->items + r->count;
	     rack++)
		for (uint32_t i = 0; i < rack->pool->server_count; i++)
			if (!read_store(r, &rack->nodes[i])) return false;
	return !links_failed(&r->links);
}

uint32_t hints_flagged(const struct racks *r, struct slice key)
{
	uint32_t flagged = 0;
	for (uint32_t rack = 0; r->flagged != 0 && rack < r->count; rack++)
		flagged |= rack_owner(&r->items[rack], key)->facts.flagged;
	return flagged;
}

/* --- keys ------------------------------------------------------------------------------------ */

static void on_hint(void *ctx, const struct server_answer *a)
{
	struct key_hint *hint = ctx;
	if (is_value(hint->node->link, a, "HGET") && !resp_is_nil(a->bytes))
		scratch_puts(&hint->value, resp_text(a->bytes));
}

struct key_hint *hints_ask(struct racks *r, struct slice key, struct rack_node *holder)
{
	const uint32_t count = racks_have_hints(r) ? 2 * r->count * r->count : 0;
	struct key_hint *hints = xcalloc(count + 1, sizeof(*hints));
	for (uint32_t i = 0; i < count; i++) {
		struct key_hint *hint = &hints[i];
		*hint = (struct key_hint){ .holder = i / 2 / r->count,
					   .named = i / 2 % r->count,
					   .is_report = i % 2 == 1 };
		const struct rack *rack = &r->items[hint->holder];
		hint->node = holder != NULL && holder->rack_pool == rack->pool
				 ? holder
				 : rack_owner(rack, key);
		char *hash =
		    xasprintf("%s%s", hint->is_report ? REDIS_REPORTS_PREFIX : REDIS_HINTS_PREFIX,
			      r->items[hint->named].pool->name);
		const struct slice words[] = { SLICE("HGET"), slice_of(hash), key };
		link_ask_redis(hint->node->link, words, 3, on_hint, hint);
		free(hash);
	}
	return hints;
}

void hints_free(struct key_hint *hints)
{
	for (struct key_hint *n = hints; n != NULL && n->node != NULL; n++) scratch_fini(&n->value);
	free(hints);
}

/* --- deleting -------------------------------------------------------------------------------- */

/* Queue one deletion for hints_flush(). The arguments are those of heal_clear.lua. */
static void clear_later(struct rack_node *n, const char *what, const char *pool, struct slice key,
			struct slice value)
{
	const struct slice words[] = { slice_of(what), slice_of(pool), key, value };
	for (size_t i = 0; i < 4; i++) resp_put_bulk(&n->clears, words[i]);
	n->clear_words += 4;
}

void hints_clear(const struct racks *r, struct slice key, const struct key_hint *hints)
{
	for (const struct key_hint *n = hints; n->node != NULL; n++)
		if (n->value.n > 0)
			clear_later(n->node, "note", r->items[n->named].pool->name, key,
				    scratch_slice(&n->value));
}

static void flush_node(struct rack_node *n)
{
	unsigned long long number = 0;
	char unique[2 * sizeof(number) + 1];
	random_bytes(&number, sizeof(number));
	snprintf(unique, sizeof(unique), "%016llx", number);
	redis_ask_script(n->link, lua_heal_clear, RESP_STRINGS(unique), scratch_slice(&n->clears),
			 n->clear_words);
	scratch_clear(&n->clears);
	n->clear_words = 0;
}

bool hints_flush(struct racks *r)
{
	for (struct rack *rack = r->items; rack < r->items + r->count; rack++)
		for (uint32_t i = 0; i < rack->pool->server_count; i++)
			if (rack->nodes[i].clear_words > 0) flush_node(&rack->nodes[i]);
	return links_wait(&r->links);
}

bool hints_clear_flags(struct racks *r)
{
	for (struct rack *rack = r->items; rack < r->items + r->count; rack++) {
		for (uint32_t i = 0; i < rack->pool->server_count; i++) {
			struct rack_node *n = &rack->nodes[i];
			RACKS_FOREACH (named, n->facts.differs ? 0 : n->facts.flagged) {
				char *flag =
				    xasprintf(HEAL_FLAG_FIELD "%s", r->items[named].pool->name);
				clear_later(n, "field", "", slice_of(flag), field_of(n, flag));
				free(flag);
			}
		}
	}
	return hints_flush(r) && hints_read_servers(r);
}
