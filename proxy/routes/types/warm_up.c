/* warm_up.c - WarmUpRoute and L1L2CacheRoute: a read that misses in the cold child brings the
 * value from the warm one. */
#include <stdio.h>

#include "proxy/routes/types/first_read.h"
#include "proxy/routes/types/redis_request.h"

/* The options of both types, in one form. */
struct warm_up_state {
	uint32_t exptime_s; /* of a copy */
	bool keeps_exptime; /* a copy expires with its original */
	bool touches_warm;  /* a `gat` goes to the warm child as it is */
	uint32_t miss_exptime_s,
	    miss_period;     /* of entries that say "none"; period 0: no such entries */
	uint64_t miss_reads; /* of such entries, by all workers; atomic */
};

struct warm_up_request {
	uint32_t step;
	int32_t exptime; /* of the copy in the cold child; negative: make none */
	bool replaces;	 /* the cold child has an entry that says "none" ... */
	uint64_t token;	 /* ... with this token */
};

static struct warm_up_state *state_of(const struct tree_route *t)
{
	return t->state;
}

static struct warm_up_request *request_of(struct fan *f)
{
	return fan_state(f);
}

enum { COLD, WARM };

/* What is asked, one after the other. */
enum {
	STEP_COLD,     /* the client's request                                         */
	STEP_TOKEN,    /* L1L2CacheRoute: the token of an entry that is to be replaced */
	STEP_LIFETIME, /* `enable_metaget`: how long the warm child's value will live  */
	STEP_WARM,     /* the value, which is then added to the cold child             */
	STEP_ADDED,    /* see answers_from_cold()                                      */
	STEP_AGAIN,    /* the client's request again                                   */

};

/* mcrouter's sign of a value that the warm child did not have. */
enum { FLAG_NONE = 0x10000 };
#define NONE SLICE("ncache\r\n")

static bool remembers_none(const struct tree_route *t)
{
	return state_of(t)->miss_period > 0;
}

/* Is this a read of memcached that may have to ask the warm child? */
static bool warm_up_takes(const struct tree_route *t, const struct ask *ask)
{
	/* The answer to `mg` need not show whether an entry says "none". */
	if (ask->info->id == MC_MG) return !remembers_none(t);
	return mc_shape_is_values(ask->info->shape);
}

/* The lifetime that `gat` and `gats` give to the value; false: it is another command. */
static bool read_gat_exptime(const struct fan *f, int32_t *out)
{
	struct slice words[2];
	bool plain = true;
	return (f->info->id == MC_GAT || f->info->id == MC_GATS) &&
	       mc_split_line(f->head, 2, words) == 2 && mc_parse_exptime(words[1], out, &plain);
}

/* A token must be of the server that a later `cas` goes to, and `mg` has an answer of its own form.
 * For these the cold child gets the value first, and then the client's request again. */
static bool answers_from_cold(const struct fan *f)
{
	return f->info->id != MC_GET && f->info->id != MC_GAT;
}

/* Does this answer stand for "the warm child has none"? */
static bool says_none(const struct fan *f, struct slice reply, struct mc_value *out)
{
	return remembers_none(f->by) && mc_read_value(reply, out) && out->flags & FLAG_NONE &&
	       slice_eq(out->body, NONE);
}

/* Is it time to ask the warm child again? Every so many reads of such values. */
static bool asks_again(const struct fan *f)
{
	const uint32_t period = state_of(f->by)->miss_period;
	return __atomic_add_fetch(&state_of(f->by)->miss_reads, 1, __ATOMIC_RELAXED) % period == 0;
}

/* "VERB KEY", with `before` and `behind` around the key. */
static void ask_line(struct fan *f, uint32_t child, enum mc_op op, const char *before,
		     const char *behind)
{
	struct scratch line = { 0 };
	scratch_printf(&line, "%s %s%.*s%s\r\n", mc_ops[op].name, before, (int)f->key.n, f->key.p,
		       behind);
	fan_send(f, child, FAN_AWAITED, &mc_ops[op], scratch_slice(&line), (struct slice){ 0 },
		 NULL);
	scratch_fini(&line);
}

/* A WarmUpRoute never changes its warm child, so the copy gets the lifetime of a `gat`. The second
 * level of an L1L2CacheRoute has the lasting value, so the `gat` goes there. */
static void ask_warm(struct fan *f)
{
	const struct warm_up_state *s = state_of(f->by);
	int32_t asked;
	const bool is_gat = read_gat_exptime(f, &asked);
	request_of(f)->step = STEP_WARM;
	request_of(f)->exptime = (int32_t)s->exptime_s;
	if (is_gat && s->touches_warm) {
		char exptime[16];
		snprintf(exptime, sizeof(exptime), "%d ", asked);
		if (asked < 0) request_of(f)->exptime = asked;
		ask_line(f, WARM, MC_GAT, exptime, "");
	} else if (!is_gat && s->keeps_exptime) {
		request_of(f)->step = STEP_LIFETIME;
		ask_line(f, WARM, MC_MG, "", " t");
	} else {
		if (is_gat) request_of(f)->exptime = asked;
		ask_line(f, WARM, MC_GET, "", "");
	}
}

/* "HD t60", or "HD t-1" for ever. A value whose lifetime is unknown is not copied. */
static void on_lifetime(struct fan *f, const struct answer *a)
{
	const struct slice start = SLICE("HD t");
	uint64_t left_s = 0;
	request_of(f)->exptime = -1;
	if (class_of(a) == CLASS_HIT && slice_begins(a->bytes, SLICE("HD t-1\r\n")))
		request_of(f)->exptime = 0;
	else if (class_of(a) == CLASS_HIT && slice_begins(a->bytes, start) &&
		 mc_digits(a->bytes.p + start.n, a->bytes.p + a->bytes.n, INT32_MAX, &left_s) &&
		 left_s > 0)
		request_of(f)->exptime = mc_exptime_of(left_s, clock_wall_us() / 1000000);
	request_of(f)->step = STEP_WARM;
	ask_line(f, WARM, MC_GET, "", "");
}

static void on_cold(struct fan *f, const struct answer *a)
{
	struct mc_value v;
	if (class_of(a) != CLASS_HIT && fan_has_plain_key(f)) {
		fan_keep(f, a);
		ask_warm(f);
	} else if (!says_none(f, a->bytes, &v)) {
		fan_answer(f, a);
	} else if (asks_again(f)) {
		request_of(f)->step = STEP_TOKEN;
		ask_line(f, COLD, MC_GETS, "", "");
	} else {
		fan_answer_empty(f, false);
	}
}

/* Unless somebody has stored a value meanwhile. */
static void on_token(struct fan *f, const struct answer *a)
{
	struct mc_value v;
	if (class_of(a) != CLASS_HIT || !says_none(f, a->bytes, &v) ||
	    !slice_number(v.token, &request_of(f)->token)) {
		fan_answer_empty(f, false);
		return;
	}
	request_of(f)->replaces = true;
	ask_warm(f);
}

/* Store the value in the cold child, if nobody else has. */
static void bring(struct fan *f, uint32_t flags, int32_t exptime, struct slice body, struct buf *in)
{
	const enum mc_op op = request_of(f)->replaces ? MC_CAS : MC_ADD;
	struct scratch line = { 0 };
	scratch_printf(&line, "%s %.*s %u %d %zu", mc_ops[op].name, (int)f->key.n, f->key.p, flags,
		       exptime, body.n - 2);
	if (request_of(f)->replaces)
		scratch_printf(&line, " %llu", (unsigned long long)request_of(f)->token);
	scratch_puts(&line, SLICE("\r\n"));
	request_of(f)->step = STEP_ADDED;
	fan_send(f, COLD, answers_from_cold(f) ? FAN_AWAITED : FAN_IGNORED, &mc_ops[op],
		 scratch_slice(&line), body, in);
	scratch_fini(&line);
}

static void on_warm(struct fan *f, const struct answer *a)
{
	const struct warm_up_state *s = state_of(f->by);
	struct mc_value v;
	if (class_of(a) == CLASS_HIT && request_of(f)->exptime >= 0 &&
	    mc_read_value(a->bytes, &v)) {
		bring(f, v.flags, request_of(f)->exptime, v.body, a->buf);
		if (!answers_from_cold(f)) fan_answer(f, a);
		return;
	}
	if (class_of(a) == CLASS_MISS && remembers_none(f->by))
		bring(f, FLAG_NONE, (int32_t)s->miss_exptime_s, NONE, NULL);
	if (!answers_from_cold(f)) fan_answer(f, a);
	else if (request_of(f)->replaces) fan_answer_empty(f, false);
	else fan_answer_worst(f);
}

static void memcached_on_answer(struct fan *f, const struct answer *a)
{
	switch (request_of(f)->step) {
	case STEP_COLD: on_cold(f, a); break;
	case STEP_TOKEN: on_token(f, a); break;
	case STEP_LIFETIME: on_lifetime(f, a); break;
	case STEP_WARM: on_warm(f, a); break;
	case STEP_ADDED:
		request_of(f)->step = STEP_AGAIN;
		fan_ask(f, COLD, FAN_AWAITED);
		break;
	default: fan_answer(f, a); break;
	}
}

/* --- above Redis ----------------------------------------------------------------------------- */

/* The value in the reply to a GET, or to an MGET of one key. */
static struct slice value_of(struct slice reply)
{
	struct resp_cursor values;
	return resp_text(resp_enter(reply, &values) ? resp_next(&values) : reply);
}

static void redis_warm_up_on_answer(struct fan *f, const struct answer *a)
{
	const uint32_t exptime = state_of(f->by)->exptime_s;
	const bool is_of_cold = request_of(f)->step == STEP_COLD;
	char seconds[16];
	/* An error like WRONGTYPE means that the cold child has the key. */
	if (is_of_cold && (class_of(a) == CLASS_MISS || fan_error_of(f, a) != ROUTE_ERROR_MAX)) {
		if (class_of(a) == CLASS_FAILED && tree_has_storage(f->by->to[COLD]))
			fan_keep(f, a);
		request_of(f)->step = STEP_WARM;
		fan_ask(f, WARM, FAN_AWAITED);
		return;
	}
	/* The storage pool that has failed may have the key. */
	if (class_of(a) == CLASS_MISS && f->kept[CLASS_FAILED].count > 0) {
		fan_answer_kept(f, CLASS_FAILED);
		return;
	}
	const struct slice value =
	    !is_of_cold && class_of(a) == CLASS_HIT ? value_of(a->bytes) : (struct slice){ 0 };
	snprintf(seconds, sizeof(seconds), "%u", exptime);
	if (value.p)
		redis_request(f, COLD, FAN_IGNORED, RESP_SET, f->key,
			      (struct slice[]){ SLICE("SET"), f->key, value, SLICE("NX"),
						SLICE("EX"), slice_of(seconds) },
			      exptime > 0 ? 6 : 4);
	fan_answer(f, a);
}

/* --- the handles ----------------------------------------------------------------------------- */

static void warm_up_on_answer(struct fan *f, const struct answer *a)
{
	struct answer whole = *a;
	struct buf *joined = answer_join(f->core, &whole);
	if (tree_is_redis(f->by)) redis_warm_up_on_answer(f, &whole);
	else memcached_on_answer(f, &whole);
	if (joined) buf_unref(joined);
}

static uint32_t warm_up_choose(const struct tree_route *t, const struct ask *ask)
{
	const bool reads = tree_is_redis(t)
			       ? ask->info->id == RESP_GET || ask->info->id == RESP_MGET
			       : warm_up_takes(t, ask);
	return reads ? SEES_ITSELF : COLD;
}

static void warm_up_send_leg(const struct tree_route *t, struct request *req, uint32_t child,
			     const struct route *to)
{
	const struct first_read_rule rule = { .after_miss = true,
					      .value_flags = remembers_none(t) ? FLAG_NONE : 0 };
	(void)child;
	first_read_send(t, req, to, rule);
}

static void warm_up_init(struct tree_route *t)
{
	state_of(t)->exptime_s = t->spec->options.warm_up.exptime_s;
	state_of(t)->keeps_exptime = t->spec->options.warm_up.keeps_exptime;
}

static void levels_init(struct tree_route *t)
{
	state_of(t)->exptime_s = t->spec->options.levels.exptime_s;
	state_of(t)->touches_warm = true;
	state_of(t)->miss_exptime_s = t->spec->options.levels.miss_exptime_s;
	state_of(t)->miss_period = t->spec->options.levels.miss_period;
}

#define WARM_UP_MEMBERS                                                            \
	.state_bytes = sizeof(struct warm_up_state), .choose = warm_up_choose,     \
	.fan_state_bytes = sizeof(struct warm_up_request), .begin = fan_ask_first, \
	.on_answer = warm_up_on_answer, .key_use = KEY_USE_NONE,                   \
	.leg_child = first_read_leg_child, .send_leg = warm_up_send_leg,           \
	.takes_redis_keys_singly = true, .asks_several = true

const struct handle_type warm_up_handle = {
	WARM_UP_MEMBERS,
	.init = warm_up_init,
	.reasons = { "cold, asked first", "warm, after a miss" },
};

const struct handle_type levels_handle = {
	WARM_UP_MEMBERS,
	.init = levels_init,
	.reasons = { "l1, asked first", "l2, after a miss" },
};
