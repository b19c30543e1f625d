#include "proxy/routes/types/latency.h"

#include <stdlib.h>

#include "common/base/list.h"
#include "common/base/memory.h"
#include "proxy/routes/fan.h"

/* An answer that has come, and has to wait. */
struct delay {
	LIST_ENTRY(delay) all;
	struct io_timer timer;
	struct fan *fan;
};

static void delay_end(struct delay *d)
{
	struct fan *f = d->fan;
	io_timer_stop(&d->timer);
	LIST_REMOVE(d, all);
	free(d);
	fan_answer_worst(f); /* there is only one */
	fan_free(f);
}

static void delay_on_time(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	delay_end(owner);
}

/* The client cannot tell whether its request or the answer was late. If requests waited, those that
 * it sends later could come first. */
static void latency_on_answer(struct fan *f, const struct answer *a)
{
	const union route_options *o = &f->by->spec->options;
	const uint64_t took_us = core_now(f->core) - f->parent->start_us,
		       total_us = o->latency.total_ms * 1000ull;
	uint64_t wait_us = (o->latency.before_ms + o->latency.after_ms) * 1000ull;
	if (total_us > took_us + wait_us) wait_us = total_us - took_us;
	if (wait_us == 0 || f->core->routes.hurries) {
		fan_answer(f, a);
		return;
	}
	struct delay *d = xcalloc(1, sizeof(*d));
	d->fan = f;
	fan_keep(f, a);
	f->pending++; /* as if there were one more answer to come: so the fan stays */
	LIST_INSERT_HEAD(&f->core->routes.delays, d, all);
	io_timer_init(&d->timer, &f->core->loop, delay_on_time, d);
	io_timer_set(&d->timer, wait_us);
}

void latency_close(struct core *core)
{
	core->routes.hurries = true;
	while (!LIST_EMPTY(&core->routes.delays)) delay_end(LIST_FIRST(&core->routes.delays));
}

static uint32_t latency_leg_child(const struct tree_route *t, const struct ask *ask,
				  struct slice *key_out)
{
	(void)t;
	*key_out = ask->key;
	return 0;
}

static void latency_send_leg(const struct tree_route *t, struct request *req, uint32_t child,
			     const struct route *to)
{
	fan_ask_leg(fan_new(t, req), child, to, req->head);
}

const struct handle_type latency_handle = {
	.is_up = tree_first_is_up,
	.begin = fan_ask_first,
	.on_answer = latency_on_answer,
	.key_use = KEY_USE_NONE,
	.leg_child = latency_leg_child,
	.send_leg = latency_send_leg,
};
