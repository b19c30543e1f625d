#include "common/net/dns_watch.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/memory.h"
#include "common/net/dns_lookup.h"
#include "common/net/dns_threads.h"

/* A lookup that uses a non-DNS source of nsswitch.conf may have no deadline. The watch reports a
 * lookup as hanging after LATE_US. */
enum { US_PER_MS = 1000, LATE_US = 30000000 };

struct lookup_job {
	struct dns_job job; /* must be first */
	struct dns_source source;
	struct server_set servers;
	const char *problem;
};

struct dns_watch {
	struct io_loop *loop;
	struct dns_source source;
	struct dns_news news;
	struct dns_threads *thread; /* NULL: no lookup is in flight */
	struct io_watch done;
	struct io_timer next;
	uint64_t since_us; /* when the present result was first seen */
	uint64_t results;  /* how often the result has changed, counting the first result */
	void (*on_news)(void *ctx);
	void *ctx;
};

/* --- one lookup ---------------------------------------------------------------------------- */

static void job_free(void *arg)
{
	struct lookup_job *job = arg;
	server_set_fini(&job->servers);
	dns_source_fini(&job->source);
	free(job);
}

static void job_run(void *arg)
{
	struct lookup_job *job = arg;
	job->problem = dns_lookup(&job->source, &job->servers);
}

/* NULL: no file descriptor or no thread is available. */
static struct dns_threads *job_start(const struct dns_source *source)
{
	struct dns_threads *thread = dns_threads_new(1);
	if (thread == NULL) return NULL;
	struct lookup_job *job = xcalloc(1, sizeof(*job));
	job->job = (struct dns_job){ .run = job_run, .drop = job_free };
	job->source = dns_source_copy(source);
	if (!dns_threads_submit(thread, &job->job)) dns_threads_free(&thread);
	return thread;
}

/* --- the watch ----------------------------------------------------------------------------- */

static void watch_record(struct dns_watch *w, struct server_set servers, const char *problem)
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
	if (w->thread == NULL) return;
	io_watch_stop(&w->done);
	dns_threads_free(&w->thread);
}

static void watch_on_done(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct dns_watch *w = owner;
	struct dns_jobs done;
	dns_threads_collect(w->thread, &done);
	struct lookup_job *job = (struct lookup_job *)STAILQ_FIRST(&done);
	if (job == NULL) return;
	watch_record(w, job->servers, job->problem);
	job_free(job);
	watch_drop_job(w);
	w->on_news(w->ctx);
}

static void watch_on_next(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct dns_watch *w = owner;
	if (w->thread != NULL) {
		w->news.problem = "the lookup hangs";
		w->on_news(w->ctx);
		return;
	}
	w->thread = job_start(&w->source);
	if (w->thread == NULL) {
		watch_record(w, (struct server_set){ 0 },
			     "no descriptor or thread is left to ask DNS");
		w->on_news(w->ctx);
		return;
	}
	io_watch_init(&w->done, w->loop, dns_threads_fd(w->thread), watch_on_done, w);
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
