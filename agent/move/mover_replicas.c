#include "agent/move/mover_replicas.h"

#include "agent/move/mover_outcome.h"
#include "agent/move/mover_pass.h"
#include "common/base/clock.h"
#include "common/base/list.h"

enum { RETRY_US = 200000 };

/* --- a target without a replica in step ---------------------------------------------------- */

static void set_protected(struct mover_node *n)
{
	struct mover_replicas *c = &n->copies;
	struct mover_key *k;
	c->is_unprotected = c->must_prove = false;
	while ((k = LIST_FIRST(&c->parked))) {
		LIST_REMOVE(k, replica_link);
		LIST_INSERT_HEAD(&c->arrived, k, replica_link);
	}
}

static void look_on_done(void *ctx, const char *why)
{
	struct mover_node *n = ctx;
	n->copies.look_at_us = clock_now_us() + RETRY_US;
	if (!why && !n->copies.look.alone) set_protected(n);
	else if (server_conn_up(n->conn)) n->copies.is_unprotected = true;
}

static void look_again(struct mover_node *n)
{
	struct mover_replicas *c = &n->copies;
	if (n->m->limits.accepts_unprotected) set_protected(n);
	else if (!c->look.runs && clock_now_us() >= c->look_at_us && server_conn_up(n->conn))
		replica_wait_look(&c->look, n->conn, c->rule, look_on_done, n);
}

bool mover_replicas_see_refusal(struct mover_node *n, struct slice answer)
{
	if (n->copies.rule != REPLICA_RULE_BY_KEY || !resp_is_error(answer) ||
	    failure_code_of_reply(answer) != FAILURE_NO_REPLICA)
		return false;
	n->copies.is_unprotected = true;
	return true;
}

bool mover_replicas_park(struct mover_key *k, void (*resume)(struct mover_key *k))
{
	if (!k->dst->copies.is_unprotected) return false;
	k->on_copied = resume;
	LIST_INSERT_HEAD(&k->dst->copies.parked, k, replica_link);
	return true;
}

bool mover_replicas_protect_targets(struct mover *m)
{
	bool all = true;
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		if (n->copies.must_prove) look_again(n);
		all &= !n->copies.must_prove;
	}
	return all;
}

const char *mover_replicas_unprotected(const struct mover *m)
{
	for (uint32_t i = 0; i < m->node_count && !m->over; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (n->copies.is_unprotected && server_conn_up(n->conn)) return n->name;
	}
	return NULL;
}

/* --- a batch of keys ----------------------------------------------------------------------- */

static void batch_end(struct mover_node *n, enum failure_code code, const char *why)
{
	const bool is_alone =
	    !why && n->copies.batch_wait.alone && !n->m->limits.accepts_unprotected;
	struct mover_key *k;
	while ((k = LIST_FIRST(&n->copies.batch))) {
		LIST_REMOVE(k, replica_link);
		if (why) {
			k->src->pass_failed += n == k->dst;
			mover_key_done(k);
		} else if (is_alone && n == k->dst) {
			n->copies.is_unprotected = true;
			mover_replicas_park(k, k->on_copied);
		} else if (mover_awake(n->m)) {
			k->on_copied(k);
		} else {
			mover_key_done(k);
		}
	}
	if (why) mover_error_by(n, code, why);
}

static void batch_on_waited(void *ctx, const char *why)
{
	struct mover_node *n = ctx;
	batch_end(n, n->copies.batch_wait.code, why);
}

void mover_replicas_turn(struct mover_node *n)
{
	struct mover_replicas *c = &n->copies;
	struct mover_key *k;
	if (c->is_unprotected) look_again(n);
	if (c->batch_wait.runs || LIST_EMPTY(&c->arrived)) return;
	while ((k = LIST_FIRST(&c->arrived))) {
		LIST_REMOVE(k, replica_link);
		LIST_INSERT_HEAD(&c->batch, k, replica_link);
	}
	c->wait_count++;
	if (n->sink && server_conn_up(n->sink))
		replica_wait_start(&c->batch_wait, n->sink, c->rule, batch_on_waited, n);
	else batch_end(n, FAILURE_OTHER, "not connected");
}

void mover_replicas_await(struct mover_key *k, struct mover_node *n,
			  void (*copied)(struct mover_key *k))
{
	if (n->copies.rule == REPLICA_RULE_NEVER) {
		copied(k);
		return;
	}
	k->on_copied = copied;
	LIST_INSERT_HEAD(&n->copies.arrived, k, replica_link);
	mover_send_soon(n->m);
}

/* --- all servers --------------------------------------------------------------------------- */

bool mover_replicas_begin_all(struct mover *m)
{
	bool any = false;
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		/* A cache goes on without a lost server; only a mover writes to unlisted ones. */
		const bool takes_part = n->conn && (!n->lost || m->storage) &&
					(n->scan != SCAN_OFF || m->kind == MOVER_MOVE);
		n->copies.is_due = takes_part && n->copies.rule != REPLICA_RULE_NEVER;
		any |= n->copies.is_due;
	}
	return any;
}

static void all_on_waited(void *ctx, const char *why)
{
	struct mover_node *n = ctx;
	n->copies.is_due = why != NULL;
	n->copies.retry_us = why ? clock_now_us() + RETRY_US : 0;
	if (why) mover_error_by(n, n->copies.all_wait.code, why);
}

bool mover_replicas_have_all(struct mover *m, uint64_t now_us)
{
	bool all = true;
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		struct mover_replicas *c = &n->copies;
		if (!c->is_due) continue;
		all = false;
		if (!c->all_wait.runs && now_us >= c->retry_us && server_conn_up(n->conn))
			replica_wait_start(&c->all_wait, n->conn, c->rule, all_on_waited, n);
	}
	return all;
}
