#include "common/net/dns_watch.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/net/dns_lookup.h"

/* A source of nsswitch.conf may have no deadline. After LATE_US the news say so. */
enum { US_PER_MS = 1000, LATE_US = 30000000 };

/* The watch and the thread have one reference each. */
struct lookup_job {
	struct dns_source source;
	struct server_set servers;
	const char *problem;
	int done_fd; /* an eventfd */
	bool is_done;
	uint32_t refs;
};

struct dns_watch {
	struct io_loop *loop;
	struct dns_source source;
	struct dns_news news;
	struct lookup_job *job; /* NULL: none is under way */
	struct io_watch done;
	struct io_timer next;
	uint64_t since_us; /* when the present result was first seen */
	uint64_t results;  /* how many different results have followed each other */
	void (*on_news)(void *ctx);
	void *ctx;
};

/* --- one lookup ---------------------------------------------------------------------------- */

static void job_free(struct lookup_job *job)
{
	if (job->done_fd >= 0) close(job->done_fd);
	server_set_fini(&job->servers);
	dns_source_fini(&job->source);
	free(job);
}

static void job_unref(struct lookup_job *job)
{
	if (__atomic_sub_fetch(&job->refs, 1, __ATOMIC_ACQ_REL) == 0) job_free(job);
}

static void *job_run(void *arg)
{
	struct lookup_job *job = arg;
	job->problem = dns_lookup(&job->source, &job->servers);
	__atomic_store_n(&job->is_done, true, __ATOMIC_RELEASE);
	eventfd_write(job->done_fd, 1);
	job_unref(job);
	return NULL;
}

/* NULL: there is no descriptor or no thread for it. */
static struct lookup_job *job_start(const struct dns_source *source)
{
	pthread_t thread;
	sigset_t all, before;
	struct lookup_job *job = xcalloc(1, sizeof(*job));
	job->source = dns_source_copy(source);
	job->done_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	job->refs = 2;
	sigfillset(&all); /* signals are for the main thread */
	pthread_sigmask(SIG_SETMASK, &all, &before);
	const bool started = job->done_fd >= 0 && pthread_create(&thread, NULL, job_run, job) == 0;
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (!started) {
		job_free(job);
		return NULL;
	}
	pthread_detach(thread);
	return job;
}

/* --- the watch ----------------------------------------------------------------------------- */

static void watch_note(struct dns_watch *w, struct server_set servers, const char *problem)
{
	struct dns_news *news = &w->news;
	const uint64_t now_us = clock_now_us();
	if (w->results == 0 || !server_set_equal(servers, news->servers)) {
		const bool was_steady = news->is_settled || w->results <= 1;
		news->is_flapping = news->problem != NULL || !was_steady;
		server_set_fini(&news->servers);
		news->servers = server_set_copy(servers);
		w->since_us = now_us;
		w->results++;
	}
	news->problem = problem;
	news->is_settled = (now_us - w->since_us) / US_PER_MS >= w->source.settle_ms;
	if (news->is_settled) news->is_flapping = false;
	io_timer_set(&w->next, (uint64_t)w->source.interval_ms * US_PER_MS);
}

static void watch_drop_job(struct dns_watch *w)
{
	if (w->job == NULL) return;
	io_watch_stop(&w->done);
	job_unref(w->job);
	w->job = NULL;
}

static void watch_on_done(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct dns_watch *w = owner;
	if (!__atomic_load_n(&w->job->is_done, __ATOMIC_ACQUIRE)) return;
	watch_note(w, w->job->servers, w->job->problem);
	watch_drop_job(w);
	w->on_news(w->ctx);
}

static void watch_on_next(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct dns_watch *w = owner;
	if (w->job != NULL) {
		w->news.problem = "the lookup does not end";
		w->on_news(w->ctx);
		return;
	}
	w->job = job_start(&w->source);
	if (w->job == NULL) {
		watch_note(w, (struct server_set){ 0 },
			   "no descriptor or thread is left to ask DNS");
		w->on_news(w->ctx);
		return;
	}
	io_watch_init(&w->done, w->loop, w->job->done_fd, watch_on_done, w);
	io_watch_set(&w->done, IO_READ);
	io_timer_set(&w->next, LATE_US);
}

struct dns_watch *dns_watch_new(struct io_loop *l, const struct dns_source *source,
				void (*on_news)(void *ctx), void *ctx)
{
	struct dns_watch *w = xcalloc(1, sizeof(*w));
	w->loop = l;
	w->source = dns_source_copy(source);
	w->on_news = on_news;
	w->ctx = ctx;
	io_timer_init(&w->next, l, watch_on_next, w);
	io_timer_set(&w->next, 0);
	return w;
}

const struct dns_news *dns_watch_news(const struct dns_watch *w)
{
	return &w->news;
}

const struct dns_source *dns_watch_source(const struct dns_watch *w)
{
	return &w->source;
}

void dns_watch_free(struct dns_watch **w)
{
	if (*w == NULL) return;
	watch_drop_job(*w);
	io_timer_stop(&(*w)->next);
	server_set_fini(&(*w)->news.servers);
	dns_source_fini(&(*w)->source);
	free(*w);
	*w = NULL;
}
