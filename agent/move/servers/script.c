#include "agent/move/servers/script.h"

#include <stdlib.h>

#include "agent/move/servers/outcome.h"
#include "common/base/list.h"
#include "common/base/memory.h"

struct mover_script {
	LIST_ENTRY(mover_script) link;
	struct mover_node *node;
	struct server_conn *conn;
	struct scratch eval;
	server_answer_fn fn;
	void *ctx;
};

static void script_free(struct mover_script *s)
{
	LIST_REMOVE(s, link);
	scratch_fini(&s->eval);
	free(s);
}

static void on_digest_answer(void *ctx, const struct server_answer *a)
{
	struct mover_script *s = ctx;
	const enum redis_digest_answer how = a->why ? DIGEST_RAN : redis_digest_read(a->bytes);
	if (how == DIGEST_REFUSED) s->node->refuses_digests = true;
	if (how != DIGEST_RAN && mover_awake(s->node->m))
		server_conn_ask(s->conn, SERVER_RESP, scratch_slice(&s->eval), s->fn, s->ctx);
	else s->fn(s->ctx, a);
	script_free(s);
}

void mover_script_ask(struct mover_node *n, struct server_conn *c, struct scratch *eval,
		      server_answer_fn fn, void *ctx)
{
	if (n->refuses_digests) {
		server_conn_ask(c, SERVER_RESP, scratch_slice(eval), fn, ctx);
		scratch_fini(eval);
		return;
	}
	struct scratch request = { 0 };
	struct mover_script *s = xcalloc(1, sizeof(*s));
	*s = (struct mover_script){ .node = n, .conn = c, .eval = *eval, .fn = fn, .ctx = ctx };
	*eval = (struct scratch){ 0 };
	LIST_INSERT_HEAD(&n->scripts, s, link);
	redis_digest_put(&request, &n->m->digests, scratch_slice(&s->eval));
	server_conn_ask(c, SERVER_RESP, scratch_slice(&request), on_digest_answer, s);
	scratch_fini(&request);
}

void mover_scripts_free(struct mover_node *n)
{
	struct mover_script *s = NULL, *next = NULL;
	LIST_FOREACH_SAFE (s, &n->scripts, link, next) script_free(s);
}
