/* null.c - routes that ask no server: NullRoute, DevNullRoute, ErrorRoute, and a PoolRoute whose
 * pool is missing. */
#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/routes/handle.h"

static void null_send(const struct tree_route *t, struct request *req)
{
	tree_say_empty(t, req);
}

const struct handle_type null_handle = { .send = null_send };

static void dev_null_send(const struct tree_route *t, struct request *req)
{
	metric_add(&req->view->core->stats->mcrouter[COUNT_DEV_NULL], 1);
	null_send(t, req);
}

const struct handle_type dev_null_handle = { .send = dev_null_send };

static void error_send(const struct tree_route *t, struct request *req)
{
	const char *text = t->spec->options.error.response;
	tree_say_error(req, text ? text : "ErrorRoute");
}

const struct handle_type error_handle = { .send = error_send };

/* A PoolRoute normally needs no node in the route tree, because the parent route points straight to
 * the pool. This type is used only if the pool does not exist: the agent has not published the pool
 * yet, or has removed it. */
struct no_pool_state {
	struct route_spec as_error;
};

/* Replace the spec, so that the route acts as an ErrorRoute, and is shown as one. */
static void no_pool_init(struct tree_route *t)
{
	struct no_pool_state *state = t->state;
	state->as_error.type = ROUTE_ERROR;
	state->as_error.name = t->spec->name;
	state->as_error.options.error.response =
	    xasprintf("there is no pool '%s'", t->spec->options.pool.name);
	t->spec = &state->as_error;
}

static void no_pool_fini(struct tree_route *t)
{
	free(t->spec->options.error.response);
}

static bool no_pool_is_up(const struct tree_route *t, const struct ask *ask)
{
	(void)t, (void)ask;
	return false;
}

const struct handle_type pool_handle = {
	.state_bytes = sizeof(struct no_pool_state),
	.init = no_pool_init,
	.fini = no_pool_fini,
	.send = error_send,
	.is_up = no_pool_is_up,
};
