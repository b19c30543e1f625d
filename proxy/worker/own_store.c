#include "proxy/worker/own_store.h"

#include "proxy/core/route.h"
#include "proxy/server/destination.h"

const struct route *own_store_route(const struct worker *w)
{
	const struct snapshot *s = w->core.view != NULL ? w->core.view->snapshot : NULL;
	return s != NULL ? snapshot_pool_route(s, s->dialect.store_pool) : NULL;
}

static void set_away(struct worker *w, bool is_away)
{
	__atomic_store_n(&w->own_store.is_away, is_away, __ATOMIC_RELAXED);
}

static void on_probe_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct worker *w = f->owner;
	w->own_store.is_asked = false;
	set_away(w, a->kind == REPLY_ERROR);
	request_drop(&w->core, req);
}

void own_store_probe(struct worker *w)
{
	const struct route *store = own_store_route(w);
	if (store == NULL || w->core.index != 0 || w->own_store.is_asked) return;
	struct dest *d = w->core.view->dests[store->pool->dest_base];
	if (dest_state(d) != DEST_READY) {
		set_away(w, true); /* the worker already probes a server that is marked down */
		return;
	}
	struct scratch head = { 0 };
	const struct op_info *info = store->pool->codec->probe(&head);
	const struct frame bottom = { .reply = on_probe_answer, .owner = w };
	w->own_store.is_asked = true;
	dest_send(d, request_new_own(&w->core, info, bottom, scratch_slice(&head)));
	scratch_fini(&head);
}

bool own_store_is_away(const struct worker *w)
{
	return __atomic_load_n(&w->own_store.is_away, __ATOMIC_RELAXED);
}
