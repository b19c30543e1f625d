#include "agent/move/mover_room.h"

#include "common/base/clock.h"
#include "common/proto/redis/redis_checkpoint.h"

enum {
	LOOK_US = 1000000,
	/* A server may need a moment to free our records, or its old table of keys. */
	FULL_LOOKS_MAX = 4,
};

static void on_info(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	struct node_room *r = &n->room;
	r->is_looking = false;
	r->looked_us = clock_now_us();
	r->added_bytes = n->m->byte_guess * n->incoming;
	if (!a->why) redis_memory_read(&r->memory, a->bytes);
	const uint64_t most = redis_memory_fill_limit(&r->memory);
	const bool is_full = !a->why && most > 0 && r->memory.used_bytes >= most;
	r->full_looks = is_full ? r->full_looks + 1 : 0;
	if (r->full_looks >= FULL_LOOKS_MAX) n->m->lacks_room = true;
}

bool mover_room_admits(struct mover_node *dst, size_t name_bytes)
{
	const struct mover *m = dst->m;
	struct node_room *r = &dst->room;
	if (m->protocol != PROTOCOL_REDIS || m->storage) return true;
	if (m->lacks_room) return false;
	if (!dst->conn || !server_conn_up(dst->conn)) return true;
	/* Half of the room, as the sizes of the keys are only a guess. */
	const double most = (double)redis_memory_fill_limit(&r->memory);
	const double room = most - (double)r->memory.used_bytes;
	const bool must_look = most > 0 && r->added_bytes > room / 2;
	const bool is_urgent = must_look && r->full_looks == 0;
	if (!r->is_looking && (is_urgent || clock_now_us() >= r->looked_us + LOOK_US)) {
		r->is_looking = true;
		server_conn_command(dst->conn, on_info, dst, "INFO");
	}
	if (must_look) return false;
	r->added_bytes += m->byte_guess + 2.0 * (double)(REDIS_RECORD_BYTES + name_bytes);
	return true;
}
