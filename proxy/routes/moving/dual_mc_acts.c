#include "proxy/routes/moving/dual_mc_acts.h"

#include <inttypes.h>

#include "common/base/mutation.h"
#include "common/proto/memcached/codec_mc_edit.h"

static struct mc_flow *mc_flow(struct flow *base)
{
	return (struct mc_flow *)base;
}

/* --- composing ----------------------------------------------------------------------------- */

/* "mg KEY", "mg KEY b": a line of ours, begun. */
static struct scratch *mc_line(struct mc_flow *f, struct slice verb)
{
	struct scratch *out = &f->base.core->text;
	scratch_clear(out);
	scratch_puts(out, verb);
	scratch_puts(out, SLICE(" "));
	scratch_puts(out, f->ask.key);
	return out;
}

static void mc_line_key(struct mc_flow *f, struct scratch *out)
{
	if (f->ask.base64) scratch_puts(out, SLICE(" b"));
}

static void mc_line_u64(struct scratch *out, const char *flag, uint64_t v)
{
	scratch_puts(out, slice_of(flag));
	scratch_put_u64(out, v);
}

/* A server's own token, which no other process takes: 20 digits where it is exchanged. */
static void mc_line_cas(struct scratch *out, uint64_t cas)
{
	if (cas >> 48) scratch_printf(out, " C%020" PRIu64, cas);
	else mc_line_u64(out, " C", cas);
}

static void mc_line_token(struct scratch *out, const char *flag, struct slice token)
{
	scratch_puts(out, slice_of(flag));
	scratch_puts(out, token);
}

/* Send the line in core->text, and perhaps a body behind it. */
static void mc_send(struct mc_flow *f, struct dest *d, enum mc_op op, struct slice body,
		    struct buf *in, flow_answer_fn fn)
{
	struct scratch *line = &f->base.core->text;
	scratch_puts(line, SLICE("\r\n"));
	const struct op_info *info = &mc_ops[op];
	if (f->base.pool->spec->cas_tags && mc_tagged_ops[op].name) info = &mc_tagged_ops[op];
	flow_call(&f->base, d, info, scratch_slice(line), body, in, fn);
}

static const struct slice no_body = { "", 0 };

/* Flags that a read of ours asks for: what its reply to the client or a promotion needs. Besides,
 * all that a client's own mg wants to know. */
static void mc_line_wanted(struct mc_flow *f, struct scratch *out, bool value)
{
	const struct mc_flags *flags = &f->ask.flags;
	scratch_puts(out, value ? SLICE(" s v f t c") : SLICE(" s f t c"));
	if (mc_flags_has(flags, 'h')) scratch_puts(out, SLICE(" h"));
	if (mc_flags_has(flags, 'l')) scratch_puts(out, SLICE(" l"));
	/* A bump in the LRU holds the item for a moment. An `ma` then makes a new item, and
	 * memcached loses the lifetime of its `T`. */
	if (f->ask.op == MC_MA || f->ask.delta.n) scratch_puts(out, SLICE(" u"));
	mc_line_key(f, out);
}

/* --- answers of servers -------------------------------------------------------------------- */

/* No answer, or one that says that something is wrong with the server: the client is told, and the
 * flow ends. A mutation is never acknowledged then. */
static bool mc_failed(struct mc_flow *f, const struct answer *a)
{
	if (!a->err && a->kind != REPLY_ERROR) return false;
	if (a->err) flow_fail(&f->base, a->err, a->server);
	else flow_answer(&f->base, a);
	return true;
}

/* What an answer says; its cas with the mark of the process that gave it. */
static void mc_answer_item(const struct answer *a, struct slice bytes, struct mc_item *item)
{
	mc_item_parse(bytes, item);
	item->cas ^= (uint64_t)a->tag << 48;
}

/* False: it failed. */
static bool mc_said(struct mc_flow *f, const struct answer *a, struct mc_item *item)
{
	if (mc_failed(f, a)) return false;
	mc_answer_item(a, a->bytes, item);
	return true;
}

/* --- the client's own command -------------------------------------------------------------- */

static bool mc_deleted_at_source(const struct mc_flow *f)
{
	return f->ask.kind == MC_KIND_DELETE && f->source_had_it && !f->owner_decides;
}

static void mc_on_own(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	if (f->failed) {
		flow_fail(base, f->failed, NULL);
	} else if (a->err || f->sequence->act[f->at] == MC_ACT_END) {
		bool missed = !a->err && a->kind == REPLY_MISS;
		if (missed && mc_deleted_at_source(f)) mc_say_deleted(f);
		else flow_answer(base, a);
	} else {
		f->own_buf = buf_hold(&base->core->bufs, a->buf, a->bytes, &f->own);
		f->own_kind = a->kind;
		mc_flow_next(f);
	}
}

static void mc_own(struct mc_flow *f, struct dest *d)
{
	struct flow *base = &f->base;
	if (!f->deletes_outright) {
		flow_call(base, d, base->parent->info, base->head, base->body, base->in, mc_on_own);
		return;
	}
	struct scratch *line = mc_line(f, SLICE("md"));
	for (uint32_t i = 0; i < f->ask.flags.n; i++)
		if (f->ask.flags.v[i].p[0] != 'I') mc_line_token(line, " ", f->ask.flags.v[i]);
	mc_send(f, d, MC_MD, no_body, NULL, mc_on_own);
}

/* Whatever the sequence says, the owner's answer to it is the client's. */
static void mc_leave_to_a(struct mc_flow *f)
{
	struct flow *base = &f->base;
	flow_call(base, base->owner, base->parent->info, base->head, base->body, base->in,
		  flow_answer);
}

static void mc_own_a(struct mc_flow *f)
{
	mc_own(f, f->base.owner);
}

static void mc_own_b(struct mc_flow *f)
{
	mc_own(f, f->base.source);
}

static void mc_end(struct mc_flow *f)
{
	flow_say(&f->base, f->own_kind, f->own);
}

/* --- deleting ------------------------------------------------------------------------------ */

/* The classic command where it can name the key: servers without meta commands know it too. */
static void mc_delete(struct mc_flow *f, struct dest *d, flow_answer_fn fn)
{
	struct scratch *line = mc_line(f, f->ask.base64 ? SLICE("md") : SLICE("delete"));
	mc_line_key(f, line);
	mc_send(f, d, f->ask.base64 ? MC_MD : MC_DELETE, no_body, NULL, fn);
}

static void mc_on_deleted(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	if (mc_failed(f, a)) return;
	f->source_had_it |= a->kind == REPLY_HIT;
	mc_flow_next(f);
}

static void mc_on_tried_delete(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	if (a->err) f->failed = a->err;
	else if (a->kind == REPLY_ERROR) f->failed = ERR_MOVING;
	else f->source_had_it |= a->kind == REPLY_HIT;
	mc_flow_next(f);
}

static void mc_delete_a(struct mc_flow *f)
{
	mc_delete(f, f->base.owner, mc_on_deleted);
}

static void mc_delete_b(struct mc_flow *f)
{
	if (f->source_is_empty) {
		mc_flow_next(f);
		return;
	}
	f->source_is_empty = true; /* or the flow ends */
	mc_delete(f, f->base.source, mc_on_deleted);
}

static void mc_try_delete_a(struct mc_flow *f)
{
	mc_delete(f, f->base.owner, mc_on_tried_delete);
}

static void mc_try_delete_b(struct mc_flow *f)
{
	mc_delete(f, f->base.source, mc_on_tried_delete);
}

/* --- reading ------------------------------------------------------------------------------- */

static void mc_on_read(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	const enum mc_act next = f->sequence->act[f->at];
	struct mc_item item;
	if (!mc_said(f, a, &item)) return;
	if (mc_item_is_hit(&item) || (mc_item_is_placeholder(&item) && f->ask.vivify.p))
		mc_say_item(f, &item, a->buf);
	else if (next == MC_ACT_PARK || next == MC_ACT_GET_A) mc_flow_next(f);
	else mc_say_miss(f);
}

static void mc_read(struct mc_flow *f, struct dest *d, bool vivify)
{
	struct slice token;
	struct scratch *line = mc_line(f, SLICE("mg"));
	/* `t` tells a placeholder's lifetime only behind `N`. */
	if (vivify && f->ask.vivify.p) mc_line_token(line, " N", f->ask.vivify);
	mc_line_wanted(f, line, f->ask.wants_value);
	if (vivify && mc_flags_find(&f->ask.flags, 'R', &token)) mc_line_token(line, " R", token);
	mc_send(f, d, MC_MG, no_body, NULL, mc_on_read);
}

static void mc_get_a(struct mc_flow *f)
{
	mc_read(f, f->base.owner, true);
}

static void mc_get_b(struct mc_flow *f)
{
	mc_read(f, f->base.source, false);
}

/* While another request copies the value to the new server, such a command must not go to the old
 * one: the copy was read before, and would undo it. */
static bool mc_changes(const struct mc_flow *f)
{
	return f->ask.kind == MC_KIND_CHANGE || f->ask.kind == MC_KIND_TOUCH;
}

/* Such a command does not need the old value. It goes on if the copy fails. */
static bool mc_overwrites(const struct mc_flow *f)
{
	return f->ask.kind == MC_KIND_SET || f->ask.kind == MC_KIND_DELETE;
}

/* Only its lifetime tells a proxy's lease from a placeholder that a client has asked for. */
static bool mc_is_lease(const struct mc_item *item)
{
	return mc_item_is_placeholder(item) && item->ttl >= 0 && item->ttl <= MC_LEASE_S;
}

static void mc_on_unleased(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	if (f->ask.kind == MC_KIND_DELETE) mc_flow_next(f);
	else if (a->err) flow_fail(base, a->err, a->server);
	else if (!slice_begins(a->bytes, SLICE("EX"))) mc_say_miss(f);
	/* Another request has stored the value under the same lease, and deleted it at the source.
	 */
	else if (mc_changes(f)) mc_flow_retry(f);
	else mc_get_a(f);
}

/* memcached 1.6.10 to 1.6.12 answer EX to every `md` with a cas. A value that has expired already,
 * stored under the same cas, has the same effect on all versions. */
static void mc_on_lease_deleted(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	if (a->err || !slice_begins(a->bytes, SLICE("EX"))) {
		f->release.then(base, a);
		return;
	}
	struct scratch *line = mc_line(f, SLICE("ms"));
	scratch_puts(line, SLICE(" 0 T-1"));
	mc_line_key(f, line);
	mc_line_cas(line, f->release.cas);
	mc_send(f, f->release.server, MC_MS, SLICE("\r\n"), NULL, f->release.then);
}

/* Delete the placeholder with this cas, then call `fn`. */
static void mc_unlease(struct mc_flow *f, struct dest *d, uint64_t cas, flow_answer_fn fn)
{
	f->release = (struct mc_release){ d, cas, fn };
	struct scratch *line = mc_line(f, SLICE("md"));
	mc_line_key(f, line);
	mc_line_cas(line, cas);
	mc_send(f, d, MC_MD, no_body, NULL, mc_on_lease_deleted);
}

static void mc_on_touched(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	struct mc_item item;
	if (!mc_said(f, a, &item)) return;
	if (mc_item_is_hit(&item) || (mc_item_is_placeholder(&item) && f->ask.vivify.p))
		mc_say_item(f, &item, a->buf);
	/* It may have been made to last for ever: whoever asks without meta commands would get an
	 * empty value. */
	else if (mc_item_is_placeholder(&item))
		mc_unlease(f, base->owner, item.cas, mc_on_unleased);
	else mc_say_miss(f);
}

/* The client's flags from..to that set a lifetime or look at it. */
static void mc_line_lifetimes(const struct mc_flow *f, struct scratch *line, uint32_t from,
			      uint32_t to)
{
	for (uint32_t i = from; i < to; i++)
		if (strchr("NRT", f->ask.flags.v[i].p[0]))
			mc_line_token(line, " ", f->ask.flags.v[i]);
}

/* memcached takes flags in their order: `t` tells the new lifetime only behind `T`. */
static void mc_touch_a(struct mc_flow *f)
{
	struct scratch *line = mc_line(f, SLICE("mg"));
	const struct mc_flags *flags = &f->ask.flags;
	uint32_t t = 0;
	while (t < flags->n && flags->v[t].p[0] != 't') t++;
	mc_line_lifetimes(f, line, 0, t);
	mc_line_wanted(f, line, f->ask.wants_value);
	mc_line_lifetimes(f, line, t, flags->n);
	if (!f->ask.meta) mc_line_token(line, " T", f->ask.exptime);
	mc_send(f, f->base.owner, MC_MG, no_body, NULL, mc_on_touched);
}

/* --- promoting ----------------------------------------------------------------------------- */

/* Seconds left, so that the copy ends with the original. */
static void mc_line_ttl(struct scratch *line, int64_t left_s)
{
	if (left_s <= 0) return;
	mc_line_u64(line, " T",
		    (uint64_t)mc_exptime_of((uint64_t)left_s, clock_wall_us() / 1000000));
}

static void mc_on_free(struct flow *base, const struct answer *a)
{
	if (a->err) flow_fail(base, a->err, a->server);
	else mc_leave_to_a(mc_flow(base));
}

static void mc_count(const struct mc_flow *f, enum pool_metric m)
{
	dual_count(f->base.pool, f->base.core, m);
}

/* Who answers reads, the new owner or the old one, says how warm the new one is. A touch reads too:
 * it tells the client whether the key is there. */
static void mc_count_read(const struct mc_flow *f, enum pool_metric m)
{
	const bool reads = f->ask.kind == MC_KIND_GET || f->ask.kind == MC_KIND_TOUCH;
	if (reads && f->tries == 0) mc_count(f, m);
}

/* Nobody has it. Who is to keep the lease answers; the others give it back first. */
static void mc_absent(struct mc_flow *f)
{
	bool keeps = f->ask.kind == MC_KIND_ADD || f->ask.vivify.p;
	if (f->ask.kind == MC_KIND_SET || (f->ask.kind == MC_KIND_DELETE && !f->leased))
		mc_flow_next(f);
	else if (f->foreign && f->ask.kind == MC_KIND_CHANGE) mc_flow_retry(f);
	/* Who holds the lease may have stored the value since, and deleted it at the source. */
	else if (f->foreign && f->ask.kind == MC_KIND_GET) mc_act(f, MC_ACT_GET_A);
	else if (f->foreign && f->ask.kind == MC_KIND_TOUCH)
		mc_act(f, keeps ? MC_ACT_TOUCH_A : MC_ACT_LOOK_A);
	else if (f->leased && !keeps) mc_unlease(f, f->base.owner, f->lease, mc_on_unleased);
	else if (!f->leased && !f->ask.vivify.p) mc_say_miss(f);
	else if (f->ask.kind == MC_KIND_GET || f->ask.kind == MC_KIND_TOUCH)
		mc_say_item(f, &f->item, f->held); /* the placeholder: the client may fill it */
	else if (f->ask.op == MC_MS && f->ask.kind == MC_KIND_CHANGE)
		mc_unlease(f, f->base.owner, f->lease,
			   mc_on_free); /* servers differ in what N means */
	else if (f->ask.kind == MC_KIND_CHANGE) mc_act(f, MC_ACT_STORE_LEASED);
	else mc_flow_next(f);
}

static void mc_on_filled(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	struct mc_item item;
	bool reads = f->ask.kind == MC_KIND_GET;
	/* What was read at the source is true, whatever became of the copy. */
	if (!reads && !mc_overwrites(f) && mc_failed(f, a)) return;
	mc_answer_item(a, a->bytes, &item);
	bool filled = mc_item_is(&item, "HD");
	mc_count(f, filled ? POOL_promoted : POOL_promote_races);
	if (filled) f->item.cas = f->cas = item.cas;
	f->owner_decides = filled || mc_item_is(&item, "EX") || mc_item_is(&item, "NF");
	if (f->ask.kind == MC_KIND_ADD) mc_say_not_stored(f);
	else if (filled || reads || mc_overwrites(f)) mc_flow_next(f);
	else mc_flow_retry(f);
}

static void mc_fill(struct mc_flow *f)
{
	struct scratch *line = mc_line(f, SLICE("ms"));
	mc_line_u64(line, " ", f->item.size);
	mc_line_key(f, line);
	mc_line_u64(line, " F", f->item.client);
	mc_line_ttl(line, f->item.ttl);
	if (MUTATED(NOLEASE)) scratch_puts(line, SLICE(" ME"));
	else mc_line_cas(line, f->lease);
	scratch_puts(line, SLICE(" c"));
	mc_send(f, f->base.owner, MC_MS, f->item.value, f->held, mc_on_filled);
}

/* The source could not be asked: whether there is a value cannot be said. */
static void mc_on_given_up(struct flow *base, const struct answer *a)
{
	(void)a;
	flow_fail(base, mc_flow(base)->failed, base->source->server->spec->ring_name);
}

static void mc_hold_item(struct mc_flow *f, const struct answer *a)
{
	struct slice bytes;
	if (f->held) buf_unref(f->held);
	f->held = buf_hold(&f->base.core->bufs, a->buf, a->bytes, &bytes);
	mc_answer_item(a, bytes, &f->item);
}

/* True: the flow gives its lease back, and ends with an error. */
static bool mc_source_failed(struct mc_flow *f, const struct answer *a)
{
	if (!a->err && a->kind != REPLY_ERROR) return false;
	f->failed = a->err ? a->err : ERR_MOVING;
	if (f->leased) mc_unlease(f, f->base.owner, f->lease, mc_on_given_up);
	else mc_on_given_up(&f->base, a);
	return true;
}

/* A stale value or a client's placeholder does not move. It must leave the source before the key
 * counts as absent: after an abort it would hide what the owner has stored. A lease ends in time.
 */
static bool mc_would_outlast_abort(const struct mc_item *item)
{
	return item->stale || (mc_item_is_placeholder(item) && !mc_is_lease(item));
}

static void mc_on_source_emptied(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	if (mc_source_failed(f, a)) return;
	f->source_is_empty = true;
	mc_absent(f);
}

static void mc_on_source(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	struct mc_item item;
	if (mc_source_failed(f, a)) return;
	mc_answer_item(a, a->bytes, &item);
	/* A set or a delete comes to DELETE_B anyway. */
	if (mc_would_outlast_abort(&item) && !mc_overwrites(f)) {
		mc_delete(f, base->source, mc_on_source_emptied);
		return;
	}
	if (!mc_item_is_hit(&item) || item.stale || item.ttl == 0) {
		mc_absent(f);
		return;
	}
	mc_count_read(f, POOL_moving_misses);
	mc_hold_item(f, a);
	if (f->leased) mc_fill(f);
	else if (mc_changes(f)) mc_flow_retry(f);
	else mc_flow_next(f);
}

/* The cas of another's lease is as good for us: only one of us can replace the placeholder that
 * both saw before they asked the source. */
static bool mc_shares_lease(const struct mc_flow *f, const struct mc_item *item)
{
	if (!item->leased) return false;
	if (f->ask.kind == MC_KIND_ADD) return mc_is_lease(item);
	/* Whose owner has had the time of two turns to fill it is dead or slow. */
	if (mc_changes(f)) return f->tries > 0;
	return mc_overwrites(f);
}

static void mc_on_target(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	struct mc_item item;
	if (mc_overwrites(f) && (a->err || a->kind == REPLY_ERROR)) {
		mc_flow_next(f);
		return;
	}
	if (!mc_said(f, a, &item)) return;
	if (mc_item_is_hit(&item)) {
		mc_count_read(f, POOL_moving_hits);
		f->owner_decides = true;
		f->cas = item.cas;
		if (f->ask.kind == MC_KIND_GET) mc_say_item(f, &item, a->buf);
		else if (f->ask.kind == MC_KIND_ADD) mc_say_not_stored(f);
		else mc_flow_next(f);
		return;
	}
	f->leased = item.won || mc_shares_lease(f, &item) || MUTATED(NOLEASE);
	f->foreign = !f->leased;
	if (f->foreign && f->ask.kind == MC_KIND_ADD) {
		mc_say_not_stored(f);
		return;
	}
	f->lease = item.cas;
	f->item = item;
	f->item.value = f->item.flags = (struct slice){ 0 };
	/* If the source lacks the key, this placeholder is the client's answer. */
	if (f->ask.op == MC_MG && f->ask.vivify.p) mc_hold_item(f, a);
	struct scratch *line = mc_line(f, SLICE("mg"));
	mc_line_wanted(f, line, true);
	mc_send(f, base->source, MC_MG, no_body, NULL, mc_on_source);
}

/* Of the placeholder or counter that `N` makes: memcached takes the last of `N` and `T`. */
static struct slice mc_placeholder_lifetime(const struct mc_flow *f)
{
	const bool t_is_last =
	    mc_flags_has(&f->ask.flags, 'T') && f->ask.exptime.p > f->ask.vivify.p;
	return t_is_last ? f->ask.exptime : f->ask.vivify;
}

/* Other hosts may have given the source up, and delete nothing there any more. A copy would then
 * bring an old value to all of them. Without a lease, the read goes on as if another held it. A
 * read that wants a cas needs the copy, as only the owner's cas is good. */
static bool mc_reads_without_copy(const struct mc_flow *f)
{
	return f->ask.kind == MC_KIND_GET && !f->ask.wants_cas && core_is_unattended(f->base.core);
}

static void mc_promote(struct mc_flow *f)
{
	struct slice token;
	struct scratch *line = mc_line(f, SLICE("mg"));
	const bool own = f->ask.vivify.p && f->ask.kind != MC_KIND_CHANGE && !mc_overwrites(f);
	if (own && !MUTATED(NOLEASE)) mc_line_token(line, " N", mc_placeholder_lifetime(f));
	mc_line_wanted(f, line, f->ask.kind == MC_KIND_GET && f->ask.wants_value);
	if (!own && !MUTATED(NOLEASE) && !mc_reads_without_copy(f))
		mc_line_u64(line, " N", MC_LEASE_S);
	if (f->ask.kind == MC_KIND_GET && mc_flags_find(&f->ask.flags, 'R', &token))
		mc_line_token(line, " R", token);
	mc_send(f, f->base.owner, MC_MG, no_body, NULL, mc_on_target);
}

static void mc_on_source_seen(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	struct mc_item item;
	if (!mc_said(f, a, &item)) return;
	/* Without the key, the source has nothing to promote and nothing to delete. */
	while (mc_item_is(&item, "EN") && f->sequence->act[f->at + 1] != MC_ACT_END) f->at++;
	mc_flow_next(f);
}

static void mc_look_b(struct mc_flow *f)
{
	struct scratch *line = mc_line(f, SLICE("mg"));
	scratch_puts(line, SLICE(" s"));
	mc_line_key(f, line);
	mc_send(f, f->base.source, MC_MG, no_body, NULL, mc_on_source_seen);
}

static void mc_say_found(struct mc_flow *f)
{
	mc_say_item(f, &f->item, f->held);
}

/* --- deleting beside leases ---------------------------------------------------------------- */

static void mc_say_owner_had_nothing(struct mc_flow *f)
{
	if (mc_deleted_at_source(f)) mc_say_deleted(f);
	else mc_say_miss(f);
}

static void mc_on_lease_removed(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	if (mc_failed(f, a)) return;
	f->lease_was_replaced = slice_begins(a->bytes, SLICE("EX"));
	if (f->lease_was_replaced) mc_act(f, MC_ACT_REMOVE_A);
	else mc_say_owner_had_nothing(f);
}

/* The first lease that we see must go: its holder may have read the source before that was empty.
 * The holder of a later one finds nothing there. */
static void mc_on_remove_seen(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	struct mc_item item;
	if (!mc_said(f, a, &item)) return;
	if (mc_is_lease(&item) && !f->lease_was_replaced)
		mc_unlease(f, base->owner, item.cas, mc_on_lease_removed);
	else if (mc_is_lease(&item) || mc_item_is(&item, "EN")) mc_say_owner_had_nothing(f);
	else mc_own_a(f);
}

static void mc_remove_a(struct mc_flow *f)
{
	mc_line_wanted(f, mc_line(f, SLICE("mg")), false);
	mc_send(f, f->base.owner, MC_MG, no_body, NULL, mc_on_remove_seen);
}

/* --- storing under a cas ------------------------------------------------------------------- */

static void mc_on_stored(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	struct mc_item item;
	if (!mc_said(f, a, &item)) return;
	if (mc_item_is(&item, "HD")) mc_say_done(f, &item);
	else if (mc_item_is(&item, "NS")) mc_say_not_stored(f);
	else mc_flow_retry(f); /* the lease is gone, perhaps only given back */
}

/* Flags of the client that memcached 1.6.18 does not have: a newer server may. Only a few, as an
 * `ms` must not have more than 16. */
static void mc_line_newer_flags(const struct mc_flow *f, struct scratch *line)
{
	for (uint32_t i = 0, left = 8; i < f->ask.flags.n && left > 0; i++) {
		if (strchr("bcfhklqstuvCDFIJLMNOPRT", f->ask.flags.v[i].p[0])) continue;
		mc_line_token(line, " ", f->ask.flags.v[i]);
		left--;
	}
}

/* add; and what ma and ms make of a key that is not there, when they are told to. */
static void mc_store_leased(struct mc_flow *f)
{
	struct slice value = f->ask.value;
	struct scratch *line = mc_line(f, SLICE("ms"));
	bool change = f->ask.kind == MC_KIND_CHANGE;
	bool counts = f->ask.op == MC_MA;
	mc_line_u64(line, " ", counts ? f->ask.initial.n : value.n - 2);
	mc_line_key(f, line);
	mc_line_token(line, " F", f->ask.client);
	mc_line_token(line, " T", change ? mc_placeholder_lifetime(f) : f->ask.exptime);
	mc_line_cas(line, f->lease);
	scratch_puts(line, SLICE(" c"));
	mc_line_newer_flags(f, line);
	if (counts) mc_line_token(line, "\r\n", f->ask.initial);
	mc_send(f, f->base.owner, MC_MS, value, f->base.in, mc_on_stored);
}

static void mc_on_obstacle_seen(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	struct mc_item item;
	if (!mc_said(f, a, &item)) return;
	f->lease = item.cas;
	if (mc_is_lease(&item)) mc_store_leased(f);
	else if (mc_item_is(&item, "EN")) mc_flow_retry(f);
	else mc_say_not_stored(f);
}

static void mc_on_added(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	if (a->err || a->kind != REPLY_MISS) {
		flow_answer(base, a);
		return;
	}
	mc_line_wanted(f, mc_line(f, SLICE("mg")), false);
	mc_send(f, base->owner, MC_MG, no_body, NULL, mc_on_obstacle_seen);
}

/* A proxy that is still in DUAL may hold a lease on the key. We must not make one: a proxy in the
 * next phase would take it for a value. */
static void mc_add_a(struct mc_flow *f)
{
	struct flow *base = &f->base;
	flow_call(base, base->owner, base->parent->info, base->head, base->body, base->in,
		  mc_on_added);
}

static void mc_on_looked(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	struct mc_item item;
	if (!mc_said(f, a, &item)) return;
	f->cas = item.cas;
	if (mc_item_is_hit(&item)) mc_flow_next(f);
	else if (!f->ask.vivify.p) mc_say_miss(f);
	else if (mc_item_is_placeholder(&item)) mc_flow_retry(f);
	else mc_leave_to_a(f);
}

static void mc_look_a(struct mc_flow *f)
{
	mc_line_wanted(f, mc_line(f, SLICE("mg")), false);
	mc_send(f, f->base.owner, MC_MG, no_body, NULL, mc_on_looked);
}

static void mc_on_changed(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	struct mc_item item;
	if (!mc_said(f, a, &item)) return;
	if (mc_item_is(&item, "EX") || mc_item_is(&item, "NF")) mc_flow_retry(f);
	else if (f->ask.meta) flow_answer(base, a);
	else if (mc_item_is(&item, "NS")) mc_say_not_stored(f); /* gone, or too large now */
	else mc_say_done(f, &item);
}

static void mc_on_no_number(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	struct mc_item item;
	if (!mc_said(f, a, &item)) return;
	if (mc_item_is_hit(&item) && item.cas == f->cas) mc_end(f);
	else mc_flow_retry(f);
}

/* Arithmetic needs no cas, because memcached refuses it on a placeholder, which is empty. That
 * refusal is the client's answer only if the value that we saw before is still there. */
static void mc_on_counted(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	if (a->err || !slice_begins(a->bytes, SLICE("CLIENT_ERROR cannot increment"))) {
		mc_on_changed(base, a);
		return;
	}
	if (f->own_buf) buf_unref(f->own_buf);
	f->own_buf = buf_hold(&base->core->bufs, a->buf, a->bytes, &f->own);
	f->own_kind = a->kind;
	mc_line_wanted(f, mc_line(f, SLICE("mg")), false);
	mc_send(f, base->owner, MC_MG, no_body, NULL, mc_on_no_number);
}

static void mc_change_count(struct mc_flow *f)
{
	struct scratch *line = mc_line(f, SLICE("ma"));
	if (f->ask.mode == 'D') scratch_puts(line, SLICE(" MD"));
	mc_line_token(line, " D", f->ask.delta);
	scratch_puts(line, SLICE(" v"));
	mc_send(f, f->base.owner, MC_MA, no_body, NULL, mc_on_counted);
}

static void mc_change_value(struct mc_flow *f)
{
	struct scratch *line = mc_line(f, SLICE("ms"));
	mc_line_u64(line, " ", f->ask.value.n - 2);
	mc_line_key(f, line);
	if (f->ask.mode == 'R') {
		mc_line_token(line, " F", f->ask.client);
		mc_line_token(line, " T", f->ask.exptime);
	} else {
		scratch_puts(line, f->ask.mode == 'A' ? SLICE(" MA") : SLICE(" MP"));
	}
	mc_line_cas(line, f->cas);
	mc_send(f, f->base.owner, MC_MS, f->ask.value, f->base.in, mc_on_changed);
}

/* A meta command says itself what it wants to know; only the cas is ours. */
static void mc_change_meta(struct mc_flow *f)
{
	struct scratch *line = &f->base.core->text;
	scratch_clear(line);
	scratch_puts(line, f->ask.line);
	const bool counts = f->ask.op == MC_MA;
	if (!counts) mc_line_cas(line, f->cas);
	scratch_puts(line, SLICE("\r\n"));
	flow_call(&f->base, f->base.owner, f->base.parent->info, scratch_slice(line), f->ask.value,
		  f->base.in, counts ? mc_on_counted : mc_on_changed);
}

static void mc_on_size_tried(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	if (mc_failed(f, a)) return;
	f->value_fits = true;
	mc_change_value(f);
}

/* memcached deletes the key when it refuses an `ms` as too large; `replace`, `append` and `prepend`
 * leave it. So a large value first goes with an `add` that has expired, which changes nothing. */
static void mc_try_size(struct mc_flow *f)
{
	struct scratch *line = mc_line(f, SLICE("add"));
	mc_line_token(line, " ", f->ask.client);
	mc_line_u64(line, " -1 ", f->ask.value.n - 2);
	mc_send(f, f->base.owner, MC_ADD, f->ask.value, f->base.in, mc_on_size_tried);
}

static void mc_change_a(struct mc_flow *f)
{
	if (f->ask.meta) mc_change_meta(f);
	else if (f->ask.delta.n) mc_change_count(f);
	else if (f->ask.value.n > MC_FITS_BYTES && !f->value_fits) mc_try_size(f);
	else mc_change_value(f);
}

/* The client's token was given by the process behind the owner: the owner's own judgement is to be
 * had. */
static void mc_check(struct mc_flow *f, uint16_t tag)
{
	if (tag && f->ask.token >> 48 != tag) mc_say_exists(f);
	else mc_flow_next(f);
}

static void mc_on_checked(struct flow *base, const struct answer *a)
{
	struct mc_flow *f = mc_flow(base);
	if (!mc_failed(f, a)) mc_check(f, a->tag);
}

static void mc_check_a(struct mc_flow *f)
{
	uint16_t tag = dest_tag(f->base.owner, f->base.parent);
	if (tag || !f->base.pool->spec->cas_tags) {
		mc_check(f, tag);
		return;
	}
	/* Not connected yet: any answer will tell. */
	mc_line_wanted(f, mc_line(f, SLICE("mg")), false);
	mc_send(f, f->base.owner, MC_MG, no_body, NULL, mc_on_checked);
}

static void mc_park(struct mc_flow *f)
{
	flow_park(&f->base, f->park_ms);
}

/* --- all of them --------------------------------------------------------------------------- */

static void (*const acts[MC_ACT_MAX])(struct mc_flow *f) = {
	[MC_ACT_END] = mc_end,
	[MC_ACT_OWN_A] = mc_own_a,
	[MC_ACT_OWN_B] = mc_own_b,
	[MC_ACT_GET_A] = mc_get_a,
	[MC_ACT_GET_B] = mc_get_b,
	[MC_ACT_TOUCH_A] = mc_touch_a,
	[MC_ACT_PROMOTE] = mc_promote,
	[MC_ACT_SAY_ITEM] = mc_say_found,
	[MC_ACT_STORE_LEASED] = mc_store_leased,
	[MC_ACT_LOOK_A] = mc_look_a,
	[MC_ACT_LOOK_B] = mc_look_b,
	[MC_ACT_REMOVE_A] = mc_remove_a,
	[MC_ACT_ADD_A] = mc_add_a,
	[MC_ACT_CHANGE_A] = mc_change_a,
	[MC_ACT_CHECK_A] = mc_check_a,
	[MC_ACT_DELETE_B] = mc_delete_b,
	[MC_ACT_DELETE_A] = mc_delete_a,
	[MC_ACT_TRY_DELETE_B] = mc_try_delete_b,
	[MC_ACT_TRY_DELETE_A] = mc_try_delete_a,
	[MC_ACT_PARK] = mc_park,
	[MC_ACT_SAY_MISS] = mc_say_miss,
	[MC_ACT_SAY_ERROR] = mc_say_error,
};

void mc_act(struct mc_flow *f, enum mc_act act)
{
	acts[act](f);
}
