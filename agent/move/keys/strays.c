/* strays.c - how a job deletes old copies at a Redis cache when the transition is over.
 *
 * The marks of the transition are gone by then, so the key is deleted without one. Should the
 * request arrive after the server has become the key's owner again, that costs a miss. */
#include "agent/move/keys/strays.h"

#include "agent/move/keys/pass.h"
#include "agent/move/servers/outcome.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_replies.h"

static void stray_on_unlinked(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct key_server *n = k->src;
	int64_t deleted;
	if (a->why || !resp_integer(a->bytes, &deleted)) {
		mover_key_failed(k, n, "UNLINK", a->why ? slice_of(a->why) : a->bytes);
		return;
	}
	n->m->tally.deleted += deleted > 0;
	mover_key_done(k);
	if (mover_awake(n->m)) mover_node_refill(n);
}

/* The script only hides the deletion from subscribers, so a server without scripts can do without.
 */
static void stray_on_script(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (a->why || !redis_refuses_command(a->bytes) || !mover_awake(k->src->m))
		stray_on_unlinked(k, a);
	else
		server_conn_ask_words(k->src->node->conn, stray_on_unlinked, k,
				      RESP_WORDS(SLICE("UNLINK"), mover_key_slice(k)));
}

void mover_stray_unlink(struct mover_key *k)
{
	server_conn_ask_words(
	    k->src->node->conn, stray_on_script, k,
	    RESP_WORDS(SLICE("EVAL"), slice_of(lua_stray_unlink), SLICE("1"), mover_key_slice(k)));
}
