#include "agent/move/marks/label_keeper.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/move/marks/epoch_mark.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"

enum {
	LABEL_AGAIN_MS = 60000, /* a server may lose its label: it is restarted, or replaced */
	LABEL_RETRY_MS = 5000,
	LABEL_TIMEOUT_MS = 5000,
};

struct label_keeper {
	struct io_loop *loop;
	struct epoch_mark *task;
	struct io_timer again;
	char about[200]; /* the ring, the epochs ... that the last task was for */
	uint64_t due_us, ring_epoch;
	bool store, ended;
	bool closes, has_closed;  /* connections: the last task; some task for `about` */
	bool cleans, has_cleaned; /* the last task is EPOCH_CLEAN; it has succeeded */
	char why[500];		  /* the last task failed                  */
	char conflict[600];	  /* found by the last task that has ended */
	char found[600];	  /* ... and by the one under way            */
	void (*on_change)(void *ctx);
	void *ctx;
};

static void keeper_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct label_keeper *k = owner;
	k->on_change(k->ctx);
}

static void keeper_on_done(void *ctx, const struct failure *failure)
{
	const bool ok = failure == NULL;
	const char *why = failure_text(failure);
	struct label_keeper *k = ctx;
	k->task = NULL;
	k->ended = true;
	k->has_closed |= ok && k->closes;
	k->has_cleaned = ok && k->cleans;
	if (!ok && strcmp(k->why, why) != 0)
		log_notice("not all servers have their label, or marks of a transition are left: "
			   "%s",
			   why);
	snprintf(k->why, sizeof(k->why), "%s", why);
	memcpy(k->conflict, k->found, sizeof(k->conflict));
	uint32_t wait_ms = ok ? LABEL_AGAIN_MS : LABEL_RETRY_MS;
	k->due_us = clock_now_us() + wait_ms * 1000ull;
	if (k->store) io_timer_set(&k->again, wait_ms * 1000ull);
	k->on_change(k->ctx);
}

static void keeper_on_conflict(void *ctx, const char *server, const char *why)
{
	struct label_keeper *k = ctx;
	if (k->found[0]) return;
	snprintf(k->found, sizeof(k->found), "%.100s: %s", server, why);
	text_make_valid(k->found);
}

static void make_order(const struct label_keeper_plan *plan, struct label_order *out)
{
	struct label *l = &out->label;
	*out = (struct label_order){ .former = plan->former, .pools = plan->pools };
	snprintf(l->cluster, sizeof(l->cluster), "%s", plan->state->lineage);
	snprintf(l->pool, sizeof(l->pool), "%s", plan->ring->name);
	l->epoch = plan->state->ring_epoch;
	l->step = pool_state_ring_step(plan->state);
	pool_label_ring(plan->ring, l->ring);
	memcpy(out->in_force, l->ring, sizeof(out->in_force));
	/* Without a ring, the label stops every proxy that does not know of the fence. */
	if (plan->state->fenced_database > 0) l->ring[0] = '\0';
}

static void keeper_begin(struct label_keeper *k, const struct label_keeper_plan *plan)
{
	struct label_order order;
	char mark[48];
	snprintf(mark, sizeof(mark), "%llu.%u", (unsigned long long)plan->state->epoch,
		 plan->state->step);
	struct epoch_mark_plan task = { .task = plan->clean ? EPOCH_CLEAN : EPOCH_LABEL,
					.from = plan->ring,
					.to = plan->clean && plan->old ? plan->old : plan->ring,
					.mark = mark,
					.was_cleaned = k->has_cleaned,
					.primaries = plan->primaries,
					.timeout_ms = LABEL_TIMEOUT_MS,
					.on_conflict = keeper_on_conflict };
	if (plan->store) {
		make_order(plan, &order);
		task.label = &order;
	}
	const char **spared = xcalloc(json_array_size(plan->spared) + 1, sizeof(*spared));
	for (size_t i = 0; i < json_array_size(plan->spared); i++)
		spared[task.spared_count++] = json_string_value(json_array_get(plan->spared, i));
	task.spared = spared;
	if (plan->spared && !k->has_closed) task.task = EPOCH_LABEL_AND_KILL;
	k->closes = task.task == EPOCH_LABEL_AND_KILL;
	k->cleans = task.task == EPOCH_CLEAN;
	if (plan->clean) failpoint("clean begins");
	k->ended = false;
	k->found[0] = 0;
	k->task = epoch_mark_start(k->loop, &task, keeper_on_done, k);
	free(spared);
}

static void keeper_about(const struct label_keeper_plan *plan, char out[200])
{
	snprintf(out, 200, "%.64s %llu %llu %d %d %d %llu", plan->state->ring,
		 (unsigned long long)plan->state->epoch,
		 (unsigned long long)plan->state->ring_epoch, plan->store, plan->clean,
		 plan->spared != NULL, (unsigned long long)primary_watch_changes(plan->primaries));
}

bool label_keeper_is_due(const struct label_keeper *k, const struct label_keeper_plan *plan)
{
	char about[200];
	if (plan->ring->protocol != PROTOCOL_REDIS || (!plan->store && !plan->clean)) return false;
	keeper_about(plan, about);
	return strcmp(about, k->about) != 0 ||
	       (k->ended && k->store && clock_now_us() >= k->due_us);
}

void label_keeper_run(struct label_keeper *k, const struct label_keeper_plan *plan)
{
	epoch_mark_cancel(&k->task);
	io_timer_stop(&k->again);
	char about[200];
	keeper_about(plan, about);
	k->has_closed &= strcmp(about, k->about) == 0;
	k->has_cleaned &= strcmp(about, k->about) == 0;
	memcpy(k->about, about, sizeof(about));
	k->store = plan->store;
	k->ring_epoch = plan->state->ring_epoch;
	keeper_begin(k, plan);
}

bool label_keeper_has_labelled(const struct label_keeper *k)
{
	return k->store && k->ended && !k->why[0];
}

bool label_keeper_has_closed(const struct label_keeper *k, uint64_t ring_epoch)
{
	return k->has_closed && k->ring_epoch == ring_epoch;
}

const char *label_keeper_conflict(const struct label_keeper *k)
{
	return k->conflict[0] ? k->conflict : NULL;
}

struct label_keeper *label_keeper_new(struct io_loop *l, void (*on_change)(void *ctx), void *ctx)
{
	struct label_keeper *k = xcalloc(1, sizeof(*k));
	k->loop = l;
	k->on_change = on_change;
	k->ctx = ctx;
	io_timer_init(&k->again, l, keeper_on_timer, k);
	return k;
}

void label_keeper_free(struct label_keeper **keeper)
{
	struct label_keeper *k = *keeper;
	if (!k) return;
	epoch_mark_cancel(&k->task);
	io_timer_stop(&k->again);
	free(k);
	*keeper = NULL;
}
