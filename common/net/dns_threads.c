#include "common/net/dns_threads.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/crash.h"
#include "common/base/memory.h"
#include "common/net/dns_call.h"

struct dns_threads {
	uint32_t threads_max;
	int event_fd;
	pthread_mutex_t lock; /* guards all below */
	pthread_cond_t wake;
	struct dns_jobs todo, done;
	uint32_t threads, idle;
	uint32_t refs; /* the owner and each thread */
	bool stop;
};

/* With the lock held; lets go of it. */
static void dns_threads_unref(struct dns_threads *p)
{
	bool last = --p->refs == 0;
	pthread_mutex_unlock(&p->lock);
	if (!last) return;
	struct dns_job *job, *next;
	STAILQ_CONCAT(&p->todo, &p->done);
	STAILQ_FOREACH_SAFE (job, &p->todo, link, next) job->drop(job);
	close(p->event_fd);
	pthread_cond_destroy(&p->wake);
	pthread_mutex_destroy(&p->lock);
	free(p);
}

static void *dns_threads_main(void *arg)
{
	struct dns_threads *p = arg;
	crash_prepare_thread();
	struct dns_job *job;
	pthread_mutex_lock(&p->lock);
	while (!p->stop) {
		job = STAILQ_FIRST(&p->todo);
		if (!job) {
			p->idle++;
			pthread_cond_wait(&p->wake, &p->lock);
			p->idle--;
			continue;
		}
		STAILQ_REMOVE_HEAD(&p->todo, link);
		pthread_mutex_unlock(&p->lock);
		job->run(job);
		pthread_mutex_lock(&p->lock);
		STAILQ_INSERT_TAIL(&p->done, job, link);
		if (eventfd_write(p->event_fd, 1) != 0) {
		} /* full: it is readable anyway */
	}
	dns_threads_unref(p);
	dns_call_release_thread();
	return NULL;
}

/* With the lock held. Signals are main's: helpers block them all. */
static void dns_threads_spawn(struct dns_threads *p)
{
	pthread_t t;
	sigset_t all, old;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	if (pthread_create(&t, NULL, dns_threads_main, p) == 0) {
		pthread_detach(t);
		p->threads++;
		p->refs++;
	}
	pthread_sigmask(SIG_SETMASK, &old, NULL);
}

struct dns_threads *dns_threads_new(uint32_t threads_max)
{
	struct dns_threads *p = xcalloc(1, sizeof(*p));
	p->threads_max = threads_max;
	p->event_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	if (p->event_fd < 0) {
		free(p);
		return NULL;
	}
	pthread_mutex_init(&p->lock, NULL);
	pthread_cond_init(&p->wake, NULL);
	STAILQ_INIT(&p->todo);
	STAILQ_INIT(&p->done);
	p->refs = 1;
	return p;
}

int dns_threads_fd(const struct dns_threads *p)
{
	return p->event_fd;
}

bool dns_threads_submit(struct dns_threads *p, struct dns_job *job)
{
	pthread_mutex_lock(&p->lock);
	STAILQ_INSERT_TAIL(&p->todo, job, link);
	if (p->idle == 0 && p->threads < p->threads_max) dns_threads_spawn(p);
	const bool has_thread = p->threads > 0;
	pthread_cond_signal(&p->wake);
	pthread_mutex_unlock(&p->lock);
	return has_thread;
}

void dns_threads_collect(struct dns_threads *p, struct dns_jobs *out)
{
	eventfd_t n;
	STAILQ_INIT(out);
	pthread_mutex_lock(&p->lock);
	if (eventfd_read(p->event_fd, &n) == 0) STAILQ_CONCAT(out, &p->done);
	pthread_mutex_unlock(&p->lock);
}

void dns_threads_free(struct dns_threads **threads)
{
	struct dns_threads *p = *threads;
	*threads = NULL;
	if (!p) return;
	pthread_mutex_lock(&p->lock);
	p->stop = true;
	pthread_cond_broadcast(&p->wake);
	dns_threads_unref(p);
}
