#include "agent/move/servers/protection.h"

#include "common/base/clock.h"

enum { RETRY_US = 200000 };

static void set_protected(struct mover_node *n)
{
	n->protection.is_missing = n->protection.must_prove = false;
}

static void check_on_done(void *ctx, const char *why)
{
	struct mover_node *n = ctx;
	n->protection.look_at_us = clock_now_us() + RETRY_US;
	if (!why && !n->protection.look.alone) set_protected(n);
	else if (server_conn_up(n->conn)) n->protection.is_missing = true;
}

static void check_again(struct mover_node *n)
{
	struct mover_protection *p = &n->protection;
	if (n->m->limits.accepts_unprotected) set_protected(n);
	else if (!p->look.runs && clock_now_us() >= p->look_at_us && server_conn_up(n->conn))
		replica_wait_check(&p->look, n->conn, n->rule, check_on_done, n);
}

bool mover_protection_turn(struct mover_node *n)
{
	if (n->protection.is_missing) check_again(n);
	return !n->protection.is_missing;
}

bool mover_protection_prove(struct mover_job *m)
{
	bool all = true;
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		if (n->protection.must_prove) check_again(n);
		all &= !n->protection.must_prove;
	}
	return all;
}

const char *mover_unprotected(const struct mover_job *m)
{
	for (uint32_t i = 0; i < m->node_count && !m->over; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (n->protection.is_missing && server_conn_up(n->conn)) return n->name;
	}
	return NULL;
}
