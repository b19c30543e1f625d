#include "common/net/helper.h"

#include <sched.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/crash.h"
#include "common/base/memory.h"
#include "common/net/mailbox.h"

enum { NICER = 5 }; /* added to its nice value: a third of the CPU time of other threads */

TAILQ_HEAD(helper_jobs, helper_job);

struct helper {
	pthread_t thread;
	struct mailbox wake;  /* of the loop: a job is finished */
	pthread_mutex_t lock; /* of all below, and of each job's `list` */
	pthread_cond_t changed;
	struct helper_jobs waiting, finished;
	bool ends;
};

static void job_append(struct helper *h, struct helper_jobs *list, struct helper_job *job)
{
	job->list = list;
	TAILQ_INSERT_TAIL(list, job, next);
	pthread_cond_broadcast(&h->changed);
}

static void job_remove(struct helper_job *job)
{
	TAILQ_REMOVE(job->list, job, next);
	job->list = NULL;
}

/* A new thread inherits real-time scheduling, where nice values do not count: it would keep the CPU
 * from the loop. On Linux, these calls change the calling thread only. */
static void lower_priority(void)
{
	const int policy = sched_getscheduler(0);
	if (policy == SCHED_FIFO || policy == SCHED_RR)
		sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){ 0 });
	setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + NICER);
}

static void *helper_main(void *arg)
{
	struct helper *h = arg;
	crash_prepare_thread();
	lower_priority();
	pthread_mutex_lock(&h->lock);
	while (!h->ends) {
		struct helper_job *job = TAILQ_FIRST(&h->waiting);
		if (!job) {
			pthread_cond_wait(&h->changed, &h->lock);
			continue;
		}
		job_remove(job);
		pthread_mutex_unlock(&h->lock);
		job->run(job->owner);
		pthread_mutex_lock(&h->lock);
		job_append(h, &h->finished, job);
		/* The loop needs the lock as soon as it wakes. */
		pthread_mutex_unlock(&h->lock);
		mailbox_post(&h->wake, &(struct mail){ 0 });
		pthread_mutex_lock(&h->lock);
	}
	pthread_mutex_unlock(&h->lock);
	return NULL;
}

/* One mail for each job, also for one that was cancelled since. */
static void helper_on_mail(void *owner, const struct mail *m)
{
	struct helper *h = owner;
	(void)m;
	pthread_mutex_lock(&h->lock);
	struct helper_job *job = TAILQ_FIRST(&h->finished);
	if (job) job_remove(job);
	pthread_mutex_unlock(&h->lock);
	if (job) job->done(job->owner);
}

void helper_give(struct helper *h, struct helper_job *job)
{
	pthread_mutex_lock(&h->lock);
	job_append(h, &h->waiting, job);
	pthread_mutex_unlock(&h->lock);
}

void helper_cancel(struct helper *h, struct helper_job *job)
{
	pthread_mutex_lock(&h->lock);
	while (!job->list) pthread_cond_wait(&h->changed, &h->lock);
	job_remove(job);
	pthread_mutex_unlock(&h->lock);
}

struct helper *helper_new(struct io_loop *l, const char *name)
{
	struct helper *h = xmalloc(sizeof(*h));
	*h = (struct helper){ .lock = PTHREAD_MUTEX_INITIALIZER,
			      .changed = PTHREAD_COND_INITIALIZER,
			      .waiting = TAILQ_HEAD_INITIALIZER(h->waiting),
			      .finished = TAILQ_HEAD_INITIALIZER(h->finished) };
	if (mailbox_init(&h->wake, l, helper_on_mail, h)) {
		if (io_thread_start(&h->thread, helper_main, h) == 0) {
			pthread_setname_np(h->thread, name);
			return h;
		}
		mailbox_fini(&h->wake);
	}
	free(h);
	return NULL;
}

void helper_free(struct helper **helper)
{
	struct helper *h = *helper;
	if (!h) return;
	pthread_mutex_lock(&h->lock);
	h->ends = true;
	pthread_cond_broadcast(&h->changed);
	pthread_mutex_unlock(&h->lock);
	io_thread_join(h->thread);
	mailbox_fini(&h->wake);
	free(h);
	*helper = NULL;
}
