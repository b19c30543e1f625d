#include "proxy/routes/heal/heal_batch.h"

#include <stdlib.h>

#include "common/base/list.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "proxy/routes/heal/heal_call.h"
#include "proxy/routes/heal/heal_notes.h"

enum {
	BUSY_KEYS_MAX = 1024,
	RECORDED_BYTES_MAX = 4 << 20,
	SHA_CHARS = 40,
};

enum batch_step { STEP_LOOK, STEP_READ, STEP_PUT, STEP_CHECK, STEP_CLEAR };

struct batch_copy {
	struct heal_server *server; /* NULL: it is not asked */
	struct slice state;	    /* in one of the batch's texts */
};

struct mended_key {
	struct slice name;
	struct heal_evidence evidence;
	struct heal_verdict verdict;
	uint32_t written;	    /* targets that have taken the value */
	bool is_open;		    /* nothing has gone wrong with it so far */
	bool is_answered;	    /* in this step */
	bool is_cut_off;	    /* a script has stopped before it, behind large keys */
	bool is_large;		    /* some store has not read it */
	uint32_t rough;		    /* targets that get a value which is still changing */
	uint32_t winners, outvoted; /* racks, in a quorum read */
	struct slice dump, ttl;
	struct heal_lane lane; /* busy: of its writes */
};

struct batch_note {
	struct heal_server *holder;
	uint32_t key, rack;
	struct slice value;
};

/* A write of a busy key. */
struct batch_write {
	uint32_t key;
	const struct op_info *info;
	struct slice command;
};

struct batch_text {
	struct batch_text *next;
	char bytes[];
};

/* One request, and the keys that it has. */
struct batch_call {
	struct heal_batch *batch;
	uint32_t count;
	uint32_t keys[];
};

struct heal_batch {
	LIST_ENTRY(heal_batch) entry;
	struct healer *healer;
	enum batch_step step;
	uint32_t era, pending;
	struct io_timer timer;
	batch_done_fn *done;
	void *ctx;
	struct batch_result before; /* of the batches whose rest this is */

	struct mended_key *keys;
	uint32_t count;
	struct batch_copy *copies; /* [count][rack_count] */
	struct heal_copy *facts;   /* the same */
	struct scratch notes;	   /* struct batch_note; each is a user of its holder */
	struct batch_text *texts, *dumps;

	bool is_busy, only_notes, takes_large;
	struct key_table places; /* busy: 1 + the index of each key */
	struct scratch writes;	 /* busy: struct batch_write */
	size_t recorded_bytes;
};

static void begin_step(struct heal_batch *b, enum batch_step step);

/* --- memory ---------------------------------------------------------------------------------- */

static struct slice keep(struct batch_text **list, struct slice bytes)
{
	struct batch_text *text = xmalloc(sizeof(*text) + bytes.n);
	text->next = *list;
	*list = text;
	if (bytes.n > 0) memcpy(text->bytes, bytes.p, bytes.n);
	return (struct slice){ text->bytes, bytes.n };
}

static void free_texts(struct batch_text **list)
{
	for (struct batch_text *text; (text = *list) != NULL; free(text)) *list = text->next;
}

static struct batch_note *notes_of(const struct heal_batch *b, size_t *count_out)
{
	*count_out = b->notes.n / sizeof(struct batch_note);
	return (struct batch_note *)b->notes.p;
}

static struct batch_copy *copy_of(const struct heal_batch *b, uint32_t key, uint32_t rack)
{
	return &b->copies[(size_t)key * b->healer->rack_count + rack];
}

static struct heal_copy *facts_of(const struct heal_batch *b, uint32_t key)
{
	return &b->facts[(size_t)key * b->healer->rack_count];
}

static void on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct heal_batch *b = owner;
	begin_step(b, b->is_busy ? STEP_CLEAR : b->step + 1);
}

struct heal_batch *heal_batch_new(struct healer *h)
{
	struct heal_batch *b = xcalloc(1, sizeof(*b));
	b->healer = h;
	io_timer_init(&b->timer, &h->core->loop, on_timer, b);
	LIST_INSERT_HEAD(&h->batches, b, entry);
	return b;
}

static void batch_free(struct heal_batch *b)
{
	size_t count;
	const struct batch_note *notes = notes_of(b, &count);
	for (size_t i = 0; i < count; i++) notes[i].holder->users--;
	if (b->healer->busy == b) b->healer->busy = NULL;
	LIST_REMOVE(b, entry);
	io_timer_stop(&b->timer);
	free_texts(&b->texts);
	free_texts(&b->dumps);
	scratch_fini(&b->notes);
	scratch_fini(&b->writes);
	key_table_fini(&b->places);
	free(b->keys);
	free(b->copies);
	free(b->facts);
	free(b);
}

void batches_free(struct healer *h)
{
	struct heal_batch *b, *next;
	LIST_FOREACH_SAFE (b, &h->batches, entry, next) batch_free(b);
}

void heal_batch_add(struct heal_batch *b, struct slice key)
{
	if (b->count % 64 == 0) b->keys = xreallocarray(b->keys, b->count + 64, sizeof(*b->keys));
	b->keys[b->count++] = (struct mended_key){ .name = keep(&b->texts, key),
						   .verdict.source = HEAL_NO_SOURCE,
						   .is_open = true };
}

void heal_batch_add_large(struct heal_batch *b, struct slice key)
{
	heal_batch_add(b, key);
	b->takes_large = true;
}

static void add_note(struct heal_batch *b, struct batch_note note)
{
	note.holder->users++;
	scratch_put(&b->notes, &note, sizeof(note));
}

void heal_batch_add_stray_note(struct heal_batch *b, struct heal_server *holder, uint32_t rack,
			       struct slice note)
{
	add_note(b, (struct batch_note){ holder, b->count - 1, rack, keep(&b->texts, note) });
}

/* --- what the servers answer ----------------------------------------------------------------- */

/* From "SHA1 BYTES DEADLINE vVERSION". Equal copies may expire a moment apart. */
static void read_state(struct slice state, struct heal_copy *facts_out)
{
	if (state.n <= SHA_CHARS) return;
	facts_out->digest = key_table_digest((struct slice){ state.p, SHA_CHARS }) | 1;
	slice_number_after(state, " ", &facts_out->bytes);
	slice_number_after(state, " v", &facts_out->version);
}

static void take_look(struct heal_batch *b, const struct batch_call *call, struct heal_server *s,
		      struct slice reply)
{
	/* A store that has restarted since its last poll has no mark yet. */
	if (!slice_eq(heal_next_text(&reply), slice_of(s->run_id))) return;
	const struct slice mark = heal_next_text(&reply);
	const bool has_restarted = mark.n > 0 || s->wants_mark;
	const bool is_filled = !s->wants_mark && heal_mark_ends(mark, SLICE(HEAL_MARK_FILLED));
	struct slice states = heal_next_elements(&reply), notes = heal_next_elements(&reply);
	for (uint32_t i = 0; i < call->count; i++) {
		struct mended_key *k = &b->keys[call->keys[i]];
		const struct slice state = heal_next_text(&states);
		k->is_cut_off |= state.p == NULL;
		if (state.p == NULL) continue;
		copy_of(b, call->keys[i], s->rack)->state = state;
		read_state(state, &facts_of(b, call->keys[i])[s->rack]);
		k->evidence.seen |= rack_bit(s->rack);
		k->is_large |= slice_begins(state, SLICE("L"));
		if (has_restarted) k->evidence.restarted |= rack_bit(s->rack);
		if (s->dest != NULL && heal_server_is_filling(s))
			k->evidence.filling |= rack_bit(s->rack);
		if (is_filled) k->evidence.filled |= rack_bit(s->rack);
		if (heal_mark_is_of_empty(mark)) k->evidence.emptied |= rack_bit(s->rack);
	}
	while (notes.n > 0) {
		const uint64_t i = heal_next_number(&notes), rack = heal_next_number(&notes);
		const struct slice value = heal_next_text(&notes);
		if (i >= call->count || rack >= b->healer->rack_count) continue;
		add_note(b, (struct batch_note){ s, call->keys[i], (uint32_t)rack, value });
		/* An emptied store can get a weak note without having had any write. */
		if (!has_restarted || is_filled || heal_stamp_of(value) > HEAL_STAMP_WEAK)
			b->keys[call->keys[i]].evidence.holders |= rack_bit(s->rack);
	}
}

/* A store that has lost a key gets it even if it never rests, and keeps a note. Its copy then lacks
 * only some writes. */
static uint32_t rough_targets(const struct heal_batch *b, uint32_t key)
{
	const struct mended_key *k = &b->keys[key];
	const struct heal_copy *facts = facts_of(b, key);
	uint32_t racks = k->evidence.restarted & ~k->evidence.filled;
	if (b->step != STEP_READ || b->is_busy || b->only_notes) return 0;
	RACKS_FOREACH (rack, b->takes_large ? k->verdict.targets : 0)
		if (2 * facts[rack].bytes < facts[k->verdict.source].bytes) racks |= rack_bit(rack);
	return racks & k->verdict.targets & ~k->evidence.holders;
}

static void take_read(struct heal_batch *b, const struct batch_call *call, struct slice reply)
{
	for (uint32_t i = 0; i < call->count; i++) {
		struct mended_key *k = &b->keys[call->keys[i]];
		const struct slice state = heal_next_text(&reply);
		k->dump = heal_next_text(&reply);
		k->ttl = heal_next_text(&reply);
		k->is_cut_off |= state.p == NULL;
		if (state.p == NULL || k->dump.p == NULL || k->ttl.p == NULL) continue;
		k->is_answered =
		    b->is_busy
			? !slice_eq(state, SLICE("?"))
			: slice_eq(state, copy_of(b, call->keys[i], k->verdict.source)->state);
		if (!k->is_answered) k->rough = rough_targets(b, call->keys[i]);
		k->is_answered |= k->rough != 0;
	}
}

static void take_put(struct heal_batch *b, const struct batch_call *call,
		     const struct heal_server *s, struct slice reply)
{
	for (uint32_t i = 0; i < call->count && reply.n > 0; i++) {
		const struct slice result = resp_next_value(&reply), error = resp_text(result);
		if (error.p != NULL) heal_warn(s, "does not take a key", error);
		if (!slice_eq(result, SLICE(":1\r\n"))) continue;
		b->keys[call->keys[i]].written |= rack_bit(s->rack);
		heal_count(b->healer, s->rack, POOL_healed_keys, 1);
	}
}

/* --- between the steps ----------------------------------------------------------------------- */

/* The targets that need the value. A look at a busy key proves nothing. */
static uint32_t targets_to_write(const struct heal_batch *b, uint32_t key)
{
	const struct mended_key *k = &b->keys[key];
	uint32_t racks = k->is_open ? k->verdict.targets : 0;
	if (k->rough != 0) return racks & k->rough;
	RACKS_FOREACH (rack, b->is_busy ? 0 : racks)
		if (slice_eq(copy_of(b, key, rack)->state,
			     copy_of(b, key, k->verdict.source)->state))
			racks &= ~rack_bit(rack);
	return racks;
}

static bool has_notes(const struct heal_batch *b, uint32_t key)
{
	RACKS_FOREACH (rack, b->healer->all)
		if (facts_of(b, key)[rack].lacks_stamp != 0) return true;
	return false;
}

/* Notes and restarts say more than a majority, and have their own batches. */
static struct heal_verdict judge_outvoted(const struct heal_batch *b, uint32_t key)
{
	const struct mended_key *k = &b->keys[key];
	struct heal_verdict v = { (uint32_t)__builtin_ctz(k->winners), 0 };
	if (has_notes(b, key) || k->evidence.restarted != 0 || (k->winners & ~k->evidence.seen))
		return (struct heal_verdict){ HEAL_NO_SOURCE, 0 };
	RACKS_FOREACH (rack, k->outvoted & k->evidence.seen) {
		bool is_alone = true;
		RACKS_FOREACH (winner, k->winners)
			is_alone &=
			    facts_of(b, key)[rack].digest != facts_of(b, key)[winner].digest;
		if (is_alone) v.targets |= rack_bit(rack);
	}
	return v;
}

/* To heal_large.c. By lot, so that a key that cannot be mended does not hold up the others. */
static void offer_large(struct healer *h, struct slice key)
{
	struct heal_large *l = &h->large;
	if (l->is_running || core_random(h->core) % ++l->offers != 0) return;
	scratch_clear(&l->key);
	scratch_puts(&l->key, key);
}

static void judge_keys(struct heal_batch *b)
{
	size_t count;
	const struct batch_note *notes = notes_of(b, &count);
	for (size_t i = 0; i < count; i++) {
		uint64_t *newest = &facts_of(b, notes[i].key)[notes[i].rack].lacks_stamp;
		const uint64_t stamp = heal_stamp_of(notes[i].value);
		if (stamp > *newest) *newest = stamp;
	}
	for (uint32_t i = 0; i < b->count; i++) {
		struct mended_key *k = &b->keys[i];
		k->evidence.all = b->healer->all;
		k->evidence.copies = facts_of(b, i);
		/* A rack that has not answered in full may hold the note that decides. */
		RACKS_FOREACH (rack, b->healer->all & ~k->evidence.seen)
			k->is_open &= copy_of(b, i, rack)->server == NULL;
		if (k->is_open)
			k->verdict =
			    b->only_notes ? judge_outvoted(b, i) : heal_judge(&k->evidence);
		k->is_open = k->verdict.source != HEAL_NO_SOURCE;
		if (k->is_large) {
			if (k->is_open && has_notes(b, i) && !b->is_busy)
				offer_large(b->healer, k->name);
			k->is_open = false;
			continue;
		}
		if (has_notes(b, i) || (!b->is_busy && targets_to_write(b, i) != 0)) continue;
		k->is_open = false;
		k->verdict.targets = 0;
	}
}

static uint32_t whole_racks(const struct heal_batch *b, uint32_t key)
{
	const struct mended_key *k = &b->keys[key];
	if (!k->is_open) return 0;
	return rack_bit(k->verdict.source) | (k->verdict.targets & ~targets_to_write(b, key)) |
	       k->written;
}

/* A target knows what its source knows, as it may be the only one left to tell. A restarted store
 * that could not be mended gets a note, so that its comparison can end. */
static void pass_notes_on(struct heal_batch *b, uint32_t key, struct batch_result *result)
{
	const struct mended_key *k = &b->keys[key];
	const uint32_t whole = whole_racks(b, key), source = k->verdict.source;
	const uint32_t behind = k->verdict.targets & k->evidence.restarted & ~whole;
	result->done += k->is_open && k->verdict.targets != 0 && !(k->verdict.targets & ~whole);
	result->settled += source != HEAL_NO_SOURCE && k->verdict.targets == 0;
	result->left += source == HEAL_NO_SOURCE;
	result->unseen |= b->healer->all & ~k->evidence.seen;
	const uint32_t heirs = (k->written | k->evidence.restarted) & whole & k->verdict.targets;
	RACKS_FOREACH (rack, heirs != 0 ? b->healer->all & ~whole : 0)
		if (facts_of(b, key)[rack].lacks_stamp != 0)
			notes_add(b->healer, heirs, rack_bit(rack),
				  facts_of(b, key)[rack].lacks_stamp | NOTE_PASSED_ON, k->name);
	if (behind != 0 && source != HEAL_NO_SOURCE && !b->is_busy)
		notes_add(b->healer, rack_bit(source), behind, HEAL_STAMP_WEAK, k->name);
}

/* A ring change leaves notes at a key's old server. The mend of a busy key does not look there. */
static void move_stray_notes(const struct heal_batch *b)
{
	size_t count;
	const struct batch_note *notes = notes_of(b, &count);
	for (size_t i = 0; i < count; i++) {
		const struct batch_note *n = &notes[i];
		struct heal_server *owner = copy_of(b, n->key, n->holder->rack)->server;
		if (owner != n->holder && heal_server_is_ready(owner) &&
		    !(whole_racks(b, n->key) & rack_bit(n->rack)))
			notes_move(n->holder, owner, n->rack, b->keys[n->key].name, n->value);
	}
}

/* Keys behind large ones get a batch of their own. The first key is never among them. */
static struct heal_batch *batch_of_rest(const struct heal_batch *b)
{
	struct heal_batch *rest = NULL;
	for (uint32_t i = 1; i < b->count && b->done != NULL; i++) {
		if (!b->keys[i].is_cut_off || b->keys[i].verdict.source != HEAL_NO_SOURCE) continue;
		if (rest == NULL) rest = heal_batch_new(b->healer);
		heal_batch_add(rest, b->keys[i].name);
	}
	return rest;
}

static void finish(struct heal_batch *b)
{
	struct batch_result result = b->before;
	result.era = b->era;
	batch_done_fn *done = b->done;
	void *ctx = b->ctx;
	const bool is_current = b->era == b->healer->era;
	for (uint32_t i = 0; is_current && i < b->count; i++) pass_notes_on(b, i, &result);
	if (is_current) move_stray_notes(b);
	struct heal_batch *rest = is_current ? batch_of_rest(b) : NULL;
	if (rest != NULL) {
		rest->before = result;
		rest->before.left -= rest->count;
	}
	batch_free(b);
	if (rest != NULL) heal_batch_start(rest, done, ctx);
	else if (done != NULL) done(ctx, &result);
}

static bool has_open_keys(const struct heal_batch *b)
{
	for (uint32_t i = 0; i < b->count; i++)
		if (b->keys[i].is_open) return true;
	return false;
}

static void end_step(struct heal_batch *b)
{
	if (b->step == STEP_LOOK) judge_keys(b);
	for (uint32_t i = 0; i < b->count; i++) {
		struct mended_key *k = &b->keys[i];
		if (b->step == STEP_READ || (b->step == STEP_CHECK && k->written != 0))
			k->is_open &= k->is_answered;
		if (b->step == STEP_PUT && k->rough != 0) k->is_open = false;
		k->is_answered = false;
	}
	if (b->step != STEP_READ) free_texts(&b->dumps);
	for (uint32_t i = 0; b->only_notes && b->step == STEP_READ && i < b->count; i++) {
		struct mended_key *k = &b->keys[i];
		if (k->is_open)
			notes_add(b->healer, k->winners, k->verdict.targets, HEAL_STAMP_WEAK,
				  k->name);
		k->is_open = false;
	}
	if (b->step == STEP_CLEAR || !has_open_keys(b)) finish(b);
	else if (b->is_busy && b->step != STEP_PUT) begin_step(b, b->step + 1);
	else if (b->step == STEP_LOOK || b->step == STEP_PUT)
		io_timer_set(&b->timer, HEAL_SETTLE_US);
	else begin_step(b, b->step + 1);
}

static void on_reply(void *ctx, const struct heal_reply *reply)
{
	struct batch_call *call = ctx;
	struct heal_batch *b = call->batch;
	const struct slice elements = reply->is_good ? resp_elements(reply->bytes) : SLICE("");
	if (elements.n > 0 && b->step == STEP_LOOK)
		take_look(b, call, reply->server, keep(&b->texts, elements));
	else if (b->step == STEP_PUT) take_put(b, call, reply->server, elements);
	else if (elements.n > 0) take_read(b, call, keep(&b->dumps, elements));
	free(call);
	if (--b->pending == 0) end_step(b);
}

static void on_repeated(void *ctx, const struct heal_reply *reply)
{
	struct batch_call *call = ctx;
	struct heal_batch *b = call->batch;
	b->keys[call->keys[0]].is_open &= reply->is_good;
	free(call);
	if (--b->pending == 0) end_step(b);
}

/* --- what the servers are asked -------------------------------------------------------------- */

static struct batch_call *call_new(struct heal_batch *b, uint32_t room)
{
	struct batch_call *call = xcalloc(1, sizeof(*call) + room * sizeof(call->keys[0]));
	call->batch = b;
	return call;
}

static bool is_asked(const struct heal_batch *b, uint32_t key, const struct heal_server *s)
{
	const struct mended_key *k = &b->keys[key];
	if (!k->is_open || copy_of(b, key, s->rack)->server != s) return false;
	switch (b->step) {
	case STEP_LOOK: return true;
	case STEP_READ: return k->verdict.source == s->rack;
	case STEP_PUT: return targets_to_write(b, key) & rack_bit(s->rack);
	case STEP_CHECK: return k->verdict.source == s->rack && k->written != 0;
	case STEP_CLEAR: break;
	}
	return false;
}

/* Returns the script of this step. */
static const char *put_first_args(const struct heal_batch *b, struct heal_args *args)
{
	const struct healer *h = b->healer;
	char count[12];
	if (b->step == STEP_PUT) return lua_heal_put;
	if (b->step != STEP_LOOK) {
		heal_arg(args, slice_of(b->is_busy	       ? "busy"
					: b->step == STEP_READ ? "dump"
							       : "state"));
		heal_arg(args, slice_of(h->worker));
		return lua_heal_read;
	}
	snprintf(count, sizeof(count), "%u", h->rack_count);
	heal_arg(args, slice_of(b->takes_large ? "large" : ""));
	heal_arg(args, slice_of(count));
	RACKS_FOREACH (rack, h->all) heal_arg(args, slice_of(h->racks[rack].name));
	return lua_heal_look;
}

/* Of two busy keys: do their writes take the same connection to this server? */
static bool share_lane(const struct heal_lane *a, const struct heal_lane *b, const struct dest *d)
{
	const uint32_t lanes = d->pool->spec->server_connections;
	return a->dialect == b->dialect && a->lane % lanes == b->lane % lanes;
}

/* Ask about the keys from `first` on that share its lane. Returns the first key of another lane. */
static uint32_t ask_server(struct heal_batch *b, struct heal_server *s, uint32_t first, bool *taken)
{
	struct batch_call *call = call_new(b, b->count - first);
	struct heal_args args = { 0 };
	const char *script = put_first_args(b, &args);
	const struct heal_lane *lane = b->is_busy ? &b->keys[first].lane : NULL;
	uint32_t next = b->count;
	for (uint32_t i = first; i < b->count; i++) {
		const struct mended_key *k = &b->keys[i];
		if (taken[i] || !k->is_open || !is_asked(b, i, s)) continue;
		if (lane != NULL && !share_lane(lane, &k->lane, s->dest)) {
			if (next == b->count) next = i;
			continue;
		}
		taken[i] = true;
		call->keys[call->count++] = i;
		heal_arg(&args, k->name);
		if (b->step != STEP_PUT) continue;
		heal_arg(&args,
			 b->is_busy || k->rough != 0 ? SLICE("*") : copy_of(b, i, s->rack)->state);
		heal_arg(&args, k->dump);
		heal_arg(&args, k->ttl);
	}
	b->pending++;
	heal_call(s, script, &args, lane, on_reply, call);
	return next;
}

static void ask_about_keys(struct heal_batch *b, struct heal_server *s)
{
	uint32_t first = 0;
	while (first < b->count && !is_asked(b, first, s)) first++;
	if (first == b->count) return;
	bool *taken = xcalloc(b->count, sizeof(*taken));
	while (first < b->count) first = ask_server(b, s, first, taken);
	free(taken);
}

static void clear_notes(struct heal_batch *b, struct heal_server *s)
{
	size_t count;
	const struct batch_note *notes = notes_of(b, &count);
	struct heal_args args = { 0 };
	for (size_t i = 0; i < count; i++) {
		const struct batch_note *note = &notes[i];
		if (note->holder != s || !(whole_racks(b, note->key) & rack_bit(note->rack)))
			continue;
		heal_arg(&args, slice_of(b->healer->racks[note->rack].name));
		heal_arg(&args, b->keys[note->key].name);
		heal_arg(&args, note->value);
	}
	if (args.count == 0) return;
	b->pending++;
	heal_call(s, lua_heal_clear, &args, NULL, on_reply, call_new(b, 0));
}

static void repeat_writes(struct heal_batch *b)
{
	const struct batch_write *writes = (const struct batch_write *)b->writes.p;
	for (size_t i = 0; i < b->writes.n / sizeof(*writes); i++) {
		const struct batch_write *w = &writes[i];
		RACKS_FOREACH (rack, targets_to_write(b, w->key)) {
			struct batch_call *call = call_new(b, 1);
			call->keys[0] = w->key;
			b->pending++;
			heal_command(copy_of(b, w->key, rack)->server, w->info, w->command,
				     &b->keys[w->key].lane, on_repeated, call);
		}
	}
}

static void begin_step(struct heal_batch *b, enum batch_step step)
{
	b->step = step;
	if (b->era != b->healer->era) {
		finish(b);
		return;
	}
	for (struct heal_server *s = b->healer->servers; s != NULL; s = s->next) {
		if (s->dest == NULL) continue;
		if (step == STEP_CLEAR) clear_notes(b, s);
		else ask_about_keys(b, s);
	}
	if (step == STEP_PUT) repeat_writes(b);
	if (b->pending == 0) end_step(b);
}

void heal_batch_start(struct heal_batch *b, batch_done_fn *fn, void *ctx)
{
	const struct healer *h = b->healer;
	b->done = fn;
	b->ctx = ctx;
	b->era = h->era;
	b->copies = xcalloc((size_t)b->count * h->rack_count + 1, sizeof(*b->copies));
	b->facts = xcalloc((size_t)b->count * h->rack_count + 1, sizeof(*b->facts));
	for (uint32_t i = 0; i < b->count; i++) {
		RACKS_FOREACH (rack, h->all) {
			struct heal_server *s = heal_owner(h, rack, b->keys[i].name);
			if (heal_server_is_ready(s)) copy_of(b, i, rack)->server = s;
		}
	}
	begin_step(b, STEP_LOOK);
}

/* --- busy keys ------------------------------------------------------------------------------- */

/* A write that cannot be repeated by itself, or that may overtake our requests, ends the attempt.
 */
static void record(struct heal_batch *b, uint32_t key, const struct request *req)
{
	struct mended_key *k = &b->keys[key];
	const struct heal_lane lane = { req->lane, req->via.dialect, true };
	RACKS_FOREACH (rack, b->healer->all) {
		const struct heal_server *s = copy_of(b, key, rack)->server;
		if (s != NULL && !share_lane(&k->lane, &lane, s->dest)) k->is_open = false;
	}
	if (b->step != STEP_READ) return;
	b->recorded_bytes += req->head.n;
	if (req->key_count > 1 || req->body.n > 0 || b->recorded_bytes > RECORDED_BYTES_MAX)
		k->is_open = false;
	if (!k->is_open) return;
	const struct batch_write w = { key, req->info, keep(&b->texts, req->head) };
	scratch_put(&b->writes, &w, sizeof(w));
}

void batches_on_write(struct healer *h, struct slice key, const struct request *req,
		      bool is_lacking)
{
	if (h->busy == NULL && !is_lacking) return;
	const uint64_t digest = key_table_digest(key);
	const uint32_t place =
	    h->busy != NULL && h->busy->era == h->era ? key_table_get(&h->busy->places, digest) : 0;
	if (place != 0 && slice_eq(h->busy->keys[place - 1].name, key))
		record(h->busy, place - 1, req);
	if (!is_lacking) return;
	if (h->wanted == NULL) h->wanted = heal_batch_new(h);
	struct heal_batch *b = h->wanted;
	if (b->count == BUSY_KEYS_MAX || key_table_get(&b->places, digest) != 0) return;
	heal_batch_add(b, key);
	b->keys[b->count - 1].lane = (struct heal_lane){ req->lane, req->via.dialect, true };
	key_table_put(&b->places, digest, b->count);
}

void batches_on_outvoted(struct healer *h, struct slice key, uint32_t winners, uint32_t outvoted)
{
	const uint64_t digest = key_table_digest(key);
	if (h->outvoted == NULL) h->outvoted = heal_batch_new(h);
	struct heal_batch *b = h->outvoted;
	if (b->count == HEAL_BATCH_KEYS || key_table_get(&b->places, digest) != 0) return;
	heal_batch_add(b, key);
	b->keys[b->count - 1].winners = winners;
	b->keys[b->count - 1].outvoted = outvoted;
	key_table_put(&b->places, digest, b->count);
	b->only_notes = true;
}

void batches_on_tick(struct healer *h)
{
	struct heal_batch *outvoted = h->outvoted;
	h->outvoted = NULL;
	if (outvoted != NULL) heal_batch_start(outvoted, NULL, NULL);
	if (h->wanted == NULL || (h->busy != NULL && h->busy->era == h->era)) return;
	h->busy = h->wanted;
	h->wanted = NULL;
	h->busy->is_busy = true;
	heal_batch_start(h->busy, NULL, NULL);
}
