#include "agent/move/keys/key_replicas.h"

#include "agent/move/keys/pass.h"
#include "agent/move/servers/protection.h"
#include "common/base/list.h"

/* --- a target without a replica in sync ---------------------------------------------------- */

bool mover_replicas_see_refusal(struct key_server *n, struct slice answer)
{
	if (n->node->rule != REPLICA_RULE_BY_KEY || !resp_is_error(answer) ||
	    failure_code_of_reply(answer) != FAILURE_NO_REPLICA)
		return false;
	n->node->protection.is_missing = true;
	return true;
}

bool mover_replicas_park(struct mover_key *k, void (*resume)(struct mover_key *k))
{
	if (!k->dst->node->protection.is_missing) return false;
	k->on_copied = resume;
	LIST_INSERT_HEAD(&k->dst->copies.parked, k, replica_link);
	return true;
}

/* --- a batch of keys ----------------------------------------------------------------------- */

static void batch_end(struct key_server *n, enum failure_code code, const char *why)
{
	const bool is_alone =
	    !why && n->copies.batch_wait.alone && !n->m->limits.accepts_unprotected;
	struct mover_key *k;
	while ((k = LIST_FIRST(&n->copies.batch))) {
		LIST_REMOVE(k, replica_link);
		if (why) {
			k->src->pass.failed += n == k->dst;
			mover_key_done(k);
		} else if (is_alone && n == k->dst) {
			n->node->protection.is_missing = true;
			mover_replicas_park(k, k->on_copied);
		} else if (mover_awake(n->m)) {
			k->on_copied(k);
		} else {
			mover_key_done(k);
		}
	}
	if (why) mover_error_by(n->node, code, why);
}

static void batch_on_waited(void *ctx, const char *why)
{
	struct key_server *n = ctx;
	batch_end(n, n->copies.batch_wait.code, why);
}

void mover_replicas_turn(struct key_server *n)
{
	struct mover_replicas *c = &n->copies;
	struct mover_key *k;
	const bool is_protected = mover_protection_turn(n->node);
	while (is_protected && (k = LIST_FIRST(&c->parked))) {
		LIST_REMOVE(k, replica_link);
		LIST_INSERT_HEAD(&c->arrived, k, replica_link);
	}
	if (c->batch_wait.runs || LIST_EMPTY(&c->arrived)) return;
	while ((k = LIST_FIRST(&c->arrived))) {
		LIST_REMOVE(k, replica_link);
		LIST_INSERT_HEAD(&c->batch, k, replica_link);
	}
	n->node->latency.wait_count++;
	if (n->node->sink && server_conn_up(n->node->sink))
		replica_wait_start(&c->batch_wait, n->node->sink, n->node->rule, batch_on_waited,
				   n);
	else batch_end(n, FAILURE_OTHER, "not connected");
}

void mover_replicas_await(struct mover_key *k, struct key_server *n,
			  void (*replicated)(struct mover_key *k))
{
	if (n->node->rule == REPLICA_RULE_NEVER) {
		replicated(k);
		return;
	}
	k->on_copied = replicated;
	LIST_INSERT_HEAD(&n->copies.arrived, k, replica_link);
	mover_send_soon(n->m);
}
