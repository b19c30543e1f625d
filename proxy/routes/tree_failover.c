/* tree_failover.c - FailoverRoute and its kin: when a child fails, ask the next one.
 *
 * While the first child's server is up, a request needs no fan. It goes straight to that server
 * (struct tree_shortcut), and if an error can still make it fail over, it carries a watch: a frame
 * with a copy of its bytes. Only a failed answer makes a fan of that. */
#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/routes/tree_fan.h"

#define NO_CHILD UINT32_MAX
#define TAG	 ":failover=1"

/* --- what each worker remembers -------------------------------------------------------------- */

/* tree_route.cells of a worker: the failovers that it owes to `failover_limit`, in millionths, and
 * for each child its failures in a row. */
enum { CELL_DEBT, CELL_FAILURES, MILLION = 1000000 };

uint32_t failover_cell_count(const struct route_spec *s)
{
	if (s->failover.order == ORDER_LEAST_FAILURES) return CELL_FAILURES + s->count;
	return s->failover.is_limited ? CELL_DEBT + 1 : 0;
}

static uint64_t *cells_of(const struct tree_route *t, const struct core *core)
{
	return t->cells + (size_t)core->index * failover_cell_count(t->spec);
}

static void limit_earn(const struct fan *f)
{
	const struct failover_policy *p = &f->by->spec->failover;
	if (!p->is_limited) return;
	uint64_t *debt = &cells_of(f->by, f->core)[CELL_DEBT];
	const uint64_t earned = (uint64_t)(p->rate * MILLION);
	*debt -= *debt < earned ? *debt : earned;
}

static bool limit_spend(const struct fan *f)
{
	const struct failover_policy *p = &f->by->spec->failover;
	if (!p->is_limited) return true;
	uint64_t *debt = &cells_of(f->by, f->core)[CELL_DEBT];
	if ((double)(*debt + MILLION) > p->burst * MILLION) return false;
	*debt += MILLION;
	return true;
}

static void note_result(const struct fan *f, uint32_t child, bool failed)
{
	if (f->by->spec->failover.order != ORDER_LEAST_FAILURES) return;
	uint64_t *failures = &cells_of(f->by, f->core)[CELL_FAILURES + child];
	*failures = failed ? *failures + 1 : 0;
}

static void count(const struct fan *f, enum pool_metric m)
{
	metric_add(&f->parent->pool->stats->slots[f->core->index].m[m], 1);
}

/* --- the order of the children --------------------------------------------------------------- */

uint32_t failover_order(const struct tree_route *t, const struct ask *ask, uint32_t wanted,
			uint16_t *order_out)
{
	const struct failover_policy *p = &t->spec->failover;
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
	const struct failover_policy *p = &t->spec->failover;
	if (place >= t->count) return NO_CHILD;
	if (place == 0 || p->order == ORDER_AS_WRITTEN) return place;
	/* An order by failures changes, so a request keeps the one that it has begun with. */
	if (!f->order || (place >= f->order_count && failover_policy_needs_key(p))) {
		const struct ask ask = fan_question(f);
		if (!f->order) f->order = xcalloc(t->count, sizeof(*f->order));
		f->order_count = failover_order(t, &ask, 2 * place + 1, f->order);
	}
	return place < f->order_count ? f->order[place] : NO_CHILD;
}

bool failover_passes_dead(const struct tree_route *t, const struct op_info *info)
{
	return t->spec->errors[route_kind_of(t, info)] >> ROUTE_ERROR_TKO & 1;
}

bool failover_takes_together(const struct tree_route *t, const struct op_info *info)
{
	const struct route_spec *s = t->spec;
	return !failover_policy_needs_key(&s->failover) && !s->numbers[FAILOVER_TAG] &&
	       !(s->type == ROUTE_FAILOVER_EXPTIME && tree_sets_lifetime(t, info));
}

/* --- one after the other --------------------------------------------------------------------- */

/* The tag stands behind "|#|", so the key keeps its server. False: this key gets none. */
static bool ask_tagged(struct fan *f, uint32_t child)
{
	struct scratch key = { 0 };
	if (hash_cut_apply(f->key, tree_cut(f->by)).n == f->key.n) return false;
	scratch_puts(&key, f->key);
	scratch_puts(&key, SLICE(TAG));
	const bool is_sent = fan_ask_renamed(f, child, scratch_slice(&key));
	scratch_fini(&key);
	return is_sent;
}

/* Ask the child at f->next, or the first behind it whose server is up, or the last. */
static void ask_next(struct fan *f)
{
	const struct tree_route *t = f->by;
	const struct ask ask = fan_question(f);
	const bool has_keys = f->key_count > 1 && !tree_is_redis(t);
	const bool was_at_first = f->next <= 1;
	uint32_t child = child_at(f, f->next++);
	while (!has_keys && failover_passes_dead(t, f->info) && !tree_is_up(t->to[child], &ask) &&
	       child_at(f, f->next) != NO_CHILD) {
		note_result(f, child, true);
		tree_count_passed(t->to[child], &ask, f->parent);
		child = child_at(f, f->next++);
	}
	if (child > 0 && was_at_first) count(f, POOL_failovers);
	if (has_keys) fan_ask_keys(f, child, FAN_AWAITED);
	else if (child == 0 || !t->spec->numbers[FAILOVER_TAG] || !ask_tagged(f, child))
		fan_ask(f, child, FAN_AWAITED);
}

void failover_begin(struct fan *f)
{
	limit_earn(f);
	ask_next(f);
}

void failover_begin_at(struct fan *f, uint32_t child)
{
	limit_earn(f);
	f->next = child + 1;
	if (child == 0) return;
	const struct ask ask = fan_question(f);
	count(f, POOL_failovers);
	for (uint32_t i = 0; i < child; i++) tree_count_passed(f->by->to[i], &ask, f->parent);
}

/* Does the policy let the request go on after this error? */
static bool may_go_on(struct fan *f, enum route_error e)
{
	const struct failover_policy *p = &f->by->spec->failover;
	if (child_at(f, f->next) == NO_CHILD) return false;
	if (e == ROUTE_ERROR_TKO) return true;
	if (!(p->uncounted >> e & 1) && ++f->errors == p->errors_max) return false;
	if (limit_spend(f)) return true;
	count(f, POOL_failovers_limited);
	return false;
}

static void on_answer(struct fan *f, const struct answer *a)
{
	const enum route_error e = fan_error_of(f, a);
	const bool failed = f->by->spec->errors[route_kind_of(f->by, f->info)] >> e & 1;
	note_result(f, child_at(f, f->next - 1), e != ROUTE_ERROR_MAX);
	/* A delete that is kept for a dead server goes to the next child, too. */
	if (a->is_kept ? may_go_on(f, ROUTE_ERROR_TKO) : failed && may_go_on(f, e)) {
		ask_next(f);
		return;
	}
	if (failed && f->next > 1) count(f, POOL_failovers_failed);
	fan_answer(f, a);
}

void failover_on_answer(struct fan *f, const struct answer *a)
{
	fan_rename_answer(f, a, on_answer);
}

/* --- without a fan, while nothing fails ------------------------------------------------------ */

/* Lies in request.watch, with the head and the body behind it. */
struct watch {
	struct frame frame; /* its owner is the handle */
	struct slice key, head, body;
};

static __attribute__((cold, noinline)) void watch_fail(struct watch *w, struct request *req,
						       const struct answer *a)
{
	req->key = w->key;
	req->head = w->head;
	req->body = w->body;
	req->in = NULL;
	if (req->ends) req->ends->known = false;
	fan_resume(w->frame.owner, req, a);
}

static void watch_on_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	struct buf *memory = req->watch;
	req->watch = NULL;
	if (a->kind != REPLY_ERROR || a->err == ERR_SHUTDOWN) request_reply(req, a);
	else watch_fail((struct watch *)frame, req, a);
	buf_unref(memory);
}

bool failover_watch(const struct tree_route *t, struct request *req)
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
	return true;
}
