#include "proxy/routes/moving/dual_mc.h"

#include <assert.h>
#include <inttypes.h>

#include "common/base/mutation.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/codec_mc_edit.h"
#include "proxy/routes/moving/dual_mc_acts.h"
#include "proxy/server/base/gutter_hooks.h"

/* --- the rules ----------------------------------------------------------------------------- */

/* Finish at the source, then at the owner, and acknowledge after both. The owner has authority; the
 * source is what may be promoted from. tests/model/ has the proof, and what breaks when a rule is
 * left out. */
/* clang-format off */
#define OWN_A           MC_ACT_OWN_A
#define OWN_B           MC_ACT_OWN_B
#define GET_A           MC_ACT_GET_A
#define GET_B           MC_ACT_GET_B
#define TOUCH_A         MC_ACT_TOUCH_A
#define PROMOTE         MC_ACT_PROMOTE
#define SAY_ITEM        MC_ACT_SAY_ITEM
#define STORE_LEASED    MC_ACT_STORE_LEASED
#define LOOK_A          MC_ACT_LOOK_A
#define LOOK_B          MC_ACT_LOOK_B
#define REMOVE_A        MC_ACT_REMOVE_A
#define ADD_A           MC_ACT_ADD_A
#define CHANGE_A        MC_ACT_CHANGE_A
#define CHECK_A         MC_ACT_CHECK_A
#define DELETE_A        MC_ACT_DELETE_A
#define DELETE_B        MC_ACT_DELETE_B
#define TRY_DELETE_A    MC_ACT_TRY_DELETE_A
#define TRY_DELETE_B    MC_ACT_TRY_DELETE_B
#define PARK            MC_ACT_PARK
#define MISS            MC_ACT_SAY_MISS
#define ERROR           MC_ACT_SAY_ERROR
#define ROW(...)        { { __VA_ARGS__ } }

static const struct mc_sequence sequences[MC_KIND_MAX][MC_COL_MAX] = {
	/* GET_A in HOLD: proxies that are a step ahead may have moved the key. */
	[MC_KIND_GET] = {
		[MC_COL_PREPARE]   = ROW(OWN_A),
		[MC_COL_HOLD]      = ROW(GET_B, GET_A),
		[MC_COL_DUAL]      = ROW(PROMOTE, SAY_ITEM),
		[MC_COL_DRAIN]     = ROW(GET_A),
		[MC_COL_HOLD_COLD] = ROW(OWN_B),
		[MC_COL_COLD]      = ROW(OWN_A),
		[MC_COL_HOLD_LOST] = ROW(MISS),
		[MC_COL_LOST]      = ROW(GET_A),
		[MC_COL_COLD_LOST] = ROW(OWN_A),
		[MC_COL_FENCED]    = ROW(MISS),
	},
	/* A write: a copy at the source would keep the old lifetime, and be promoted again. */
	[MC_KIND_TOUCH] = {
		[MC_COL_PREPARE]   = ROW(OWN_A),
		[MC_COL_HOLD]      = ROW(PARK, ERROR),
		[MC_COL_DUAL]      = ROW(PROMOTE, DELETE_B, TOUCH_A),
		[MC_COL_DRAIN]     = ROW(DELETE_B, TOUCH_A),
		[MC_COL_HOLD_COLD] = ROW(PARK, ERROR),
		[MC_COL_COLD]      = ROW(DELETE_B, OWN_A),
		[MC_COL_HOLD_LOST] = ROW(PARK, ERROR),
		[MC_COL_LOST]      = ROW(TOUCH_A),
		[MC_COL_COLD_LOST] = ROW(OWN_A),
		[MC_COL_FENCED]    = ROW(ERROR),
	},
	/* PROMOTE: else no server would have the key for a moment, and an `add` would succeed. */
	[MC_KIND_SET] = {
		[MC_COL_PREPARE]   = ROW(OWN_A),
		[MC_COL_HOLD]      = ROW(PARK, DELETE_B, DELETE_A, ERROR),
		[MC_COL_DUAL]      = ROW(LOOK_B, PROMOTE, DELETE_B, OWN_A),
		[MC_COL_DRAIN]     = ROW(DELETE_B, OWN_A),
		[MC_COL_HOLD_COLD] = ROW(PARK, DELETE_B, DELETE_A, ERROR),
		[MC_COL_COLD]      = ROW(DELETE_B, OWN_A),
		[MC_COL_HOLD_LOST] = ROW(PARK, TRY_DELETE_B, DELETE_A, ERROR),
		[MC_COL_LOST]      = ROW(OWN_A),
		[MC_COL_COLD_LOST] = ROW(OWN_A),
		[MC_COL_FENCED]    = ROW(ERROR),
	},
	[MC_KIND_ADD] = {
		[MC_COL_PREPARE]   = ROW(OWN_A),
		[MC_COL_HOLD]      = ROW(PARK, ERROR),
		[MC_COL_DUAL]      = ROW(PROMOTE, STORE_LEASED),
		[MC_COL_DRAIN]     = ROW(DELETE_B, ADD_A),
		[MC_COL_HOLD_COLD] = ROW(PARK, ERROR),
		[MC_COL_COLD]      = ROW(DELETE_B, OWN_A),
		[MC_COL_HOLD_LOST] = ROW(PARK, ERROR),
		[MC_COL_LOST]      = ROW(OWN_A),
		[MC_COL_COLD_LOST] = ROW(OWN_A),
		[MC_COL_FENCED]    = ROW(ERROR),
	},
	/* LOOK_A: a placeholder must not pass for a value that can be changed. */
	[MC_KIND_CHANGE] = {
		[MC_COL_PREPARE]   = ROW(OWN_A),
		[MC_COL_HOLD]      = ROW(PARK, ERROR),
		[MC_COL_DUAL]      = ROW(PROMOTE, DELETE_B, CHANGE_A),
		[MC_COL_DRAIN]     = ROW(DELETE_B, LOOK_A, CHANGE_A),
		[MC_COL_HOLD_COLD] = ROW(PARK, ERROR),
		[MC_COL_COLD]      = ROW(DELETE_B, OWN_A),
		[MC_COL_HOLD_LOST] = ROW(PARK, ERROR),
		[MC_COL_LOST]      = ROW(LOOK_A, CHANGE_A),
		[MC_COL_COLD_LOST] = ROW(OWN_A),
		[MC_COL_FENCED]    = ROW(ERROR),
	},
	[MC_KIND_CAS] = {
		[MC_COL_PREPARE]   = ROW(OWN_A),
		[MC_COL_HOLD]      = ROW(PARK, ERROR),
		[MC_COL_DUAL]      = ROW(CHECK_A, DELETE_B, OWN_A),
		[MC_COL_DRAIN]     = ROW(CHECK_A, DELETE_B, OWN_A),
		[MC_COL_HOLD_COLD] = ROW(PARK, ERROR),
		[MC_COL_COLD]      = ROW(CHECK_A, DELETE_B, OWN_A),
		[MC_COL_HOLD_LOST] = ROW(PARK, ERROR),
		[MC_COL_LOST]      = ROW(CHECK_A, OWN_A),
		[MC_COL_COLD_LOST] = ROW(CHECK_A, OWN_A),
		[MC_COL_FENCED]    = ROW(ERROR),
	},
	/* PROMOTE: so that one server decides which of two deletes has found the key. */
	[MC_KIND_DELETE] = {
		[MC_COL_PREPARE]   = ROW(OWN_A),
		[MC_COL_HOLD]      = ROW(DELETE_B, OWN_A),
		[MC_COL_DUAL]      = ROW(LOOK_B, PROMOTE, DELETE_B, REMOVE_A),
		[MC_COL_DRAIN]     = ROW(DELETE_B, OWN_A),
		[MC_COL_HOLD_COLD] = ROW(DELETE_B, OWN_A),
		[MC_COL_COLD]      = ROW(DELETE_B, OWN_A),
		[MC_COL_HOLD_LOST] = ROW(TRY_DELETE_B, OWN_A),
		[MC_COL_LOST]      = ROW(OWN_A),
		[MC_COL_COLD_LOST] = ROW(OWN_A),
		[MC_COL_FENCED]    = ROW(TRY_DELETE_B, TRY_DELETE_A, ERROR),
	},
	[MC_KIND_DEBUG] = {
		[MC_COL_PREPARE]   = ROW(OWN_A),
		[MC_COL_HOLD]      = ROW(OWN_B),
		[MC_COL_DUAL]      = ROW(OWN_A),
		[MC_COL_DRAIN]     = ROW(OWN_A),
		[MC_COL_HOLD_COLD] = ROW(OWN_B),
		[MC_COL_COLD]      = ROW(OWN_A),
		[MC_COL_HOLD_LOST] = ROW(MISS),
		[MC_COL_LOST]      = ROW(OWN_A),
		[MC_COL_COLD_LOST] = ROW(OWN_A),
		[MC_COL_FENCED]    = ROW(MISS),
	},
};

static const char *const act_names[MC_ACT_MAX] = {
	[MC_ACT_END] = "end",
	[MC_ACT_OWN_A] = "own-a", [MC_ACT_OWN_B] = "own-b",
	[MC_ACT_GET_A] = "get-a", [MC_ACT_GET_B] = "get-b",
	[MC_ACT_TOUCH_A] = "touch-a",
	[MC_ACT_PROMOTE] = "promote", [MC_ACT_SAY_ITEM] = "item",
	[MC_ACT_STORE_LEASED] = "store-leased", [MC_ACT_ADD_A] = "add-a",
	[MC_ACT_LOOK_B] = "look-b", [MC_ACT_REMOVE_A] = "remove-a",
	[MC_ACT_LOOK_A] = "look-a", [MC_ACT_CHANGE_A] = "change-a", [MC_ACT_CHECK_A] = "check-a",
	[MC_ACT_DELETE_B] = "delete-b", [MC_ACT_DELETE_A] = "delete-a",
	[MC_ACT_TRY_DELETE_B] = "try-delete-b", [MC_ACT_TRY_DELETE_A] = "try-delete-a",
	[MC_ACT_PARK] = "park",
	[MC_ACT_SAY_MISS] = "miss", [MC_ACT_SAY_ERROR] = "error",
};
static const char *const kind_names[MC_KIND_MAX] = {
	[MC_KIND_GET] = "get", [MC_KIND_TOUCH] = "touch", [MC_KIND_SET] = "set",
	[MC_KIND_ADD] = "add", [MC_KIND_CHANGE] = "change", [MC_KIND_CAS] = "cas",
	[MC_KIND_DELETE] = "delete", [MC_KIND_DEBUG] = "debug",
};
static const char *const column_names[MC_COL_MAX] = {
	[MC_COL_PREPARE] = "prepare", [MC_COL_HOLD] = "hold", [MC_COL_DUAL] = "dual",
	[MC_COL_DRAIN] = "drain", [MC_COL_HOLD_COLD] = "hold-cold", [MC_COL_COLD] = "cold",
	[MC_COL_HOLD_LOST] = "hold-lost", [MC_COL_LOST] = "lost",
	[MC_COL_COLD_LOST] = "cold-lost", [MC_COL_FENCED] = "fenced",
};
/* clang-format on */

const char *mc_act_name(enum mc_act act)
{
	return act < MC_ACT_MAX ? act_names[act] : NULL;
}

const char *mc_kind_name(enum mc_kind kind)
{
	return kind < MC_KIND_MAX ? kind_names[kind] : NULL;
}

const char *mc_column_name(enum mc_column column)
{
	return column < MC_COL_MAX ? column_names[column] : NULL;
}

/* --- rules that a test build can switch off ------------------------------------------------ */

static const struct mc_sequence set_order = ROW(OWN_A, DELETE_B);
static const struct mc_sequence old_touch = ROW(PROMOTE, TOUCH_A);

static const struct mc_sequence *mc_mutated(enum mc_kind kind, enum mc_column column)
{
	bool crosses = column == MC_COL_DUAL || column == MC_COL_DRAIN || column == MC_COL_COLD;
	bool holds = column == MC_COL_HOLD || column == MC_COL_HOLD_COLD;
	if (MUTATED(SETORDER) && kind == MC_KIND_SET && crosses) return &set_order;
	if (MUTATED(DELORDER) && kind == MC_KIND_DELETE && crosses) return &set_order;
	if (MUTATED(HOLDORDER) && kind == MC_KIND_DELETE && holds) return &set_order;
	if (MUTATED(OLDTOUCH) && kind == MC_KIND_TOUCH && column == MC_COL_DUAL) return &old_touch;
	return NULL;
}

const struct mc_sequence *mc_sequence(enum mc_kind kind, enum mc_column column)
{
	const struct mc_sequence *other = mc_mutated(kind, column);
	return other ? other : &sequences[kind][column];
}

/* --- which column -------------------------------------------------------------------------- */

/* [promotes][b_out] */
static const uint8_t hold_columns[2][2] = {
	{ MC_COL_HOLD_COLD, MC_COL_HOLD_LOST },
	{ MC_COL_HOLD, MC_COL_HOLD_LOST },
};
static const uint8_t dual_columns[2][2] = {
	{ MC_COL_COLD, MC_COL_COLD_LOST },
	{ MC_COL_DUAL, MC_COL_LOST },
};
static const uint8_t drain_columns[2][2] = {
	{ MC_COL_COLD, MC_COL_COLD_LOST },
	{ MC_COL_DRAIN, MC_COL_LOST },
};

enum mc_column mc_column(const struct dual_way *way)
{
	bool promotes = way->transition->rules.promote;
	if (way->fenced && !MUTATED(NOFENCE)) return MC_COL_FENCED;
	switch (way->phase) {
	case PHASE_STABLE:
	case PHASE_PREPARE: return MC_COL_PREPARE;
	case PHASE_HOLD:
	case PHASE_HOLD_R:
		if (MUTATED(NOHOLD)) return dual_columns[promotes][way->source_out];
		return hold_columns[promotes][way->source_out];
	case PHASE_DUAL:
	case PHASE_DUAL_R: return dual_columns[promotes][way->source_out];
	case PHASE_DRAIN:
	case PHASE_DRAIN_R: return drain_columns[promotes][way->source_out];
	case PHASE_MAX: break;
	}
	return MC_COL_FENCED;
}

/* --- the flow ------------------------------------------------------------------------------ */

void mc_flow_next(struct mc_flow *f)
{
	assert(f->at < MC_SEQUENCE_MAX);
	mc_act(f, f->sequence->act[f->at++]);
}

void mc_flow_retry(struct mc_flow *f)
{
	struct core *core = f->base.core;
	if (f->tries++ == 0) f->give_up_us = core_now(core) + FLOW_MAX_US;
	if (core_now(core) >= f->give_up_us) {
		mc_say_error(f);
		return;
	}
	f->at = 0;
	f->leased = f->foreign = false;
	if (f->held) buf_unref(f->held);
	f->held = NULL;
	if (f->tries < MC_TRIES_AT_ONCE) {
		mc_flow_next(f);
		return;
	}
	if (f->base.is_early) {
		flow_await_turn(&f->base);
		return;
	}
	/* Only one of the requests that saw a cas can win. Random pauses keep them apart. */
	const uint32_t most_ms = f->tries < MC_PAUSE_MAX_MS ? f->tries : MC_PAUSE_MAX_MS;
	flow_sleep(&f->base, 1 + (uint32_t)(core_random(core) % most_ms));
}

/* A read with `N` or `R` may win the right to fill the key, which the first one must get. */
static bool mc_only_reads(const struct flow *base)
{
	const struct mc_flow *f = (const struct mc_flow *)base;
	return f->ask.kind == MC_KIND_GET && !f->ask.vivify.p && !mc_flags_has(&f->ask.flags, 'R');
}

/* A client's reads of a key wait only for its writes. */
static void mc_flow_start(struct flow *base)
{
	for (struct flow *f = base->behind;
	     !base->is_early && mc_only_reads(base) && f && mc_only_reads(f); f = f->behind)
		if (!f->is_early) flow_begin_early(f);
	mc_flow_next((struct mc_flow *)base);
}

static void mc_flow_fini(struct flow *base)
{
	struct mc_flow *f = (struct mc_flow *)base;
	if (f->held) buf_unref(f->held);
	if (f->own_buf) buf_unref(f->own_buf);
}

static const struct flow_type mc_flow_type = {
	.size = sizeof(struct mc_flow),
	.start = mc_flow_start,
	.on_unpark = mc_flow_start,
	.fini = mc_flow_fini,
};

/* One command to one server: no flow, unless one of the client's is ahead on the key. */
static bool mc_send_plain(const struct mc_sequence *s, const struct dual_way *way,
			  struct request *req)
{
	bool a = s->act[0] == MC_ACT_OWN_A, b = s->act[0] == MC_ACT_OWN_B;
	if (s->act[1] != MC_ACT_END || !(a || b) || flow_is_ahead(req->view->core, req))
		return false;
	dest_send(a ? way->owner : way->source, req);
	return true;
}

/* `mg` with `N` writes a placeholder if the key is absent. Only then it waits in HOLD. */
static const struct mc_sequence vivify_in_hold = ROW(GET_B, PARK, ERROR);

void dual_mc_send(const struct dual_way *way, struct request *req)
{
	struct mc_ask ask;
	/* While a source is held, other proxies may still copy the key from there. */
	if (!way->fenced && (way->owner_out || (way->source_out && !way->source_lost))) {
		const struct dest *out = way->owner_out ? way->owner : way->source;
		gutter_fail_later(way->pool, req, ERR_TKO, out->server->spec->ring_name);
		return;
	}
	mc_ask_parse(req->info, req->head, req->body, &ask);
	const struct mc_sequence *sequence = mc_sequence(ask.kind, mc_column(way));
	if (ask.vivify.p && sequence->act[0] == MC_ACT_GET_B) sequence = &vivify_in_hold;
	/* `md` with `I` would turn a lease into a stale, empty value that nobody has written. */
	const bool deletes_outright = ask.kind == MC_KIND_DELETE && mc_flags_has(&ask.flags, 'I') &&
				      way->transition->rules.promote &&
				      mc_column(way) != MC_COL_PREPARE;
	if (!deletes_outright && mc_send_plain(sequence, way, req)) return;
	struct flow *base = flow_new(&mc_flow_type, way->pool, way->owner, way->source, req);
	struct mc_flow *f = (struct mc_flow *)base;
	mc_ask_parse(req->info, base->head, base->body, &f->ask);
	f->sequence = sequence;
	f->deletes_outright = deletes_outright;
	f->owner_decides = mc_column(way) == MC_COL_DRAIN; /* reads ask nobody else */
	f->refusal = way->fenced ? ERR_FENCED : ERR_MOVING;
	f->park_ms = way->transition->rules.hold_park_ms;
	const struct flow *before = base->before;
	if (before && mc_only_reads(base) && mc_only_reads(before) &&
	    (before->is_early || !before->before))
		flow_begin_early(base);
}

enum { WORDS_MAX = 6 }; /* verb key flags exptime bytes cas */

/* The words at the start of the line; returns how many, and in *rest_out what is behind `most`. */
static uint32_t mc_words(struct slice line, struct slice *v, uint32_t most, struct slice *rest_out)
{
	const char *p = line.p, *end = line.p + line.n;
	uint32_t n = 0;
	while (p < end && n < most) {
		const char *word = p;
		p = memchr(p, ' ', end - p);
		if (!p) p = end;
		if (p > word) v[n++] = (struct slice){ word, p - word };
		if (p < end) p++;
	}
	*rest_out = (struct slice){ p, end - p };
	return n;
}

/* How the words of a classic command are laid out, and what they make of it. */
struct mc_classic {
	uint8_t kind; /* enum mc_kind */
	char mode;
	uint8_t key, client, exptime, delta, token; /* place of the word; 0: none */
	bool wants_cas, wants_value;
};

/* clang-format off */
static const struct mc_classic classics[MC_OP_COUNT] = {
	[MC_GET]     = { MC_KIND_GET,    0,   1, 0, 0, 0, 0, false, true },
	[MC_GETS]    = { MC_KIND_GET,    0,   1, 0, 0, 0, 0, true,  true },
	[MC_GAT]     = { MC_KIND_TOUCH,  0,   2, 0, 1, 0, 0, false, true },
	[MC_GATS]    = { MC_KIND_TOUCH,  0,   2, 0, 1, 0, 0, true,  true },
	[MC_TOUCH]   = { MC_KIND_TOUCH,  0,   1, 0, 2, 0, 0, false, false },
	[MC_SET]     = { MC_KIND_SET,    'S', 1, 2, 3, 0, 0, false, false },
	[MC_ADD]     = { MC_KIND_ADD,    'E', 1, 2, 3, 0, 0, false, false },
	[MC_REPLACE] = { MC_KIND_CHANGE, 'R', 1, 2, 3, 0, 0, false, false },
	[MC_APPEND]  = { MC_KIND_CHANGE, 'A', 1, 0, 0, 0, 0, false, false },
	[MC_PREPEND] = { MC_KIND_CHANGE, 'P', 1, 0, 0, 0, 0, false, false },
	[MC_CAS]     = { MC_KIND_CAS,    'S', 1, 2, 3, 0, 5, false, false },
	[MC_INCR]    = { MC_KIND_CHANGE, 'I', 1, 0, 0, 2, 0, false, false },
	[MC_DECR]    = { MC_KIND_CHANGE, 'D', 1, 0, 0, 2, 0, false, false },
	[MC_DELETE]  = { MC_KIND_DELETE, 0,   1, 0, 0, 0, 0, false, false },
};
/* clang-format on */

static void mc_ask_token(struct mc_ask *ask, struct slice digits)
{
	mc_digits(digits.p, digits.p + digits.n, UINT64_MAX, &ask->token);
}

static void mc_ask_classic(struct mc_ask *ask)
{
	struct slice word[WORDS_MAX] = { { 0 } }, rest;
	const struct mc_classic *c = &classics[ask->op];
	mc_words(ask->line, word, WORDS_MAX, &rest);
	ask->kind = c->kind;
	ask->mode = c->mode;
	ask->key = word[c->key];
	ask->wants_cas = c->wants_cas;
	ask->wants_value = c->wants_value;
	if (c->client) ask->client = word[c->client];
	if (c->exptime) ask->exptime = word[c->exptime];
	if (c->delta) ask->delta = word[c->delta];
	if (c->token) mc_ask_token(ask, word[c->token]);
}

static enum mc_kind mc_meta_kind(const struct mc_ask *ask, bool touches, bool compares)
{
	switch (ask->op) {
	case MC_MG: return touches ? MC_KIND_TOUCH : MC_KIND_GET;
	case MC_ME: return MC_KIND_DEBUG;
	case MC_MD: return compares ? MC_KIND_CAS : MC_KIND_DELETE;
	case MC_MA: return compares ? MC_KIND_CAS : MC_KIND_CHANGE;
	default: break;
	}
	if (compares) return MC_KIND_CAS;
	switch (ask->mode) {
	case 'E': return MC_KIND_ADD;
	case 'A':
	case 'P':
	case 'R': return MC_KIND_CHANGE;
	default: return MC_KIND_SET;
	}
}

static void mc_ask_meta(struct mc_ask *ask)
{
	struct slice word[3] = { { 0 } }, rest, token;
	mc_words(ask->line, word, ask->op == MC_MS ? 3 : 2, &rest);
	ask->key = word[1];
	mc_flags_split(rest, &ask->flags);
	const struct mc_flags *flags = &ask->flags;
	ask->base64 = mc_flags_has(flags, 'b');
	ask->wants_cas = mc_flags_has(flags, 'c');
	ask->wants_value = mc_flags_has(flags, 'v');
	ask->mode = ask->op == MC_MA ? 'I' : 'S';
	if (mc_flags_find(flags, 'M', &token) && token.n) ask->mode = token.p[0] & ~0x20;
	if (ask->op == MC_MS && mc_flags_find(flags, 'F', &token)) ask->client = token;
	bool touches = mc_flags_find(flags, 'T', &token);
	if (touches) ask->exptime = token;
	if (mc_flags_find(flags, 'C', &token)) mc_ask_token(ask, token);
	if (ask->op != MC_MD && mc_flags_find(flags, 'N', &token)) ask->vivify = token;
	if (mc_flags_find(flags, 'J', &token)) ask->initial = token;
	ask->kind = mc_meta_kind(ask, touches, mc_flags_has(flags, 'C'));
}

/* The bytes were checked when they were parsed. */
void mc_ask_parse(const struct op_info *info, struct slice head, struct slice body,
		  struct mc_ask *out)
{
	*out = (struct mc_ask){
		.op = info->id, .client = SLICE("0"), .exptime = SLICE("0"), .initial = SLICE("0")
	};
	const char *end = memchr(head.p, '\r', head.n);
	size_t line_n = end ? (size_t)(end - head.p) : head.n;
	out->line = (struct slice){ head.p, line_n };
	out->meta = info->id == MC_MG || info->id == MC_MS || info->id == MC_MD ||
		    info->id == MC_MA || info->id == MC_ME;
	out->value = body;
	if (head.n > line_n + 2)
		out->value = (struct slice){ head.p + line_n + 2, head.n - line_n - 2 };
	if (out->meta) mc_ask_meta(out);
	else mc_ask_classic(out);
}

/* --- without a value ----------------------------------------------------------------------- */

/* What one server says when it does nothing. */
struct mc_refusals {
	struct slice miss, not_stored, exists, deleted, done;
};

#define TEXT(lit)                    \
	{                            \
		lit, sizeof(lit) - 1 \
	}
#define NONE          \
	{             \
		"", 0 \
	}
/* clang-format off */
#define READS     { TEXT("END\r\n"), NONE, NONE, NONE, NONE }
#define STORES    { TEXT("NOT_STORED\r\n"), TEXT("NOT_STORED\r\n"), TEXT("EXISTS\r\n"), NONE,      \
		    TEXT("STORED\r\n") }
#define FINDS     { TEXT("NOT_FOUND\r\n"), NONE, NONE, TEXT("DELETED\r\n"), NONE }
#define META(m)   { TEXT(m), TEXT("NS"), TEXT("EX"), TEXT("HD"), TEXT("HD") }

static const struct mc_refusals refusals[MC_OP_COUNT] = {
	[MC_GET] = READS, [MC_GETS] = READS, [MC_GAT] = READS, [MC_GATS] = READS,
	[MC_SET] = STORES, [MC_ADD] = STORES, [MC_REPLACE] = STORES,
	[MC_APPEND] = STORES, [MC_PREPEND] = STORES, [MC_CAS] = STORES,
	[MC_INCR] = FINDS, [MC_DECR] = FINDS, [MC_DELETE] = FINDS, [MC_TOUCH] = FINDS,
	[MC_MG] = META("EN"), [MC_MS] = META("NS"), [MC_MD] = META("NF"), [MC_MA] = META("NF"),
	[MC_ME] = META("EN"),
};
/* clang-format on */

/* What a reply repeats of the request: " kKEY", " kKEY b" and " Oopaque". false: not of these. */
static bool mc_put_echo(const struct mc_flow *f, struct slice flag, struct scratch *out)
{
	if (flag.p[0] != 'k' && flag.p[0] != 'O') return false;
	scratch_puts(out, flag.p[0] == 'k' ? SLICE(" k") : SLICE(" "));
	scratch_puts(out, flag.p[0] == 'k' ? f->ask.key : flag);
	if (flag.p[0] == 'k' && f->ask.base64) scratch_puts(out, SLICE(" b"));
	return true;
}

/* In the order of the client's flags; and of an `ms` its new cas and size. */
static void mc_put_flags(struct mc_flow *f, uint64_t cas, struct scratch *out)
{
	for (uint32_t i = 0; i < f->ask.flags.n; i++) {
		struct slice flag = f->ask.flags.v[i];
		if (mc_put_echo(f, flag, out) || f->ask.op != MC_MS) continue;
		if (flag.p[0] == 'c') scratch_printf(out, " c%" PRIu64, cas);
		if (flag.p[0] == 's') scratch_printf(out, " s%zu", f->ask.value.n - 2);
	}
}

static void mc_say(struct mc_flow *f, enum reply_kind kind, struct slice text, uint64_t cas)
{
	if (!f->ask.meta) {
		flow_say(&f->base, kind, text);
		return;
	}
	struct scratch *out = &f->base.core->text;
	scratch_clear(out);
	scratch_puts(out, text);
	mc_put_flags(f, cas, out);
	scratch_puts(out, SLICE("\r\n"));
	flow_say(&f->base, kind, scratch_slice(out));
}

void mc_say_miss(struct mc_flow *f)
{
	mc_say(f, REPLY_MISS, refusals[f->ask.op].miss, 0);
}

void mc_say_not_stored(struct mc_flow *f)
{
	mc_say(f, REPLY_MISS, refusals[f->ask.op].not_stored, 0);
}

void mc_say_exists(struct mc_flow *f)
{
	mc_say(f, REPLY_MISS, refusals[f->ask.op].exists, 0);
}

void mc_say_deleted(struct mc_flow *f)
{
	mc_say(f, REPLY_HIT, refusals[f->ask.op].deleted, 0);
}

void mc_say_error(struct mc_flow *f)
{
	flow_fail(&f->base, f->failed ? f->failed : f->refusal, NULL);
}

/* `exptime`: 0, seconds, or a date. */
static void mc_put_seconds_left(struct scratch *out, struct slice exptime)
{
	int32_t asked = 0;
	bool plain = true;
	mc_parse_exptime(exptime, &asked, &plain);
	const int64_t left_s = mc_seconds_left(asked, clock_wall_us() / 1000000);
	if (asked == 0) scratch_puts(out, SLICE("-1"));
	else scratch_put_u64(out, left_s > 0 ? (uint64_t)left_s : 0);
}

/* `ma` has made the key. As in memcached, `t` tells the lifetime that the flags before it set. */
static void mc_say_initial(struct mc_flow *f, uint64_t cas)
{
	struct scratch *out = &f->base.core->text;
	struct slice lifetime = SLICE("0");
	scratch_clear(out);
	scratch_puts(out, f->ask.wants_value ? SLICE("VA ") : SLICE("HD"));
	if (f->ask.wants_value) scratch_put_u64(out, f->ask.initial.n);
	for (uint32_t i = 0; i < f->ask.flags.n; i++) {
		const struct slice flag = f->ask.flags.v[i];
		switch (flag.p[0]) {
		case 'N':
		case 'T': lifetime = (struct slice){ flag.p + 1, flag.n - 1 }; break;
		case 'c':
			scratch_puts(out, SLICE(" c"));
			scratch_put_u64(out, cas);
			break;
		case 't':
			scratch_puts(out, SLICE(" t"));
			mc_put_seconds_left(out, lifetime);
			break;
		default: mc_put_echo(f, flag, out); break;
		}
	}
	scratch_puts(out, SLICE("\r\n"));
	if (f->ask.wants_value) {
		scratch_puts(out, f->ask.initial);
		scratch_puts(out, SLICE("\r\n"));
	}
	flow_say(&f->base, REPLY_HIT, scratch_slice(out));
}

void mc_say_done(struct mc_flow *f, const struct mc_item *item)
{
	if (f->ask.op == MC_INCR || f->ask.op == MC_DECR)
		flow_say(&f->base, REPLY_HIT, item->value);
	else if (f->ask.op == MC_MA) mc_say_initial(f, item->cas);
	else mc_say(f, REPLY_HIT, refusals[f->ask.op].done, item->cas);
}

/* --- with a value -------------------------------------------------------------------------- */

/* VALUE key flags bytes [cas] */
static void mc_put_classic(struct mc_flow *f, const struct mc_item *item, struct scratch *out)
{
	scratch_puts(out, SLICE("VALUE "));
	scratch_puts(out, f->ask.key);
	scratch_puts(out, SLICE(" "));
	scratch_put_u64(out, item->client);
	scratch_puts(out, SLICE(" "));
	scratch_put_u64(out, item->size);
	if (f->ask.wants_cas) {
		scratch_puts(out, SLICE(" "));
		scratch_put_u64(out, item->cas);
	}
	scratch_puts(out, SLICE("\r\n"));
}

/* One flag that the client asked for: as the server answered it, or our own part. */
static void mc_put_meta_flag(struct mc_flow *f, const struct mc_item *item,
			     const struct mc_flags *said, struct slice flag, struct scratch *out)
{
	struct slice token;
	if (mc_put_echo(f, flag, out)) return;
	switch (flag.p[0]) {
	case 'c':
		scratch_puts(out, SLICE(" c"));
		scratch_put_u64(out, item->cas);
		break;
	case 'f':
	case 'h':
	case 'l':
	case 's':
	case 't':
		if (!mc_flags_find(said, flag.p[0], &token)) break;
		scratch_put(out, (char[]){ ' ', flag.p[0] }, 2);
		scratch_puts(out, token);
		break;
	default: break;
	}
}

/* HD flags*, VA size flags* */
static void mc_put_meta(struct mc_flow *f, const struct mc_item *item, struct scratch *out)
{
	struct mc_flags said;
	mc_flags_split(item->flags, &said);
	scratch_puts(out, f->ask.wants_value ? SLICE("VA ") : SLICE("HD"));
	if (f->ask.wants_value) scratch_put_u64(out, item->size);
	for (uint32_t i = 0; i < f->ask.flags.n; i++)
		mc_put_meta_flag(f, item, &said, f->ask.flags.v[i], out);
	/* Of a value that is to be made anew. Our own leases are none of the client's business,
	 * except where it has asked for one. */
	if (item->leased) scratch_puts(out, SLICE(" Z"));
	if (item->stale) scratch_puts(out, SLICE(" X"));
	if (item->won) scratch_puts(out, SLICE(" W"));
	scratch_puts(out, SLICE("\r\n"));
}

void mc_say_item(struct mc_flow *f, const struct mc_item *item, struct buf *in)
{
	struct core *core = f->base.core;
	struct scratch *head = &core->text;
	if (f->ask.op == MC_TOUCH) {
		flow_say(&f->base, REPLY_HIT, SLICE("TOUCHED\r\n"));
		return;
	}
	scratch_clear(head);
	if (f->ask.meta) mc_put_meta(f, item, head);
	else mc_put_classic(f, item, head);
	struct slice value = f->ask.wants_value ? item->value : (struct slice){ 0 };
	if (f->ask.wants_value && value.n == 0) value = SLICE("\r\n");
	struct outq out = { 0 };
	size_t chunk = head->n + (value.n < BUF_REF_MIN ? value.n : 0) + 8;
	outq_put(&core->bufs, &out, NULL, scratch_slice(head), chunk);
	outq_put(&core->bufs, &out, in, value, chunk);
	if (!f->ask.meta) outq_put(&core->bufs, &out, NULL, SLICE("END\r\n"), chunk);
	struct answer a = { .kind = REPLY_HIT, .hits = 1, .chain = &out };
	flow_answer(&f->base, &a);
	outq_clear(&core->bufs, &out);
}
