#include "agent/coordinate/transition/lost_fence.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/ring_body.h"

enum { SHUT_MS = 400 }; /* then try again: a lost server may come back at any moment */

static void shut_begin(struct lost_fence *f);

static void shut_on_done(void *ctx, const struct failure *failure)
{
	struct lost_fence *f = ctx;
	f->shut = NULL;
	if (failure != NULL) {
		/* One that has answered, and refuses, is not asked again at once. */
		const bool refuses = clock_now_us() - f->began_us < SHUT_MS * 500ull;
		if (refuses) io_timer_set(&f->again, SHUT_MS * 1000ull);
		else shut_begin(f);
		return;
	}
	if (f->told != f->plan.state->epoch)
		log_notice("a lost server is back: proxies that still know it are refused there");
	f->told = f->plan.state->epoch;
}

static void shut_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	shut_begin(owner);
}

static void shut_begin(struct lost_fence *f)
{
	const struct pool_spec *ring = f->plan.ring;
	struct pool_spec gone = *ring;
	struct label_order order = f->plan.order;
	gone.servers = xcalloc(ring->server_count + 1, sizeof(*gone.servers));
	gone.server_count = 0;
	for (uint32_t i = 0; i < ring->server_count; i++)
		if (transition_is_lost_box(&f->plan.state->transition->rules, ring,
					   &ring->servers[i]))
			gone.servers[gone.server_count++] = ring->servers[i];
	order.label.step = f->plan.state->step; /* proxies that follow may look there, too */
	struct epoch_mark_plan plan = { .task = EPOCH_LABEL_AND_KILL,
					.from = &gone,
					.to = &gone,
					.mark = "",
					.label = &order,
					.primaries = f->plan.primaries,
					.timeout_ms = SHUT_MS };
	f->began_us = clock_now_us();
	if (gone.server_count > 0) f->shut = epoch_mark_start(f->loop, &plan, shut_on_done, f);
	free(gone.servers);
}

void lost_fence_init(struct lost_fence *f, struct io_loop *l)
{
	*f = (struct lost_fence){ .loop = l };
	io_timer_init(&f->again, l, shut_on_timer, f);
}

void lost_fence_follow(struct lost_fence *f, const struct lost_fence_plan *plan)
{
	char about[sizeof(f->about)];
	f->plan = *plan;
	snprintf(about, sizeof(about), "%llu.%u %llu", (unsigned long long)plan->state->epoch,
		 plan->state->step, (unsigned long long)primary_watch_changes(plan->primaries));
	if (strcmp(about, f->about) == 0) return;
	lost_fence_stop(f);
	memcpy(f->about, about, sizeof(about));
	shut_begin(f);
}

void lost_fence_stop(struct lost_fence *f)
{
	io_timer_stop(&f->again);
	epoch_mark_cancel(&f->shut);
	f->about[0] = 0;
}
