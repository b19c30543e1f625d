#include "agent/move/chores/replicating.h"

#include "common/base/clock.h"

enum { RETRY_US = 200000 };

struct replicating_server {
	struct mover_replicating *chore;
	struct mover_job *m;
	struct mover_node *node;
	struct replica_wait wait;
	bool is_due;	   /* `wait` has not succeeded yet */
	uint64_t retry_us; /* when to repeat a failed `wait`; 0 if it has not failed */
};

struct mover_replicating {
	struct mover_job *m;
	struct replicating_server servers[]; /* indexed by mover_node.index */
};

bool mover_replicating_begin(struct mover_replicating *c)
{
	bool any = false;
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		struct replicating_server *n = &c->servers[i];
		/* A server is `lost` if the transition has given up on it, for example because it
		 * is dead. In a cache, do not wait for a lost server. If the job deletes keys
		 * instead of moving them, it writes only to the servers that it scans, so wait only
		 * for those servers. */
		const bool takes_part = n->node->conn && (!n->node->lost || c->m->storage) &&
					(n->node->is_scanned || c->m->kind == MOVER_MOVE);
		n->is_due = takes_part && n->node->rule != REPLICA_RULE_NEVER;
		any |= n->is_due;
	}
	return any;
}

static void all_on_waited(void *ctx, const char *why)
{
	struct replicating_server *n = ctx;
	n->is_due = why != NULL;
	n->retry_us = why ? clock_now_us() + RETRY_US : 0;
	if (why) mover_error_by(n->node, n->wait.code, why);
}

enum chore_result mover_replicating_turn(struct mover_replicating *c, uint64_t now_us)
{
	bool all = true;
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		struct replicating_server *n = &c->servers[i];
		if (!n->is_due) continue;
		all = false;
		if (!n->wait.runs && now_us >= n->retry_us && server_conn_up(n->node->conn))
			replica_wait_start(&n->wait, n->node->conn, n->node->rule, all_on_waited,
					   n);
	}
	return chore_result_of(c->m, all);
}

struct replicating_progress mover_replicating_progress(const struct mover_replicating *c,
						       const struct mover_node *node)
{
	const struct replicating_server *n = &c->servers[node->index];
	return (struct replicating_progress){ n->is_due, n->wait.runs, n->retry_us != 0 };
}

struct mover_replicating *mover_replicating_new(struct mover_job *m)
{
	return CHORE_NEW(struct mover_replicating, m);
}
