#include "proxy/routes/heal/heal_request.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/routes/heal/heal_batch.h"
#include "proxy/routes/heal/heal_lacks.h"
#include "proxy/routes/heal/heal_notes.h"
#include "proxy/routes/multi.h"

enum { TRANSACTION_KEYS_MAX = 64 }; /* it is read once for each key */

/* The keys of a fan's request. */
struct fan_keys {
	struct parser parser;
	struct command cmd;
	struct slice only;
	uint32_t count;
};

static void keys_init(struct fan_keys *keys, const struct fan *f)
{
	keys->only = f->key;
	keys->count = 1;
	if (f->key_count < 2) return;
	struct snapshot_view view = { .core = f->core };
	const struct request like = { .info = f->info, .pool = f->by->base.pool, .view = &view };
	if (multi_read_again(&like, f->head, &keys->parser, &keys->cmd) && keys->cmd.key_count > 1)
		keys->count = keys->cmd.key_count;
	else parser_fini(&keys->parser);
}

static struct slice key_at(const struct fan_keys *keys, uint32_t i)
{
	return keys->count > 1 ? command_key(&keys->cmd, i) : keys->only;
}

static void keys_fini(struct fan_keys *keys)
{
	if (keys->count > 1) parser_fini(&keys->parser);
}

/* --- who may answer -------------------------------------------------------------------------- */

static uint32_t racks_to_avoid(const struct healer *h, const struct fan *f,
			       enum heal_caution caution)
{
	struct key_lacks lacks = { 0 };
	struct fan_keys keys;
	if (!h->is_in_use) return 0;
	keys_init(&keys, f);
	for (uint32_t i = 0; i < keys.count; i++) lacks_of_key(h, key_at(&keys, i), &lacks);
	keys_fini(&keys);
	if (caution == HEAL_KNOWN_LACKS) lacks.doubtful = 0;
	return lacks_to_avoid(h, &lacks);
}

uint32_t heal_lacking_copies(const struct heal_copies *copies, const struct fan *f,
			     enum heal_caution caution)
{
	const uint32_t racks = racks_to_avoid(copies->healer, f, caution);
	uint32_t lacking = 0;
	for (uint32_t i = 0; racks != 0 && i < copies->count; i++)
		if (racks & rack_bit(copies->racks[i])) lacking |= rack_bit(i);
	return lacking;
}

const struct route *heal_other_rack(const struct heal_copies *copies, const struct fan *f)
{
	const struct healer *h = copies->healer;
	RACKS_FOREACH (rack, h->all & ~copies->set & ~racks_to_avoid(h, f, HEAL_KNOWN_LACKS)) {
		const struct heal_server *s = heal_owner(h, rack, f->key);
		if (s != NULL && !s->is_away && s->dest->state == DEST_READY)
			return h->racks[rack].root;
	}
	return NULL;
}

/* h->rack_count: the route is none of its racks. */
static uint32_t rack_of(const struct healer *h, const struct route *r)
{
	uint32_t rack = 0;
	while (rack < h->rack_count && h->racks[rack].root != r) rack++;
	return rack;
}

bool heal_passes_child(const struct fan *f, uint32_t child)
{
	const struct tree_route *t = f->by;
	const struct healer *h = f->core->heal.healers;
	while (h != NULL && (!h->is_in_use || rack_of(h, t->to[child]) == h->rack_count))
		h = h->next;
	if (h == NULL || f->info->access != OP_READ) return false;
	const uint32_t avoided = racks_to_avoid(h, f, HEAL_DOUBTS_TOO);
	if (!(avoided & rack_bit(rack_of(h, t->to[child])))) return false;
	const struct ask ask = fan_question(f);
	for (uint32_t i = child + 1; i < t->count; i++) {
		const uint32_t rack = rack_of(h, t->to[i]);
		if (rack == h->rack_count || (avoided & rack_bit(rack))) continue;
		const struct heal_server *s = heal_owner(h, rack, f->key);
		if (s != NULL && !s->is_away && tree_is_up(t->to[i], &ask)) return true;
	}
	return false;
}

static uint32_t racks_of(const struct heal_copies *copies, uint32_t set)
{
	uint32_t racks = 0;
	RACKS_FOREACH (copy, set) racks |= rack_bit(copies->racks[copy]);
	return racks;
}

void heal_outvoted(const struct heal_copies *copies, const struct fan *f, uint32_t key,
		   uint32_t winners, uint32_t outvoted)
{
	struct fan_keys keys;
	if (!copies->healer->has_quorum_writes) return;
	keys_init(&keys, f);
	if (key < keys.count)
		batches_on_outvoted(copies->healer, key_at(&keys, key), racks_of(copies, winners),
				    racks_of(copies, outvoted));
	keys_fini(&keys);
}

/* --- a write ---------------------------------------------------------------------------------- */

static uint32_t ready_racks(const struct healer *h, struct slice key)
{
	uint32_t racks = 0;
	RACKS_FOREACH (rack, h->all)
		if (heal_server_is_ready(heal_owner(h, rack, key))) racks |= rack_bit(rack);
	return racks;
}

static __attribute__((noinline)) void watch_write(struct heal_write *w, struct fan *f,
						  uint32_t lacking)
{
	struct healer *h = w->copies->healer;
	struct fan_keys keys;
	w->lacking = racks_of(w->copies, lacking);
	if (!h->is_informed && lacking != 0) {
		w->early_fan = f;
		LIST_INSERT_HEAD(&h->early_writes, w, early);
	}
	keys_init(&keys, f);
	for (uint32_t i = 0; i < keys.count; i++) {
		const struct slice key = key_at(&keys, i);
		struct key_lacks lacks = { 0 };
		lacks_of_key(h, key, &lacks);
		batches_on_write(h, key, f->parent,
				 (lacks.noted | lacks.behind) & ready_racks(h, key));
	}
	keys_fini(&keys);
}

static __attribute__((noinline)) void journal_other_keys(struct heal_write *w, const struct fan *f)
{
	struct heal_journal *j = w->copies->healer->journal;
	const struct command *cmd = f->parent->cmd;
	if (cmd != NULL && cmd->head.p == f->parent->head.p && cmd->key_count == f->key_count) {
		for (uint32_t i = 1; i < cmd->key_count; i++)
			journal_add_key(j, w->entry, command_key(cmd, i));
		return;
	}
	struct fan_keys keys;
	keys_init(&keys, f);
	for (uint32_t i = 1; i < keys.count; i++) journal_add_key(j, w->entry, key_at(&keys, i));
	keys_fini(&keys);
}

void heal_write_begin(struct heal_write *w, const struct heal_copies *copies, struct fan *f,
		      uint32_t lacking)
{
	const struct healer *h = copies->healer;
	w->copies = copies;
	w->start_us = core_now(f->core);
	if (f->core->heal.is_wary) watch_write(w, f, lacking);
	struct journal_entry *e = h->journal != NULL ? journal_add(h->journal, f->key) : NULL;
	if (e == NULL) return;
	w->entry = e;
	if (f->key_count > 1) journal_other_keys(w, f);
	e->start_us = w->start_us;
	e->confirmed = 0;
	e->is_acknowledged = false;
	e->first_rack = copies->racks[0];
	e->asked = copies->set;
}

void heal_write_miss(struct heal_write *w, uint32_t copy, enum heal_miss how)
{
	const uint32_t rack = rack_bit(w->copies->racks[copy]);
	if (how == HEAL_REFUSED) w->refused |= rack;
	else w->failed |= rack;
	if (how == HEAL_IN_DOUBT) w->doubt |= rack;
}

static enum resp_effect effect_on(const struct heal_write *w, const struct fan *f,
				  const struct fan_keys *keys, uint32_t i)
{
	if (f->info->id != RESP_TRANSACTION)
		return resp_effect_of(f->info, f->head, i, w->blanks != 0);
	if (keys->count > TRANSACTION_KEYS_MAX) return EFFECT_UNKNOWN;
	struct parser p = { .learnt = f->core->parser.learnt };
	const enum resp_effect effect = resp_transaction_effect(
	    &p, &f->by->base.pool->limits, f->head, w->blanks, key_at(keys, i));
	parser_fini(&p);
	return effect;
}

static uint64_t stamp_of(const struct heal_write *w, const struct fan *f, enum resp_effect effect)
{
	if (effect == EFFECT_NONE) return HEAL_STAMP_WEAK;
	const uint64_t wall_ms = (clock_wall_us() - (core_now(f->core) - w->start_us)) / 1000;
	return heal_stamp_at(wall_ms, effect == EFFECT_REPLACES) |
	       (effect == EFFECT_UNKNOWN ? NOTE_UNSURE : 0);
}

static void note_keys(const struct heal_write *w, const struct fan *f, uint32_t holders,
		      uint32_t lacking, bool is_promised)
{
	struct fan_keys keys;
	if (holders == 0 || lacking == 0) return;
	keys_init(&keys, f);
	for (uint32_t i = 0; i < keys.count; i++) {
		const enum resp_effect effect =
		    is_promised ? effect_on(w, f, &keys, i) : EFFECT_NONE;
		notes_add(w->copies->healer, holders, lacking, stamp_of(w, f, effect),
			  key_at(&keys, i));
	}
	keys_fini(&keys);
}

void heal_write_note(struct heal_write *w, const struct fan *f)
{
	if (w->good == 0) return;
	note_keys(w, f, w->holders, w->failed & ~w->missed, w->is_acknowledged);
	note_keys(w, f, w->good & ~w->holders, w->failed, w->is_acknowledged);
	w->holders = w->good;
	w->missed = w->failed;
}

/* The racks whose keys another worker may have mended while this write was on its way. */
static uint32_t racks_in_repair(const struct heal_write *w)
{
	uint32_t racks = 0;
	RACKS_FOREACH (rack, w->good)
		if (w->copies->healer->racks[rack].mended_us > w->start_us) racks |= rack_bit(rack);
	return racks;
}

static bool mixes_keys(const struct fan *f)
{
	if (f->info->id != RESP_TRANSACTION) return f->info->route == OP_SAME;
	struct parser p = { .learnt = f->core->parser.learnt };
	struct slice rest = f->head;
	struct command cmd;
	bool mixes = false;
	while (!mixes && resp_next_command(&p, &f->by->base.pool->limits, &rest, &cmd))
		mixes = cmd.key_count > 1 && cmd.info->route == OP_SAME;
	parser_fini(&p);
	return mixes;
}

/* A rack that lacks one key may have put its old value into the others, as by RENAME. True: there
 * are notes. */
static __attribute__((noinline)) bool note_misled(const struct heal_write *w, const struct fan *f)
{
	struct healer *h = w->copies->healer;
	struct fan_keys keys;
	uint32_t misled = 0, lacked_count = 0, lacked = 0;
	if (!h->is_in_use || !mixes_keys(f)) return false;
	keys_init(&keys, f);
	for (uint32_t i = 0; i < keys.count; i++) {
		struct key_lacks lacks = { 0 };
		lacks_of_key(h, key_at(&keys, i), &lacks);
		lacks.doubtful = 0;
		const uint32_t racks = lacks_to_avoid(h, &lacks) & w->good;
		if (racks == 0) continue;
		misled |= racks;
		lacked = i;
		lacked_count++;
	}
	const uint32_t holders = misled != 0 ? w->good & ~misled : 0;
	for (uint32_t i = 0; holders != 0 && i < keys.count; i++)
		if (lacked_count > 1 || i != lacked)
			notes_add(h, holders, misled, HEAL_STAMP_WEAK, key_at(&keys, i));
	keys_fini(&keys);
	return holders != 0;
}

/* The mend of a busy key replaces it, and repeats only the writes of its own worker. */
static __attribute__((noinline)) void note_if_shared(const struct heal_write *w,
						     const struct fan *f)
{
	struct healer *h = w->copies->healer;
	struct fan_keys keys;
	if (!h->is_in_use) return;
	keys_init(&keys, f);
	for (uint32_t i = 0; i < keys.count; i++) {
		struct key_lacks lacks = { 0 };
		lacks_of_key(h, key_at(&keys, i), &lacks);
		notes_add_if(h, w->good, (lacks.noted | lacks.behind) & w->good, "shared",
			     key_at(&keys, i));
	}
	keys_fini(&keys);
}

/* The late copies may have run the write after the key had expired, or behind a newer write of
 * another worker. */
static void note_late_copies(const struct heal_write *w, const struct fan *f)
{
	struct fan_keys keys;
	const uint32_t late = w->good & ~w->first_good;
	if (late == 0 || core_now(f->core) - w->start_us <= COPY_LATE_US) return;
	keys_init(&keys, f);
	for (uint32_t i = 0; i < keys.count; i++) {
		if (resp_only_counts(f->info))
			notes_add_if(w->copies->healer, w->first_good, late, "expiring",
				     key_at(&keys, i));
		else if (effect_on(w, f, &keys, i) != EFFECT_NONE)
			notes_add(w->copies->healer, w->first_good, late, HEAL_STAMP_WEAK,
				  key_at(&keys, i));
	}
	keys_fini(&keys);
}

/* True: there are notes. */
static __attribute__((noinline)) bool note_rest(struct heal_write *w, const struct fan *f)
{
	const bool is_late = core_now(f->core) - w->start_us > HEAL_LATE_US;
	const uint32_t passed = is_late ? racks_in_repair(w) : 0;
	heal_write_note(w, f);
	note_keys(w, f, w->good, passed, false);
	note_late_copies(w, f);
	/* An old value may have let a command pass that the right copies have refused. */
	if ((w->good & ~w->lacking) != 0) note_keys(w, f, w->good & ~w->lacking, w->refused, false);
	else note_keys(w, f, w->refused, w->good, false);
	if (w->good != 0) return w->good != w->copies->set || passed != 0;
	if (w->refused != 0 && w->failed != 0 && resp_runs_script(f->info)) {
		note_keys(w, f, w->refused, w->failed, false);
		return true;
	}
	/* Some copies may have the write. It does not matter which way they become equal. */
	const uint32_t others = w->copies->set & ~w->doubt;
	const uint32_t holders = w->refused != 0 ? w->refused : w->doubt & -w->doubt;
	if (w->doubt != 0)
		note_keys(w, f, holders, (w->doubt | (w->refused != 0 ? 0 : others)) & ~holders,
			  false);
	return w->doubt != 0;
}

void heal_write_end(struct heal_write *w, const struct fan *f)
{
	const bool is_plain =
	    w->good == w->copies->set && core_now(f->core) - w->start_us <= HEAL_LATE_US;
	bool has_notes = f->key_count > 1 && f->core->heal.is_wary && note_misled(w, f);
	if (f->core->heal.is_wary) note_if_shared(w, f);
	if (!is_plain) has_notes |= note_rest(w, f);
	if (w->early_fan != NULL) LIST_REMOVE(w, early);
	if (w->entry == NULL) return;
	if (has_notes) journal_retire(w->copies->healer->journal, w->entry);
	else journal_remove(w->copies->healer->journal, w->entry);
}
