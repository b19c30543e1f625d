#include "agent/move/chores/room.h"

#include "agent/server/redis_memory.h"
#include "common/base/clock.h"
#include "common/proto/redis/redis_checkpoint.h"

enum {
	CHECK_US = 1000000,
	/* Stop only after this many checks in a row have found the server full, because a server
	 * can be full for just a moment. The server may be in a rehash. Or a script
	 * (bound_records.lua) may have deleted Twinring's records of moved keys to make room, and
	 * the server is still freeing their memory. */
	FULL_CHECKS_MAX = 4,
};

struct room_server {
	struct mover_room *chore;
	struct mover_job *m;
	struct mover_node *node;
	struct redis_memory memory;
	uint64_t checked_us;
	double added_bytes;   /* an estimate of the memory added since `looked_us` */
	uint32_t full_checks; /* checks in a row that found the server full */
	bool is_checking;
};

struct mover_room {
	struct mover_job *m;
	bool is_lacking;
	struct room_server servers[]; /* indexed by mover_node.index */
};

static void on_info(void *ctx, const struct server_answer *a)
{
	struct room_server *n = ctx;
	n->is_checking = false;
	n->checked_us = clock_now_us();
	n->added_bytes = n->m->tally.byte_guess * n->node->incoming;
	if (!a->why) redis_memory_read(&n->memory, a->bytes);
	const uint64_t most = redis_memory_fill_limit(&n->memory);
	const bool is_full = !a->why && most > 0 && n->memory.used_bytes >= most;
	n->full_checks = is_full ? n->full_checks + 1 : 0;
	if (n->full_checks >= FULL_CHECKS_MAX) n->chore->is_lacking = true;
}

bool mover_room_admits(struct mover_room *c, const struct mover_node *target, size_t name_bytes)
{
	const struct mover_job *m = c->m;
	struct room_server *dst = &c->servers[target->index];
	if (m->protocol != PROTOCOL_REDIS || m->storage) return true;
	if (c->is_lacking) return false;
	if (!dst->node->conn || !server_conn_up(dst->node->conn)) return true;
	/* Use only half of the free memory before checking again, because the key sizes are
	 * estimates. */
	const double most = (double)redis_memory_fill_limit(&dst->memory);
	const double room = most - (double)dst->memory.used_bytes;
	const bool must_check = most > 0 && dst->added_bytes > room / 2;
	const bool is_urgent = must_check && dst->full_checks == 0;
	if (!dst->is_checking && (is_urgent || clock_now_us() >= dst->checked_us + CHECK_US)) {
		dst->is_checking = true;
		server_conn_command(dst->node->conn, on_info, dst, "INFO");
	}
	if (must_check) return false;
	dst->added_bytes += m->tally.byte_guess + 2.0 * (double)(REDIS_RECORD_BYTES + name_bytes);
	return true;
}

bool mover_room_is_lacking(const struct mover_room *c)
{
	return c->is_lacking;
}

struct mover_room *mover_room_new(struct mover_job *m)
{
	return CHORE_NEW(struct mover_room, m);
}
