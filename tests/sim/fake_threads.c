#include "tests/sim/fake_threads.h"

#include <semaphore.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/list.h"
#include "tests/sim/fake_io.h"

struct fake_thread {
	TAILQ_ENTRY(fake_thread) link;
	pthread_t thread;
	sem_t go;
	void *(*main)(void *arg);
	void *arg;
	/* What it waits for: the end of another, a loop, or a moment. */
	const struct fake_thread *joins;
	struct io_loop *loop;
	uint64_t until_us;
	bool ended, killed, is_paused;
};

static TAILQ_HEAD(, fake_thread) threads = TAILQ_HEAD_INITIALIZER(threads);
static struct fake_thread *running; /* NULL: the test itself */
static sem_t back;		    /* it waits, or has ended */

static struct fake_thread *thread_find(pthread_t thread)
{
	struct fake_thread *t;
	TAILQ_FOREACH (t, &threads, link) {
		if (pthread_equal(t->thread, thread)) return t;
	}
	abort();
}

static void *thread_main(void *arg)
{
	struct fake_thread *t = arg;
	sem_wait(&t->go);
	t->main(t->arg);
	t->ended = true;
	sem_post(&back);
	return NULL;
}

pthread_t fake_thread_start(void *(*main)(void *arg), void *arg)
{
	struct fake_thread *t = calloc(1, sizeof(*t));
	if (!t) abort();
	t->main = main;
	t->arg = arg;
	sem_init(&t->go, 0, 0);
	if (TAILQ_EMPTY(&threads)) sem_init(&back, 0, 0);
	TAILQ_INSERT_TAIL(&threads, t, link);
	if (pthread_create(&t->thread, NULL, thread_main, t) != 0) abort();
	return t->thread;
}

bool fake_thread_is_caller(void)
{
	return running != NULL;
}

static void thread_wait(struct fake_thread *t)
{
	sem_post(&back);
	sem_wait(&t->go);
}

void fake_thread_wait(struct io_loop *l, uint64_t until_us)
{
	struct fake_thread *t = running;
	t->loop = l;
	t->until_us = until_us;
	thread_wait(t);
}

void fake_thread_join(pthread_t thread)
{
	struct fake_thread *t = running;
	t->joins = thread_find(thread);
	thread_wait(t);
	t->joins = NULL;
}

static bool thread_can_go_on(const struct fake_thread *t)
{
	if (t->ended || t->killed || t->is_paused) return false;
	if (t->joins) return t->joins->ended;
	return t->loop ? fake_loop_is_ready(t->loop) : clock_now_us() >= t->until_us;
}

bool fake_threads_turn(void)
{
	struct fake_thread *t, *chosen = NULL;
	uint32_t count = 0;
	TAILQ_FOREACH (t, &threads, link) {
		if (thread_can_go_on(t) && random_below(++count) == 0) chosen = t;
	}
	if (!chosen) return false;
	running = chosen;
	sem_post(&chosen->go);
	sem_wait(&back);
	running = NULL;
	return true;
}

uint64_t fake_threads_wake_us(void)
{
	uint64_t first = UINT64_MAX;
	const struct fake_thread *t;
	TAILQ_FOREACH (t, &threads, link) {
		bool sleeps = !t->ended && !t->killed && !t->is_paused && !t->joins && !t->loop;
		if (sleeps && t->until_us < first) first = t->until_us;
	}
	return first;
}

bool fake_threads_any(void)
{
	return !TAILQ_EMPTY(&threads);
}

void fake_thread_kill(pthread_t thread)
{
	thread_find(thread)->killed = true;
}

void fake_thread_pause(pthread_t thread, bool is_paused)
{
	thread_find(thread)->is_paused = is_paused;
}

bool fake_thread_has_ended(pthread_t thread)
{
	return thread_find(thread)->ended;
}

void fake_threads_forget(void)
{
	struct fake_thread *t, *next;
	TAILQ_FOREACH_SAFE (t, &threads, link, next) {
		if (!t->ended) continue;
		pthread_join(t->thread, NULL);
		TAILQ_REMOVE(&threads, t, link);
		sem_destroy(&t->go);
		free(t);
	}
}
