/* failover.c - FailoverRoute, FailoverWithExptimeRoute and LatestRoute: when a child fails, ask
 * the next one.
 *
 * While the first child's server is up, a request needs no fan. It goes straight to that server
 * (struct tree_shortcut), and if an error can still make it fail over, it carries a watch: a frame
 * with a copy of its bytes. Only a failed answer makes a fan of that. */

#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/routes/heal/heal_request.h"
#include "proxy/routes/tree_trace.h"
#include "proxy/routes/types/host.h"
#include "proxy/routes/types/lifetime.h"

#define NO_CHILD UINT32_MAX
#define TAG	 ":failover=1"

struct failover_state {
	uint64_t *cells; /* cells_per_worker for each worker, which alone uses them; or NULL */
	uint32_t cells_per_worker;
	bool shortens_lifetimes; /* in all children but the first */
	/* A handle of the same kind without the first child, or NULL. A read of several keys that
	 * has failed is split anew there, so that each part fails over by itself. */
	struct tree_route *rest;
	bool is_rest; /* the handle that it belongs to has counted its requests */
};

struct failover_request {
	uint32_t next; /* place in the order of the child to ask next */
	uint32_t errors;
	uint32_t passed; /* 1 + the first child that was left out as it lacks the key; or 0 */
	uint16_t *order; /* [order_count]: of the children; NULL: as written */
	uint32_t order_count;
};

/* The options of all three types begin with these. */
static const struct failover_options *options_of(const struct tree_route *t)
{
	return &t->spec->options.failover.base;
}

static struct failover_request *request_of(struct fan *f)
{
	return fan_state(f);
}

static bool shortens_lifetimes(const struct tree_route *t)
{
	const struct failover_state *state = t->state;
	return state->shortens_lifetimes;
}

/* --- what each worker remembers -------------------------------------------------------------- */

/* The cells of a worker: the failovers that it owes to `failover_limit`, in millionths, and
 * for each child its failures in a row. */
enum { CELL_DEBT, CELL_FAILURES, MILLION = 1000000 };

static uint64_t *cells_of(const struct tree_route *t, const struct core *core)
{
	const struct failover_state *state = t->state;
	return state->cells + (size_t)core->index * state->cells_per_worker;
}

static void limit_earn(const struct fan *f)
{
	const struct failover_policy *p = &options_of(f->by)->policy;
	if (!p->is_limited) return;
	uint64_t *debt = &cells_of(f->by, f->core)[CELL_DEBT];
	const uint64_t earned = (uint64_t)(p->rate * MILLION);
	*debt -= *debt < earned ? *debt : earned;
}

static bool limit_spend(const struct fan *f)
{
	const struct failover_policy *p = &options_of(f->by)->policy;
	if (!p->is_limited) return true;
	uint64_t *debt = &cells_of(f->by, f->core)[CELL_DEBT];
	if ((double)(*debt + MILLION) > p->burst * MILLION) return false;
	*debt += MILLION;
	return true;
}

static void pending_result(const struct fan *f, uint32_t child, bool failed)
{
	if (options_of(f->by)->policy.order != ORDER_LEAST_FAILURES) return;
	uint64_t *failures = &cells_of(f->by, f->core)[CELL_FAILURES + child];
	*failures = failed ? *failures + 1 : 0;
}

static void count(const struct fan *f, enum pool_metric m)
{
	const struct failover_state *state = f->by->state;
	if (!state->is_rest) metric_add(&f->parent->pool->stats->slots[f->core->index].m[m], 1);
}

/* --- the order of the children --------------------------------------------------------------- */

/* Write the children into order_out[t->count] as such a request would visit them now: at least the
 * first `wanted`, if there are so many. Returns how many. */
static uint32_t failover_order(const struct tree_route *t, const struct ask *ask, uint32_t wanted,
			       uint16_t *order_out)
{
	const struct failover_policy *p = &options_of(t)->policy;
	struct failover_case c = { .wanted = wanted };
	if (failover_policy_needs_key(p)) {
		c.key = hash_cut_apply(ask->key, tree_cut(t));
		c.server = tree_server(t->to[0], ask);
	} else if (p->order == ORDER_LEAST_FAILURES) {
		c.failures = &cells_of(t, ask->view->core)[CELL_FAILURES];
	}
	return failover_policy_order(p, &c, t->count, order_out);
}

/* The child at this place of the request's order, or NO_CHILD. */
static uint32_t child_at(struct fan *f, uint32_t place)
{
	const struct tree_route *t = f->by;
	const struct failover_policy *p = &options_of(t)->policy;
	if (place >= t->count) return NO_CHILD;
	if (place == 0 || p->order == ORDER_AS_WRITTEN) return place;
	/* An order by failures changes, so a request keeps the one that it has begun with. */
	if (!request_of(f)->order ||
	    (place >= request_of(f)->order_count && failover_policy_needs_key(p))) {
		const struct ask ask = fan_question(f);
		if (!request_of(f)->order)
			request_of(f)->order = xcalloc(t->count, sizeof(*request_of(f)->order));
		request_of(f)->order_count =
		    failover_order(t, &ask, 2 * place + 1, request_of(f)->order);
	}
	return place < request_of(f)->order_count ? request_of(f)->order[place] : NO_CHILD;
}

/* Does such a command go on to the next child when a server is marked down? */
static bool failover_passes_dead(const struct tree_route *t, const struct op_info *info)
{
	return options_of(t)->errors[route_kind_of(t, info)] >> ROUTE_ERROR_TKO & 1;
}

/* Can the keys of one request fail over together? */
static bool failover_takes_together(const struct tree_route *t, const struct op_info *info)
{
	return !failover_policy_needs_key(&options_of(t)->policy) && !options_of(t)->tags_keys &&
	       !(shortens_lifetimes(t) && lifetime_applies(t, info));
}

/* --- one after the other --------------------------------------------------------------------- */

static void ask_child(struct fan *f, uint32_t child, enum fan_wait wait)
{
	if (child == 0 || !shortens_lifetimes(f->by)) {
		fan_ask(f, child, wait);
		return;
	}
	const struct lifetime l = { (int32_t)f->by->spec->options.failover_exptime.exptime_s,
				    true };
	lifetime_ask(f, child, wait, l);
}

/* The tag stands behind "|#|", so the key keeps its server. False: this key gets none. */
static bool ask_tagged(struct fan *f, uint32_t child)
{
	struct scratch key = { 0 };
	if (hash_cut_apply(f->key, tree_cut(f->by)).n == f->key.n) return false;
	scratch_puts(&key, f->key);
	scratch_puts(&key, SLICE(TAG));
	const bool is_sent = fan_ask_renamed(f, child, scratch_slice(&key), ask_child);
	scratch_fini(&key);
	return is_sent;
}

/* Leave a read of several keys to the children from the next one on. False: that is not possible.
 */
static bool ask_rest(struct fan *f)
{
	const struct tree_route *rest = f->by;
	const uint32_t next = request_of(f)->next;
	if (f->key_count < 2 || f->info->route != OP_SPLIT || f->info->access != OP_READ ||
	    next == 0)
		return false;
	for (uint32_t i = 0; i < next && rest; i++)
		rest = ((const struct failover_state *)rest->state)->rest;
	if (!rest) return false;
	if (next == 1) count(f, POOL_failovers);
	f->is_extra = true;
	f->has_other_way = false;
	request_of(f)->next = f->by->count;
	fan_route(&rest->base, fan_request(f, FAN_AWAITED, f->info, f->head, f->body, f->in));
	return true;
}

/* Only at the last child does a request wait for a primary, or go to the gutter. */
static void note_other_way(struct fan *f)
{
	f->has_other_way = child_at(f, request_of(f)->next) != NO_CHILD &&
			   options_of(f->by)->errors[route_kind_of(f->by, f->info)] != 0;
}

static bool passes_lacking(struct fan *f, uint32_t child)
{
	if (!f->core->heal.is_wary || options_of(f->by)->policy.order != ORDER_AS_WRITTEN ||
	    !heal_passes_child(f, child))
		return false;
	if (request_of(f)->passed == 0) request_of(f)->passed = child + 1;
	return true;
}

/* Ask the child at the next place, or the first behind it whose server is up, or the last. */
static void ask_next(struct fan *f)
{
	if (ask_rest(f)) return;
	const struct tree_route *t = f->by;
	const struct ask ask = fan_question(f);
	const bool has_keys = f->key_count > 1 && !tree_is_redis(t);
	const bool was_at_first = request_of(f)->next <= 1;
	uint32_t child = child_at(f, request_of(f)->next++);
	while (!has_keys && failover_passes_dead(t, f->info) && !tree_is_up(t->to[child], &ask) &&
	       child_at(f, request_of(f)->next) != NO_CHILD) {
		pending_result(f, child, true);
		tree_count_passed(t->to[child], &ask, f->parent);
		child = child_at(f, request_of(f)->next++);
	}
	if (passes_lacking(f, child)) {
		if (was_at_first && request_of(f)->next > 1) count(f, POOL_failovers);
		ask_next(f);
		return;
	}
	f->is_extra = request_of(f)->next > 1;
	note_other_way(f);
	if (child > 0 && was_at_first) count(f, POOL_failovers);
	if (has_keys) fan_ask_keys(f, child, FAN_AWAITED);
	else if (child == 0 || !options_of(t)->tags_keys || !ask_tagged(f, child))
		ask_child(f, child, FAN_AWAITED);
}

static void failover_begin(struct fan *f)
{
	limit_earn(f);
	ask_next(f);
}

/* The caller asks the first child itself, and it is this one. */
static void failover_begin_at(struct fan *f, uint32_t child)
{
	limit_earn(f);
	request_of(f)->next = child + 1;
	if (child == 0) return;
	f->is_extra = true;
	const struct ask ask = fan_question(f);
	count(f, POOL_failovers);
	for (uint32_t i = 0; i < child; i++) tree_count_passed(f->by->to[i], &ask, f->parent);
}

/* Does the policy let the request go on after this error? */
static bool may_go_on(struct fan *f, enum route_error e)
{
	const struct failover_policy *p = &options_of(f->by)->policy;
	if (child_at(f, request_of(f)->next) == NO_CHILD) return false;
	if (e == ROUTE_ERROR_TKO) return true;
	if (!(p->uncounted >> e & 1) && ++request_of(f)->errors == p->errors_max) return false;
	if (limit_spend(f)) return true;
	count(f, POOL_failovers_limited);
	return false;
}

static void on_answer(struct fan *f, const struct answer *a)
{
	const enum route_error e = fan_error_of(f, a);
	const bool failed = options_of(f->by)->errors[route_kind_of(f->by, f->info)] >> e & 1;
	pending_result(f, child_at(f, request_of(f)->next - 1), e != ROUTE_ERROR_MAX);
	/* A delete that is kept for a dead server goes to the next child, too. */
	if (a->is_kept ? may_go_on(f, ROUTE_ERROR_TKO) : failed && may_go_on(f, e)) {
		ask_next(f);
		return;
	}
	if (failed && request_of(f)->passed != 0) {
		const uint32_t child = request_of(f)->passed - 1;
		request_of(f)->passed = 0;
		ask_child(f, child, FAN_AWAITED);
		return;
	}
	if (failed && request_of(f)->next > 1) count(f, POOL_failovers_failed);
	fan_answer(f, a);
}

static void failover_on_answer(struct fan *f, const struct answer *a)
{
	fan_rename_answer(f, a, on_answer);
}

/* --- without a fan, while nothing fails ------------------------------------------------------ */

/* Lies in request.watch, with the head and the body behind it. */
struct watch {
	struct frame frame; /* its owner is the handle */
	struct slice key, head, body;
	uint8_t retry_mode; /* that the request had before */
};

static __attribute__((cold, noinline)) void watch_fail(struct watch *w, struct request *req,
						       const struct answer *a)
{
	req->key = w->key;
	req->head = w->head;
	req->body = w->body;
	req->in = NULL;
	req->retry_mode = w->retry_mode & 3;
	if (req->ends) req->ends->known = false;
	struct fan *f = fan_new(w->frame.owner, req);
	f->may_have_run = a->in_doubt != NULL;
	failover_begin_at(f, 0);
	failover_on_answer(f, a);
	if (f->pending == 0) fan_free(f);
}

static void watch_on_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	struct buf *memory = req->watch;
	req->watch = NULL;
	if (a->kind != REPLY_ERROR || a->err == ERR_SHUTDOWN) request_reply(req, a);
	else watch_fail((struct watch *)frame, req, a);
	buf_unref(memory);
}

static bool failover_watch(const struct tree_route *t, struct request *req)
{
	const size_t key_at = (uintptr_t)req->key.p - (uintptr_t)req->head.p;
	const size_t copied = req->head.n + req->body.n;
	if (key_at >= req->head.n || req->head.n >= BUF_REF_MIN || req->body.n >= BUF_REF_MIN)
		return false;
	req->watch = buf_get(&req->view->core->bufs, sizeof(struct watch) + copied);
	struct watch *w = (struct watch *)req->watch->data;
	char *head = (char *)(w + 1), *body = head + req->head.n;
	copy_short(head, req->head.p, req->head.n);
	if (req->body.n > 0) copy_short(body, req->body.p, req->body.n);
	*w = (struct watch){ .frame = { req->top, watch_on_answer, (void *)t },
			     .key = { head + key_at, req->key.n },
			     .head = { head, req->head.n },
			     .body = { body, req->body.n } };
	req->top = &w->frame;
	w->retry_mode = req->retry_mode;
	if (req->retry_mode == RETRY_MODE_WAIT) req->retry_mode = RETRY_MODE_ONE_TRY;
	return true;
}

static uint32_t failover_shortcut(const struct tree_route *t, const struct ask *ask)
{
	(void)ask;
	return options_of(t)->policy.is_limited ? t->count : 0; /* a limit counts each request */
}

static void failover_add_watcher(const struct tree_route *t, const struct op_info *info,
				 struct tree_shortcut *way)
{
	if ((options_of(t)->errors[route_kind_of(t, info)] & ~(1u << ROUTE_ERROR_TKO)) == 0) return;
	way->watcher = t;
	way->watch = failover_watch;
}

/* --- the handle ------------------------------------------------------------------------------ */

/* The first whose server is not marked down, or the last. */
static uint32_t choose_living(const struct tree_route *t, const struct ask *ask)
{
	uint32_t i = 0;
	if (!failover_passes_dead(t, ask->info)) return 0;
	while (i + 1 < t->count && !tree_is_up(t->to[i], ask)) i++;
	return i;
}

/* Does the first child's answer count, whatever it is, as long as its server is up? A delete that
 * is kept for a dead server goes to the next child, too. */
static bool fails_over_only_from_dead_servers(const struct tree_route *t, const struct ask *ask)
{
	return options_of(t)->errors[route_kind_of(t, ask->info)] == 1u << ROUTE_ERROR_TKO &&
	       !t->has_several && !(t->keeps && t->keeps(ask));
}

static uint32_t failover_choose(const struct tree_route *t, const struct ask *ask)
{
	return fails_over_only_from_dead_servers(t, ask) && tree_is_up(t->to[0], ask) ? 0
										      : SEES_ITSELF;
}

static bool failover_is_up(const struct tree_route *t, const struct ask *ask)
{
	return tree_is_up(t->to[choose_living(t, ask)], ask);
}

static uint32_t failover_leg_child(const struct tree_route *t, const struct ask *ask,
				   struct slice *key_out)
{
	*key_out = ask->key;
	if (!failover_takes_together(t, ask->info)) return t->count;
	return options_of(t)->policy.order == ORDER_AS_WRITTEN ? choose_living(t, ask) : 0;
}

static void failover_send_leg(const struct tree_route *t, struct request *req, uint32_t child,
			      const struct route *to)
{
	struct fan *f = fan_new(t, req);
	failover_begin_at(f, child);
	if (passes_lacking(f, child)) {
		ask_next(f);
		return;
	}
	note_other_way(f);
	fan_ask_leg(f, child, to, f->head);
}

static void failover_fan_fini(struct fan *f)
{
	if (request_of(f)->order) free(request_of(f)->order);
}

/* The children in the order of the route's policy. */
static void failover_trace(const struct tree_route *t, const struct ask *ask, json_t *children)
{
	uint16_t *order = xcalloc(t->count, sizeof(*order));
	const uint32_t count = failover_order(t, ask, t->count, order);
	for (uint32_t i = 0; i < count; i++) trace_child(t, order[i], ask, ask->key, children);
	free(order);
}

/* With two children the last one needs no such handle. Limits and orders belong to the whole route,
 * so a route that has them keeps the keys of a failed part together. */
static void add_rest(struct tree_route *t)
{
	enum { CHILDREN_MAX = 256 }; /* the memory of all these handles grows with the square */
	const struct failover_policy *p = &options_of(t)->policy;
	struct failover_state *state = t->state;
	if (t->count < 3 || t->count > CHILDREN_MAX || p->order != ORDER_AS_WRITTEN ||
	    p->is_limited || p->errors_max > 0 || options_of(t)->tags_keys ||
	    state->shortens_lifetimes)
		return;
	struct tree_route *rest = xmalloc(sizeof(*rest) + (t->count - 1) * sizeof(t->to[0]));
	struct failover_state *rest_state = xcalloc(1, sizeof(*rest_state));
	rest_state->is_rest = true;
	*rest = *t;
	rest->state = rest_state;
	rest->count = t->count - 1;
	memcpy(rest->to, t->to + 1, rest->count * sizeof(t->to[0]));
	state->rest = rest;
	add_rest(rest);
}

static void init_policy(struct tree_route *t)
{
	const struct failover_policy *p = &options_of(t)->policy;
	struct failover_state *state = t->state;
	if (p->is_limited) state->cells_per_worker = CELL_DEBT + 1;
	if (p->order == ORDER_LEAST_FAILURES)
		state->cells_per_worker = CELL_FAILURES + t->spec->count;
	if (state->cells_per_worker > 0)
		state->cells =
		    xcalloc((size_t)t->base.pool->stats->workers * state->cells_per_worker,
			    sizeof(*state->cells));
	t->skips_children = p->order != ORDER_AS_WRITTEN;
	t->base.per_key |= failover_policy_needs_key(p);
}

static void failover_init(struct tree_route *t)
{
	init_policy(t);
	add_rest(t);
}

static void failover_fini(struct tree_route *t)
{
	const struct failover_state *state = t->state;
	free(state->cells);
	if (!state->rest) return;
	failover_fini(state->rest);
	free(state->rest->state);
	free(state->rest);
}

static void failover_exptime_init(struct tree_route *t)
{
	struct failover_state *state = t->state;
	init_policy(t);
	state->shortens_lifetimes = true;
}

/* Each host has an order of its own, by lot. A child's weight is its chance to come early. */
static void latest_shuffle(struct tree_route *t)
{
	const uint64_t host = host_number(t->spec->options.latest.salt);
	struct hash_rival *rivals = xcalloc(t->count, sizeof(*rivals));
	for (uint32_t i = 0; i < t->count; i++)
		rivals[i] =
		    (struct hash_rival){ i, t->spec->options.latest.weights.rivals[i].weight };
	for (uint32_t i = 0; i + 1 < t->count && i < t->spec->options.latest.count; i++) {
		const struct slice lot = { (const char *)&host, sizeof(host) };
		const uint32_t drawn = i + hash_weighted_rendezvous(lot, rivals + i, t->count - i);
		const struct route *child = t->to[drawn];
		t->to[drawn] = t->to[i];
		t->to[i] = child;
		rivals[drawn] = rivals[i];
	}
	free(rivals);
}

static void latest_init(struct tree_route *t)
{
	init_policy(t);
	latest_shuffle(t);
	if (t->spec->options.latest.count < t->count) t->count = t->spec->options.latest.count;
	add_rest(t);
}

#define FAILOVER_MEMBERS                                                             \
	.state_bytes = sizeof(struct failover_state), .fini = failover_fini,         \
	.choose = failover_choose, .is_up = failover_is_up,                          \
	.fan_state_bytes = sizeof(struct failover_request), .begin = failover_begin, \
	.on_answer = failover_on_answer, .fan_fini = failover_fan_fini,              \
	.shortcut = failover_shortcut, .add_watcher = failover_add_watcher,          \
	.key_use = KEY_USE_FIRST_SERVER, .leg_child = failover_leg_child,            \
	.send_leg = failover_send_leg, .splits_redis_reads = true, .trace = failover_trace

const struct handle_type failover_handle = {
	FAILOVER_MEMBERS,
	.init = failover_init,
	.reasons = { "asked first", "failover" },
};

const struct handle_type failover_exptime_handle = {
	FAILOVER_MEMBERS,
	.init = failover_exptime_init,
	.on_followed = lifetime_on_followed,
	.reasons = { "asked first", "failover, with a short TTL" },
};

const struct handle_type latest_handle = {
	FAILOVER_MEMBERS,
	.init = latest_init,
	.reasons = { "asked first by this host", "failover" },
};
