#include "proxy/redis/tracking/tracking_state.h"

#include "proxy/session/replies.h"

static void on_wake(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	client_look_again(owner);
}

/* Invalidations that are due are sent at the end of every loop iteration, so the timer only has to
 * wake the loop. */
static void on_due_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what, (void)owner;
}

struct tracking *tracking_get(struct client_conn *c)
{
	struct worker *w = c->worker;
	if (c->tracking) return tracking_of(c);
	if (!w->tracking) {
		w->tracking = xcalloc(1, sizeof(*w->tracking));
		w->tracking->parser.learnt = w->core.parser.learnt;
		TAILQ_INIT(&w->tracking->keys);
		io_timer_init(&w->tracking->due_timer, &w->core.loop, on_due_timer, w);
	}
	struct tracking *t = xmalloc(sizeof(*t));
	*t = (struct tracking){ .client = c, .id = c->id, .generation = 1 };
	TAILQ_INIT(&t->cached);
	io_timer_init(&t->wake, &w->core.loop, on_wake, c);
	HASH_ADD(hh, w->tracking->by_id, id, sizeof(t->id), t);
	c->tracking = &t->mode;
	return t;
}

struct tracking *tracking_find(const struct worker *w, uint32_t client)
{
	struct tracking *t = NULL;
	if (w->tracking) HASH_FIND(hh, w->tracking->by_id, &client, sizeof(client), t);
	return t;
}

void tracking_free(struct tracking *t)
{
	HASH_DELETE(hh, t->client->worker->tracking->by_id, t);
	if (t->is_due) LIST_REMOVE(t, due);
	t->client->tracking = NULL;
	io_timer_stop(&t->wake);
	scratch_fini(&t->invalidations);
	scratch_fini(&t->after_wait);
	scratch_fini(&t->redirected);
	scratch_fini(&t->foresight.key);
	free(t);
}

void tracking_count_at(struct tracking *t, uint64_t *metrics)
{
	if (t->metrics) {
		metric_sub(&t->metrics[POOL_tracking_clients], 1);
		metric_sub(&t->metrics[POOL_tracking_keys], t->key_count);
	}
	t->metrics = metrics;
	if (!metrics) return;
	metric_add(&metrics[POOL_tracking_clients], 1);
	metric_add(&metrics[POOL_tracking_keys], t->key_count);
}

void worker_tracking_free(struct worker *w)
{
	io_timer_stop(&w->tracking->due_timer);
	scratch_fini(&w->tracking->name);
	parser_fini(&w->tracking->parser);
	free(w->tracking);
	w->tracking = NULL;
}

void tracking_mark_due(struct tracking *t)
{
	if (!t->is_due) LIST_INSERT_HEAD(&t->client->worker->tracking->due, t, due);
	t->is_due = true;
	client_mark_dirty(t->client);
}
