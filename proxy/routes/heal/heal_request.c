/* Chooses the racks that may answer, and creates hints for writes. */
#include "proxy/routes/heal/heal_request.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/routes/heal/fan_keys.h"
#include "proxy/routes/heal/heal_batch.h"
#include "proxy/routes/heal/heal_missed.h"
#include "proxy/routes/heal/heal_hints.h"
#include "proxy/routes/heal/key_table.h"

/* effect_on() parses the whole transaction once for each key, which takes quadratic time. If a
 * transaction has more keys than this limit, effect_on() simply assumes that each key is
 * changed. */
enum { TRANSACTION_KEYS_MAX = 64 };

/* --- who may answer -------------------------------------------------------------------------- */

static struct key_missed missed_of_request(const struct healer *h, const struct fan *f)
{
	struct key_missed missed = { 0 };
	struct fan_keys keys;
	fan_keys_init(&keys, f);
	for (uint32_t i = 0; i < keys.count; i++) missed_of_key(h, fan_keys_at(&keys, i), &missed);
	fan_keys_fini(&keys);
	return missed;
}

static uint32_t replicas_in(const struct heal_replicas *replicas, uint32_t racks)
{
	uint32_t set = 0;
	for (uint32_t i = 0; racks != 0 && i < replicas->count; i++)
		if (racks & rack_bit(replicas->racks[i])) set |= rack_bit(i);
	return set;
}

uint32_t heal_filling_replicas(const struct heal_replicas *replicas, const struct fan *f,
			       bool *may_side_out)
{
	const struct key_missed missed = missed_of_request(replicas->healer, f);
	*may_side_out =
	    (f->info->access == OP_WRITE || f->key_count == 1) &&
	    ((missed.lacking | missed.unverified | missed.restarted) & ~missed.filling) == 0;
	return replicas_in(replicas, missed.filling);
}

/* The stand-in is always the first replica that is up to date. Equal replicas may list the same
 * elements in different orders, so only a fixed choice gives clients consistent replies. */
uint32_t heal_yielding_replicas(const struct heal_replicas *replicas, const struct fan *f,
				uint32_t *stand_in_out)
{
	const struct key_missed missed = missed_of_request(replicas->healer, f);
	const uint32_t stand_ins =
	    replicas_in(replicas, missed_stand_ins(replicas->healer, &missed));
	if (stand_ins == 0) return 0;
	*stand_in_out = (uint32_t)__builtin_ctz(stand_ins);
	return replicas_in(replicas, missed.lacking | missed.filling);
}

uint32_t heal_complete_replicas(const struct heal_replicas *replicas, const struct fan *f)
{
	const struct key_missed missed = missed_of_request(replicas->healer, f);
	return replicas_in(replicas, missed_stand_ins(replicas->healer, &missed));
}

/* Returns h->rack_count if the route is not one of the healer's racks. */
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
	const struct key_missed missed = missed_of_request(h, f);
	const uint32_t stand_ins = missed_stand_ins(h, &missed);
	const uint32_t passed =
	    child == 0 ? missed.lacking | missed.filling | missed.unknown : ~stand_ins;
	if (!(passed & rack_bit(rack_of(h, t->to[child])))) return false;
	const struct ask ask = fan_question(f);
	for (uint32_t i = child + 1; i < t->count; i++) {
		const uint32_t rack = rack_of(h, t->to[i]);
		if (rack < h->rack_count && stand_ins & rack_bit(rack) &&
		    tree_is_up(t->to[i], &ask))
			return true;
	}
	return false;
}

void heal_outvoted(const struct heal_replicas *replicas, const struct fan *f, uint32_t key,
		   uint32_t outvoted)
{
	struct healer *h = replicas->healer;
	struct fan_keys keys;
	if (!h->has_quorum_writes || !h->is_in_use) return;
	const struct key_missed missed = missed_of_request(h, f);
	if ((missed.lacking | missed.unverified | missed.filling | missed.restarted) != 0) return;
	fan_keys_init(&keys, f);
	RACKS_FOREACH (replica, key < keys.count ? outvoted : 0)
		batches_suspect(h, replicas->racks[replica], fan_keys_at(&keys, key));
	fan_keys_fini(&keys);
}

/* --- a write ---------------------------------------------------------------------------------- */

static __attribute__((noinline)) void journal_other_keys(struct heal_write *w, const struct fan *f)
{
	struct heal_journal *j = w->replicas->healer->journal;
	const struct command *cmd = f->parent->cmd;
	if (cmd != NULL && cmd->head.p == f->parent->head.p && cmd->key_count == f->key_count) {
		for (uint32_t i = 1; i < cmd->key_count; i++)
			journal_add_key(j, w->entry, command_key(cmd, i));
		return;
	}
	struct fan_keys keys;
	fan_keys_init(&keys, f);
	for (uint32_t i = 1; i < keys.count; i++)
		journal_add_key(j, w->entry, fan_keys_at(&keys, i));
	fan_keys_fini(&keys);
}

void heal_write_begin(struct heal_write *w, const struct heal_replicas *replicas, struct fan *f)
{
	struct healer *h = replicas->healer;
	w->replicas = replicas;
	w->fan = f;
	w->start_us = core_now(f->core);
	TAILQ_INSERT_TAIL(&h->young_writes, w, link);
	struct journal_entry *e = h->journal != NULL ? journal_add(h->journal, f->key) : NULL;
	if (e == NULL) return;
	w->entry = e;
	if (f->key_count > 1) journal_other_keys(w, f);
	e->start_us = w->start_us;
	e->confirmed = 0;
	e->proof = PROOF_NONE;
	e->first_rack = replicas->racks[0];
	e->asked = replicas->set;
}

void heal_write_await(struct heal_write *w, uint32_t stand_in, void (*fn)(struct fan *f))
{
	w->stand_in = w->replicas->racks[stand_in];
	w->on_silent_stand_in = fn;
	w->replicas->healer->stand_in_writes++;
}

void heal_write_miss(struct heal_write *w, uint32_t replica, enum heal_miss how)
{
	const uint32_t rack = rack_bit(w->replicas->racks[replica]);
	if (how == HEAL_REFUSED) w->refused |= rack;
	else w->failed |= rack;
	if (how == HEAL_IN_DOUBT) w->in_doubt |= rack;
}

/* --- the hints of a write -------------------------------------------------------------------- */

static enum resp_effect effect_on(const struct heal_write *w, const struct fan_keys *keys,
				  uint32_t i)
{
	const struct fan *f = w->fan;
	if (f->info->id != RESP_TRANSACTION)
		return resp_effect_of(f->info, f->head, i, w->blanks != 0);
	if (keys->count > TRANSACTION_KEYS_MAX) return EFFECT_CHANGES;
	struct parser p = { .learnt = f->core->parser.learnt };
	const enum resp_effect effect = resp_transaction_effect(
	    &p, &f->by->base.pool->limits, f->head, w->blanks, fan_keys_at(keys, i));
	parser_fini(&p);
	return effect;
}

typedef bool command_test_fn(const struct op_info *info, struct slice sent, uint32_t key_count);

/* True if the command, or any command of a transaction, passes the test. */
static bool has_command(const struct fan *f, command_test_fn *passes)
{
	if (f->info->id != RESP_TRANSACTION) return passes(f->info, f->head, f->key_count);
	struct parser p = { .learnt = f->core->parser.learnt };
	struct slice rest = f->head;
	struct command cmd;
	bool has = false;
	for (const char *at = rest.p;
	     !has && resp_next_command(&p, &f->by->base.pool->limits, &rest, &cmd); at = rest.p)
		has = passes(cmd.info, (struct slice){ at, (size_t)(rest.p - at) }, cmd.key_count);
	parser_fini(&p);
	return has;
}

/* True if the command must not take effect without its client getting the reply. A pop is an
 * example: the popped element would be lost. The result is also true for a read inside a
 * transaction, because the transaction may go on to delete the value that it has read. */
static bool needs_reply(const struct op_info *info, struct slice sent, uint32_t key_count)
{
	return key_count > 0 && (info->access == OP_READ || resp_needs_reply(info, sent));
}

static bool mixes_keys(const struct op_info *info, struct slice sent, uint32_t key_count)
{
	(void)sent;
	return key_count > 1 && info->route == OP_SAME;
}

static bool creates(const struct op_info *info, struct slice sent, uint32_t key_count)
{
	return key_count > 0 && resp_effect_of(info, sent, 0, false) == EFFECT_CREATES;
}

/* Find the keys that a transaction may have created with a command such as SET NX, and add them to
 * `created`. This is needed if the transaction has more than TRANSACTION_KEYS_MAX keys, because
 * effect_on() then does not detect created keys. */
static void list_created(const struct fan *f, struct key_table *created)
{
	struct parser p = { .learnt = f->core->parser.learnt };
	struct slice rest = f->head;
	struct command cmd;
	for (const char *at = rest.p; resp_next_command(&p, &f->by->base.pool->limits, &rest, &cmd);
	     at = rest.p) {
		if (!creates(cmd.info, (struct slice){ at, (size_t)(rest.p - at) }, cmd.key_count))
			continue;
		for (uint32_t i = 0; i < cmd.key_count; i++)
			key_table_add(created, key_table_digest(command_key(&cmd, i)), 1);
	}
	parser_fini(&p);
}

/* What the journal (heal_journal.h) records about an acknowledged transaction. An entry has only
 * one `proof` for all its keys. So if the transaction has created any key, such as a lock, all its
 * keys count as created. That is the cautious choice: after a crash, such keys are copied only to
 * racks that do not have them. */
static enum journal_proof proof_of_transaction(const struct heal_write *w)
{
	struct fan_keys keys;
	if (!has_command(w->fan, creates)) return PROOF_WRITTEN;
	fan_keys_init(&keys, w->fan);
	bool has_created = keys.count > TRANSACTION_KEYS_MAX;
	for (uint32_t i = 0; i < keys.count && !has_created; i++)
		has_created = effect_on(w, &keys, i) == EFFECT_CREATES;
	fan_keys_fini(&keys);
	return has_created ? PROOF_CREATED : PROOF_WRITTEN;
}

static enum journal_proof proof_of(const struct heal_write *w)
{
	const struct fan *f = w->fan;
	if (f->info->id == RESP_TRANSACTION) return proof_of_transaction(w);
	const enum resp_effect effect = resp_effect_of(f->info, f->head, 0, w->blanks != 0);
	if (effect == EFFECT_CREATES) return PROOF_CREATED;
	return effect == EFFECT_NONE && f->key_count == 1 ? PROOF_NONE : PROOF_WRITTEN;
}

void heal_write_acknowledge(struct heal_write *w, struct slice reply)
{
	const struct fan *f = w->fan;
	w->blanks = f->info->id == RESP_TRANSACTION ? resp_blank_results(f->head, reply)
						    : resp_reply_is_blank(reply);
	w->is_acknowledged = true;
	if (w->entry != NULL) w->entry->proof = (uint8_t)proof_of(w);
}

/* Add `hint` for each key that the write may have changed. `has_run` is true if the hint's holders
 * have certainly run the write. */
static void hint_keys(const struct heal_write *w, struct heal_hint hint, bool has_run)
{
	static const unsigned kinds_of[] = {
		[EFFECT_REPLACES] = HINT_REPLACED, [EFFECT_DELETES] = HINT_REPLACED | HINT_DELETED
	};
	const unsigned kinds = hint.kinds;
	struct fan_keys keys;
	struct key_table created = { 0 };
	if (hint.holders == 0 || hint.named == 0) return;
	hint.start_us = w->start_us;
	fan_keys_init(&keys, w->fan);
	if (w->fan->info->id == RESP_TRANSACTION && keys.count > TRANSACTION_KEYS_MAX)
		list_created(w->fan, &created);
	for (uint32_t i = 0; i < keys.count; i++) {
		const bool is_created =
		    created.count > 0 &&
		    key_table_get(&created, key_table_digest(fan_keys_at(&keys, i)));
		const enum resp_effect effect =
		    is_created ? EFFECT_CREATES : effect_on(w, &keys, i);
		hint.kinds = kinds | (has_run ? kinds_of[effect] : 0);
		if (has_run && effect == EFFECT_CREATES && kinds == HINT_MISSED)
			hint.kinds = HINT_CREATED;
		if (effect != EFFECT_NONE)
			hints_add(w->replicas->healer, fan_keys_at(&keys, i), hint);
	}
	key_table_fini(&created);
	fan_keys_fini(&keys);
}

/* Mark the write's keys as unverified in each of these racks. Each rack stores a hint about itself.
 * That hint stays until the key is found equal in all racks. */
static void mark_unverified(const struct heal_write *w, uint32_t racks)
{
	RACKS_FOREACH (rack, racks)
		hint_keys(w,
			  (struct heal_hint){ rack_bit(rack), rack_bit(rack), HINT_UNVERIFIED,
					      PLACE_HINT, 0 },
			  false);
}

/* The racks that have the write. A script may write keys before it fails. So if a script has failed
 * in all racks, the result is the racks that returned the script's error. */
static uint32_t racks_with_write(const struct heal_write *w)
{
	return w->good != 0 || !resp_runs_script(w->fan->info) ? w->good : w->refused;
}

void heal_write_hint(struct heal_write *w)
{
	const uint32_t holders = racks_with_write(w);
	if (!w->is_acknowledged || holders == 0) return;
	hint_keys(
	    w, (struct heal_hint){ w->holders, w->failed & ~w->missed, HINT_MISSED, PLACE_HINT, 0 },
	    true);
	hint_keys(
	    w, (struct heal_hint){ holders & ~w->holders, w->failed, HINT_MISSED, PLACE_HINT, 0 },
	    true);
	w->holders = holders;
	w->missed = w->failed;
}

/* Add hints for a write whose client got an error. The client cannot know whether the write has
 * run, so either outcome is correct. Normally healing copies the result to the racks that have
 * missed the write. But the result of a pop or a similar write must not be copied, because the
 * client never got the element, and the client's retry must still find that element. For such a
 * write, the racks that may have run it are only marked as unverified. */
static void hint_failed_write(const struct heal_write *w)
{
	const uint32_t holders = w->good != 0 ? w->good : w->in_doubt & -w->in_doubt;
	if (has_command(w->fan, needs_reply)) mark_unverified(w, w->good | w->in_doubt);
	else
		hint_keys(
		    w,
		    (struct heal_hint){ holders, w->failed & ~holders, HINT_FAILED, PLACE_HINT, 0 },
		    w->good != 0);
}

/* Add hints for a write whose result may depend on a stale value. There are two cases:
 * - Some replicas have run the command, and others have refused it, for example with WRONGTYPE.
 * - The command uses several keys, as RENAME does, and may have carried a stale value from one key
 *   to another. */
static void hint_misled(const struct heal_write *w)
{
	const uint32_t answered = w->good | w->refused;
	const bool disagrees = w->good != 0 && w->refused != 0;
	if (!disagrees && (w->good == 0 || !has_command(w->fan, mixes_keys))) return;
	const struct key_missed missed = missed_of_request(w->replicas->healer, w->fan);
	const uint32_t behind = (missed.lacking | missed.filling) & answered;
	const uint32_t whole = answered & ~behind;
	if (behind != 0)
		hint_keys(w, (struct heal_hint){ whole, behind, HINT_MISSED, PLACE_HINT, 0 },
			  false);
	mark_unverified(w, (missed.unverified & answered) | (whole == 0 ? behind : 0) |
			       (whole & w->good ? whole & w->refused : 0));
}

/* Add hints for a request that takes a lock, such as SET NX, when some replicas have granted the
 * lock and others have refused it. */
static void hint_divided_grant(const struct heal_write *w)
{
	struct healer *h = w->replicas->healer;
	const struct fan *f = w->fan;
	if (resp_effect_of(f->info, f->head, 0, false) != EFFECT_CREATES) return;
	const struct key_missed missed = missed_of_request(h, f);
	/* Count only the racks of our own site (data center). For another site, one proxy there
	 * sends a single reply for all its racks, so their individual answers are not known. */
	const uint32_t granters = w->good & ~w->idle & heal_site_of(h, w->replicas->racks[0]);
	const uint32_t emptied = granters & (missed.filling | missed.unknown);
	/* The racks in `emptied` have granted the lock, but may have lost their data, including
	 * another client's lock. So this client does not count as the winner if both of these hold:
	 * - All grants come from the racks in `emptied`.
	 * - At least one refusal (`idle`) comes from a rack that is not being filled. */
	const bool has_winner = emptied != granters || (w->idle & ~missed.filling) == 0;
	/* If this client did not get the lock, another client holds it. Any rack that granted the
	 * lock to this client has therefore missed the other client's write. Such a rack gets named
	 * in a hint, but only if the rack is being filled or is already known to have missed a
	 * write.
	 *
	 * If this client got the lock, filling must not overwrite the lock. So mark the key as
	 * unverified in the racks in `emptied`: filling leaves such a key alone (plan_fill() in
	 * heal_plan.c). */
	if (w->blanks != 0)
		hints_add(h, f->key,
			  (struct heal_hint){ w->idle & ~missed.filling,
					      granters & (missed.lacking | missed.filling),
					      HINT_MISSED, PLACE_HINT, w->start_us });
	else if (w->is_acknowledged && has_winner) mark_unverified(w, emptied);
}

/* If a replica has answered more than COPY_LATE_US (2 s) after the write began, mark that replica
 * as unverified. Before the write ran there, the key may have expired, or another worker may have
 * written it. So the replica may now have a different value than the others. */
static void hint_late_replicas(const struct heal_write *w)
{
	const uint32_t holders = w->on_time != 0 ? w->on_time : w->good & -w->good;
	hint_keys(
	    w, (struct heal_hint){ holders, w->good & ~holders, HINT_UNVERIFIED, PLACE_SPARE, 0 },
	    false);
}

/* Call it when all replicas have run the write in time. If the write has replaced or deleted a
 * whole key, it no longer matters that a replica missed an earlier write of that key. So add
 * HINT_OVERWRITTEN to the key's existing hints, which lets that replica answer for the key again.
 * This is important for keys that change so often that healing cannot repair them. */
static __attribute__((noinline)) void hint_overwritten(const struct heal_write *w)
{
	struct healer *h = w->replicas->healer;
	struct fan_keys keys;
	fan_keys_init(&keys, w->fan);
	for (uint32_t i = 0; i < keys.count; i++) {
		const enum resp_effect effect = effect_on(w, &keys, i);
		struct key_missed missed = { 0 };
		if (effect != EFFECT_REPLACES && effect != EFFECT_DELETES) continue;
		missed_of_key(h, fan_keys_at(&keys, i), &missed);
		hints_add(h, fan_keys_at(&keys, i),
			  (struct heal_hint){ w->good, missed.listed & w->good & ~w->idle,
					      HINT_OVERWRITTEN, PLACE_OLDER, w->start_us });
	}
	fan_keys_fini(&keys);
}

static __attribute__((noinline)) void hint_rest(struct heal_write *w)
{
	if (w->is_acknowledged) heal_write_hint(w);
	else if (w->failed != 0) hint_failed_write(w);
	hint_misled(w);
	hint_late_replicas(w);
}

void heal_write_end(struct heal_write *w)
{
	struct healer *h = w->replicas->healer;
	if (w->on_time != w->replicas->set || (w->fan->key_count > 1 && h->core->heal.is_wary))
		hint_rest(w);
	if (h->core->heal.is_wary) {
		if (w->idle != 0 && w->idle != w->good) hint_divided_grant(w);
		if (w->on_time == w->replicas->set) hint_overwritten(w);
	}
	if (w->on_silent_stand_in != NULL) h->stand_in_writes--;
	if (w->is_late) TAILQ_REMOVE(&h->late_writes, w, link);
	else TAILQ_REMOVE(&h->young_writes, w, link);
	if (w->entry != NULL) journal_remove(h->journal, w->entry);
}
