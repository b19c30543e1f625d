#include "proxy/core/core.h"

#include "common/base/log.h"
#include "common/model/pool/transition.h"

enum { READ_ROOM_MIN = 64 * 1024 /* INBUF_SPARE and 48 KiB; with less, more reads end full */ };

uint64_t core_begin_turn(struct core *core)
{
	core->now_us = clock_now_us();
	core->inspection.traces = core->inspection.trace || log_on(LOG_LEVEL_VERB);
	if (core->inspection.traces) { /* each request gets a closer look */
		core->inspection.put_off += core->inspection.countdown - 1;
		core->inspection.countdown = 1;
	}
	core->now_taken = true;
	return core->now_us;
}

bool core_init(struct core *core, uint32_t index, struct worker_slot *stats)
{
	*core = (struct core){ .index = index, .stats = stats };
	core->inspection = (struct core_inspection){ .countdown = 1,
						     .sample_gap = 1,
						     .large_bytes = LARGE_BYTES_LEAST };
	core->rng = clock_now_us() * 0x9e3779b97f4a7c15u + index + 1;
	core->reply_max = UINT32_MAX;
	core_limit_buffers(core, 0);
	buf_pool_init(&core->bufs);
	return io_loop_init(&core->loop);
}

void core_free_garbage(struct core *core)
{
	while (core->garbage) {
		struct garbage *g = core->garbage;
		core->garbage = g->next;
		g->free(g);
	}
}

void core_fini(struct core *core)
{
	core_free_garbage(core);
	if (core->rbuf) buf_unref(core->rbuf);
	parser_fini(&core->parser);
	scratch_fini(&core->text);
	scratch_fini(&core->aside);
	buf_pool_fini(&core->bufs);
	io_loop_fini(&core->loop);
}

void core_limit_buffers(struct core *core, uint64_t max_bytes)
{
	core->limit.max = max_bytes;
	core->limit.quarter = max_bytes ? max_bytes / 4 / core->limit.peer_count : UINT64_MAX / 8;
	core->limit.low = core->limit.quarter * 4;
}

/* Each worker says what it holds when it asks, and at the end of its turns. */
static uint64_t core_all_bytes(const struct core *core)
{
	uint64_t all = core->bufs.bytes;
	metric_set(&core->stats->m[WORKER_buffer_bytes], all);
	for (uint32_t i = 0; i < core->limit.peer_count; i++)
		if (i != core->index)
			all += metric_get(&core->limit.peers[i].m[WORKER_buffer_bytes]);
	return all;
}

static uint64_t core_room_now(const struct core *core, uint32_t quarters)
{
	uint64_t most = core->limit.max / 4 * quarters, share = most / core->limit.peer_count;
	uint64_t own = core->bufs.bytes, all = core_all_bytes(core);
	uint64_t of_all = all < most ? most - all : 0, of_share = own < share ? share - own : 0;
	return of_all > of_share ? of_all : of_share;
}

bool core_is_nearly_full(struct core *core)
{
	const uint64_t most = core->limit.max / 8 * 7;
	if (!core->limit.max || core_all_bytes(core) < most) return false;
	buf_pool_squeeze(&core->bufs);
	return core_all_bytes(core) >= most;
}

uint64_t core_buffer_room(struct core *core, uint32_t quarters, uint64_t wanted)
{
	if (!core->limit.max) return UINT64_MAX;
	uint64_t room = core_room_now(core, quarters);
	if (room >= wanted) return room;
	/* What lies in free lists is no reason to make clients wait. */
	buf_pool_squeeze(&core->bufs);
	return core_room_now(core, quarters);
}

struct buf *core_read_buffer(struct core *core)
{
	struct buf *b = core->rbuf;
	bool in_use = b && b->refs > 1;
	if (in_use && buf_room(b) < READ_ROOM_MIN) {
		buf_unref(b);
		b = NULL;
	}
	if (!b) core->rbuf = b = buf_get(&core->bufs, BUF_READ);
	else if (!in_use) b->len = 0;
	core->rbuf_at = b->len;
	return b;
}

/* This clock goes on while the machine sleeps, so that a proxy which wakes up late is fenced. A
 * proxy that never got a lease runs by a saved topology, or its agent has no connection to the
 * store. */
bool core_is_fenced(const struct core *core, const struct transition *t)
{
	if (t->lease_ms == 0) return false;
	return clock_boot_us() >= __atomic_load_n(core->lease_until_us, __ATOMIC_RELAXED);
}

bool core_is_unattended(const struct core *core)
{
	const uint64_t until_us = __atomic_load_n(core->attended_until_us, __ATOMIC_RELAXED);
	return until_us != 0 && clock_boot_us() >= until_us;
}

bool core_is_out_of_touch(const struct core *core)
{
	return core_is_unattended(core) ||
	       clock_boot_us() >= __atomic_load_n(core->lease_until_us, __ATOMIC_RELAXED);
}
