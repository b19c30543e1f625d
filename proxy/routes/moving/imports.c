/* Tracks a worker's imports. */
#include "proxy/routes/moving/imports.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <xxhash.h>

#include "common/base/list.h"
#include "common/base/memory.h"

enum {
	IMPORT_BUCKETS = 256,
	OPEN_QUESTIONS = 64,
	MOVED_SLOTS = 32768, /* 2.5 MiB, of which only the pages in use take memory */
	MOVED_KEY_MAX = 46,
	/* imports_yield() interrupts an import this long after its flow has started or restarted.
	 * The time is well below FLOW_MAX_US, because a flow that is older than FLOW_MAX_US may be
	 * forbidden to send further requests. */
	STINT_US = 1000000,
};

enum moved_kind {
	/* The owner has no record of the key, so only reads may skip the import. */
	MOVED_UNRECORDED,
	MOVED_RECORDED,
	MOVED_TAG, /* all keys of a hash tag; stored as MOVED_TAG + redis_key.slice */
};

/* An entry in the cache of completed imports: a key that the source was found not to have. Until
 * the mark changes, the key cannot reappear at the source. No proxy writes the key there, and the
 * source refuses delayed requests from an earlier stage of the ring change. Only a later ring
 * change can bring the key back there. Cache pools have one exception: see moved_entry().
 *
 * The owner can still lose the key in a crash. A crash breaks the connections to the owner, so
 * `mark_hash` also includes the count of such breaks. When another connection breaks, the hash
 * changes, and lookups stop finding this entry. */
struct moved {
	uint64_t key_hash, mark_hash;
	uint64_t owner, source; /* dest.id, which is never reused for another server */
	uint8_t kind;		/* enum moved_kind */
	uint8_t n;
	char key[MOVED_KEY_MAX];
};
_Static_assert(sizeof(struct moved) == 80, "compared as a whole: it has no gaps");

struct key_imports {
	LIST_HEAD(, import_turn) leaders[IMPORT_BUCKETS];
	struct redis_digests digests;
	struct redis_flow *open_questions[OPEN_QUESTIONS];
	struct moved *moved; /* MOVED_SLOTS entries, from mmap(); NULL: no key is known */
};

static uint64_t hash_of(const struct redis_key *key)
{
	return XXH3_64bits_withSeed(key->name.p, key->name.n, key->is_tag ? 1U + key->slice : 0);
}

/* --- done ---------------------------------------------------------------------------------- */

static struct moved moved_entry(const struct transition *t, const struct redis_key *key,
				const struct dest *owner, uint32_t owner_breaks)
{
	const char *mark = t->rules.mark ? t->rules.mark : "";
	/* In a cache pool, an entry is valid for only one step of the ring change (`ring_step`). If
	 * the owner is ejected during a later step, writes go to the source, which then has the key
	 * again. */
	const uint64_t step = t->rules.storage ? 0 : t->next->ring_step;
	struct moved m = { .key_hash = hash_of(key),
			   .mark_hash =
			       XXH3_64bits_withSeed(mark, strlen(mark), step) + owner_breaks,
			   .owner = owner->id,
			   .source = key->lost ? 0 : key->source->id,
			   .kind = key->is_tag ? MOVED_TAG + key->slice : MOVED_RECORDED,
			   .n = (uint8_t)key->name.n };
	memcpy(m.key, key->name.p, key->name.n);
	return m;
}

bool imports_is_done(struct core *core, const struct transition *t, const struct redis_key *key,
		     const struct dest *owner, enum op_access access)
{
	if (!core->flows.imports || !core->flows.imports->moved || key->name.n > MOVED_KEY_MAX)
		return false;
	struct moved m = moved_entry(t, key, owner, owner->breaks);
	const struct moved *known = &core->flows.imports->moved[m.key_hash % MOVED_SLOTS];
	if (memcmp(known, &m, sizeof(m)) == 0) return true;
	m.kind = MOVED_UNRECORDED;
	return access == OP_READ && !key->is_tag && memcmp(known, &m, sizeof(m)) == 0;
}

static struct key_imports *imports_get(struct core *core)
{
	if (!core->flows.imports) core->flows.imports = xcalloc(1, sizeof(*core->flows.imports));
	return core->flows.imports;
}

static void remember(const struct redis_flow *f, const struct redis_key *key, bool is_recorded,
		     uint32_t owner_breaks)
{
	if (key->name.n > MOVED_KEY_MAX) return;
	struct moved m = moved_entry(f->transition, key, f->base.owner, owner_breaks);
	if (!is_recorded) m.kind = MOVED_UNRECORDED;
	struct key_imports *imports = imports_get(f->base.core);
	if (!imports->moved) {
		void *pages = mmap(NULL, MOVED_SLOTS * sizeof(m), PROT_READ | PROT_WRITE,
				   MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
		if (pages == MAP_FAILED) return;
		imports->moved = pages;
	}
	imports->moved[m.key_hash % MOVED_SLOTS] = m;
}

void imports_remember(const struct redis_flow *f, const struct redis_key *key, bool is_recorded)
{
	if (!imports_is_done(f->base.core, f->transition, key, f->base.owner, OP_WRITE))
		remember(f, key, is_recorded, f->run.owner_breaks);
}

/* --- in flight ----------------------------------------------------------------------------- */

/* True if both imports move the same key between the same servers, under the same mark. */
static bool is_same_import(const struct import_turn *a, const struct import_turn *b)
{
	const struct redis_key *x = a->key, *y = b->key;
	return a->hash == b->hash && slice_eq(x->name, y->name) && x->is_tag == y->is_tag &&
	       x->slice == y->slice && x->source == y->source && x->lost == y->lost &&
	       a->flow->base.owner == b->flow->base.owner &&
	       strcmp(redis_flow_import(a->flow, x).mark, redis_flow_import(b->flow, y).mark) == 0;
}

bool imports_join(struct import_turn *turn, struct redis_flow *f, const struct redis_key *key,
		  import_done_fn done)
{
	struct core *core = f->base.core;
	struct import_turn *leader;
	imports_get(core);
	*turn = (struct import_turn){ .flow = f, .key = key, .done = done, .hash = hash_of(key) };
	turn->owner_breaks = f->base.owner->breaks;
	f->records_id = redis_import_records_id(f->transition->rules.storage,
						f->base.owner->imports.records_id);
	LIST_FOREACH (leader, &core->flows.imports->leaders[turn->hash % IMPORT_BUCKETS], leader) {
		if (!is_same_import(leader, turn)) continue;
		STAILQ_INSERT_TAIL(&leader->followers, turn, follower);
		return false;
	}
	STAILQ_INIT(&turn->followers);
	LIST_INSERT_HEAD(&core->flows.imports->leaders[turn->hash % IMPORT_BUCKETS], turn, leader);
	return true;
}

bool imports_has_writer(const struct import_turn *turn)
{
	const struct import_turn *other;
	if (turn->flow->info->access != OP_READ) return true;
	STAILQ_FOREACH (other, &turn->followers, follower)
		if (other->flow->info->access != OP_READ) return true;
	return false;
}

/* Pass the result to a follower. The leader may have failed to move the key, which then stays at
 * the source. If the follower's command cannot run at the source, the follower starts an import of
 * its own, which may succeed. For example, the follower's command may be a DEL, which can simply
 * discard the value. */
static void tell_follower(struct import_turn *turn, const struct import_end *end)
{
	static const struct import_end again = { .how = IMPORT_UNFINISHED };
	const bool tries = end->how == IMPORT_STAYS && !turn->flow->may_read_at_source;
	turn->done(turn->flow, tries ? &again : end);
}

void imports_end(struct import_turn *turn, const struct import_end *end)
{
	STAILQ_HEAD(, import_turn) followers = STAILQ_HEAD_INITIALIZER(followers);
	struct import_turn *next;
	if (end->how == IMPORT_MOVED)
		remember(turn->flow, turn->key, !end->unrecorded, turn->owner_breaks);
	LIST_REMOVE(turn, leader);
	STAILQ_CONCAT(&followers, &turn->followers);
	turn->done(turn->flow, end);
	while ((next = STAILQ_FIRST(&followers))) {
		STAILQ_REMOVE_HEAD(&followers, follower);
		tell_follower(next, end);
	}
}

void imports_record_again(struct redis_flow *f)
{
	const struct redis_import im = redis_flow_import(f, f->key.turn.key);
	struct scratch *out = &f->base.core->text, name = { 0 };
	if (im.keep) return;
	redis_import_put_name(&name, REDIS_MOVED_PREFIX, &im);
	scratch_clear(out);
	resp_put_head(out, '*', 4);
	resp_put_bulk(out, SLICE("HSET"));
	resp_put_bulk(out, scratch_slice(&name));
	resp_put_bulk(out, f->key.turn.key->name);
	resp_put_bulk(out, slice_of(im.mark));
	scratch_fini(&name);
	flow_ask(&f->base, f->base.owner, redis_import_op(IMPORT_RESTORE), scratch_slice(out),
		 request_unheeded(f->base.core));
}

static void count_error(const struct flow *f)
{
	metric_add(&f->pool->stats->slots[f->core->index].m[POOL_import_errors], 1);
}

void imports_fail(struct import_turn *turn, const struct answer *a)
{
	count_error(&turn->flow->base);
	imports_end(
	    turn, &(struct import_end){ .how = IMPORT_UNSURE, .err = a->err, .server = a->server });
}

void imports_refuse(struct import_turn *turn, enum import_how how, const char *why,
		    const struct answer *a)
{
	char text[400];
	struct slice said = a->bytes;
	const struct slice key = turn->key->name;
	if (said.n > 120) said.n = 120;
	said = slice_trim_newline(said);
	int n = snprintf(text, sizeof(text) - 2, "-TRYAGAIN %s: server %s said %.*s (key %.*s)",
			 why, a->server ? a->server : "", (int)said.n, said.p,
			 (int)(key.n < 80 ? key.n : 80), key.p);
	/* The text was truncated, because the server's name is long. */
	if (n > (int)sizeof(text) - 3) n = sizeof(text) - 3;
	/* Replace control characters, so that the error is a single line. */
	for (int i = 0; i < n; i++)
		if ((unsigned char)text[i] < ' ') text[i] = ' ';
	memcpy(text + n, "\r\n", 2);
	count_error(&turn->flow->base);
	imports_end(turn, &(struct import_end){ .how = how, .text = { text, (size_t)n + 2 } });
}

void imports_fail_by_server(struct import_turn *turn, const struct answer *a)
{
	const struct redis_flow *f = turn->flow;
	const bool is_cache = !f->transition->rules.storage;
	if (redis_import_read_records_id(a->bytes, &f->base.owner->imports.records_id)) {
		imports_end(turn, &(struct import_end){ .how = IMPORT_UNFINISHED });
		return;
	}
	/* Retry if a cache server has evicted its mark. But a DEL that has already discarded the
	 * value must not be retried, because another client may have written the key since. */
	if (is_cache && !f->deleted && redis_import_lacks_mark(a->bytes)) {
		imports_refuse(turn, IMPORT_UNMARKED, "the key cannot be moved", a);
		return;
	}
	const bool has_wrong_mark = slice_begins(a->bytes, SLICE("-EPOCH "));
	const bool may_wait = has_wrong_mark && !redis_import_lacks_mark(a->bytes);
	imports_refuse(turn, may_wait ? IMPORT_OTHER_MARK : IMPORT_UNSURE,
		       has_wrong_mark ? "the transition has gone on, and the key is not moved yet"
				      : "the key cannot be moved",
		       a);
}

bool imports_yield(struct import_turn *turn)
{
	struct flow *f = &turn->flow->base;
	if (f->core->view == f->parent->view && core_now(f->core) - f->started_us < STINT_US)
		return false;
	imports_end(turn, &(struct import_end){ .how = IMPORT_UNFINISHED });
	return true;
}

struct redis_digests *imports_digests(struct core *core)
{
	return &core->flows.imports->digests;
}

struct redis_flow **imports_open_question(struct core *core, const struct dest *owner)
{
	return &core->flows.imports->open_questions[owner->id % OPEN_QUESTIONS];
}

static void forget_moved(struct key_imports *imports)
{
	if (imports->moved) munmap(imports->moved, MOVED_SLOTS * sizeof(*imports->moved));
	imports->moved = NULL;
}

void imports_trim(struct core *core)
{
	if (!core->flows.imports || !core->flows.imports->moved) return;
	const struct snapshot_view *s = core->view;
	for (uint32_t i = 0; i < s->pool_count; i++)
		if (s->pools[i]->in_transition) return;
	forget_moved(core->flows.imports);
}

void imports_free(struct core *core)
{
	if (core->flows.imports) forget_moved(core->flows.imports);
	free(core->flows.imports);
	core->flows.imports = NULL;
}
