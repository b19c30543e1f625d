#include "agent/ctl/doctor/sampling.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/ctl/doctor/memcached_sample.h"
#include "agent/ctl/doctor/redis_sample.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/client/dump_drain.h"

enum { VISITS_MAX = 128 }; /* parallel connections; well below the usual 1,024 descriptors */
enum { TICK_US = 250000, TICKS_PER_LINE = 4, ANSWER_MAX_BYTES = 64 << 20 };
/* The time limit for one server's whole sample, as a multiple of the timeout. */
enum { TIMEOUTS_PER_VISIT = 3 };

struct sampling {
	struct io_loop loop;
	struct io_timer tick;
	uint32_t tick_count;
	struct server_sample *samples;
	uint32_t count, begun_count, done_count;
	uint64_t key_count, timeout_us;
	struct sample_visit visits[VISITS_MAX];
};

/* --- one server ---------------------------------------------------------------------------- */

static void visit_on_up(void *ctx)
{
	struct sample_visit *v = ctx;
	net_addr_name(server_conn_addr(v->conn), v->sample->identity);
	if (v->sample->peer.protocol == PROTOCOL_REDIS) redis_sample_ask(v);
	else memcached_sample_ask(v);
}

static void visit_on_down(void *ctx, const char *why)
{
	struct sample_visit *v = ctx;
	if (v->state == VISIT_IS_OVER || v->state == VISIT_NEEDS_LOGIN) return;
	v->sample->answers |= server_conn_answers(v->conn);
	sample_fail(v->sample, "%s", why);
	v->state = VISIT_IS_OVER;
}

/* Open the connection. Log in to a memcached only after it has demanded authentication. The login
 * is a `set` command, so a memcached that was started without -Y would store the login as a key. */
static void visit_connect(struct sampling *run, struct sample_visit *v)
{
	static const struct server_conn_events events = { visit_on_up, visit_on_down };
	struct server_peer peer = v->sample->peer;
	peer.timeout_ms = (uint32_t)(run->timeout_us / 1000);
	peer.answer_max = ANSWER_MAX_BYTES;
	v->logs_in = peer.protocol == PROTOCOL_REDIS || v->state == VISIT_NEEDS_LOGIN;
	if (!v->logs_in) peer.login = (struct server_login){ .tls = peer.login.tls };
	server_conn_free(&v->conn);
	v->state = VISIT_ASKS;
	v->conn = server_conn_new(&run->loop, &peer, &events, v);
}

static void visit_on_tick(const struct sampling *run, struct sample_visit *v)
{
	const uint64_t spent_us = clock_now_us() - v->began_us;
	if (v->state == VISIT_WAITS && spent_us < run->timeout_us) {
		v->state = VISIT_ASKS;
		memcached_sample_ask(v);
	} else if (v->state == VISIT_WAITS) {
		sample_fail(v->sample, "%s", v->memcached.waits_for);
		v->state = VISIT_IS_OVER;
	} else if (v->state == VISIT_ASKS && spent_us > TIMEOUTS_PER_VISIT * run->timeout_us) {
		if (v->sample->key_count == 0) sample_fail(v->sample, "it answers too slowly");
		v->state = VISIT_IS_OVER;
	}
}

/* Reconnect if the server wants a login, or go on to the next server if the sample is done. A
 * memcached may still be listing keys, and its drain then needs a descriptor too. */
static void visit_advance(struct sampling *run, struct sample_visit *v)
{
	if (v->sample != NULL && v->state == VISIT_NEEDS_LOGIN) visit_connect(run, v);
	if (v->sample != NULL && v->state == VISIT_IS_OVER) {
		server_conn_free(&v->conn);
		if (sample_has_failed(v->sample)) v->sample->key_count = 0;
		run->key_count += v->sample->key_count;
		run->done_count++;
		v->sample = NULL;
	}
	while (v->sample == NULL && run->begun_count < run->count &&
	       dump_drains_count(&run->loop) < VISITS_MAX) {
		struct server_sample *next = &run->samples[run->begun_count++];
		if (sample_has_failed(next)) {
			run->done_count++;
			continue;
		}
		*v = (struct sample_visit){ .sample = next, .began_us = clock_now_us() };
		visit_connect(run, v);
	}
}

/* --- all servers --------------------------------------------------------------------------- */

static void show_progress(const struct sampling *run)
{
	const bool redraws = isatty(STDERR_FILENO) != 0;
	if (!redraws && run->tick_count % TICKS_PER_LINE != 0) return;
	fprintf(stderr, "sampling: %u of %u servers done, %llu keys%s", run->done_count, run->count,
		(unsigned long long)run->key_count, redraws ? "\r" : "\n");
}

static void on_tick(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct sampling *run = owner;
	for (struct sample_visit *v = run->visits; v < run->visits + VISITS_MAX; v++)
		if (v->sample != NULL) visit_on_tick(run, v);
	run->tick_count++;
	show_progress(run);
	io_timer_set(&run->tick, TICK_US);
}

void sampling_run(struct server_sample *samples, uint32_t count, uint32_t timeout_ms)
{
	struct sampling *run = xcalloc(1, sizeof(*run));
	run->samples = samples;
	run->count = count;
	run->timeout_us = timeout_ms * 1000ULL;
	if (!io_loop_init(&run->loop)) abort();
	io_timer_init(&run->tick, &run->loop, on_tick, run);
	io_timer_set(&run->tick, TICK_US);
	for (;;) {
		for (struct sample_visit *v = run->visits; v < run->visits + VISITS_MAX; v++)
			visit_advance(run, v);
		if (run->done_count == count) break;
		io_loop_turn(&run->loop);
	}
	if (run->tick_count > 0 && isatty(STDERR_FILENO)) fprintf(stderr, "%70s\r", "");
	io_timer_stop(&run->tick);
	dump_drains_finish(&run->loop);
	io_loop_fini(&run->loop);
	free(run);
}
