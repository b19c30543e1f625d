/* dns_threads.h - the threads that ask DNS, so that no event loop waits for a name server.
 *
 * A lookup cannot be interrupted, and may never end. So the owner never waits for these threads,
 * as it would for helper.h. A thread starts with the first job that needs it.
 *
 * Threads:   call the functions on one thread. `run` is called on another one; `drop` on any.
 * Ownership: a job belongs to the threads from dns_threads_submit() until dns_threads_collect().
 * Errors:    see the functions.
 */
#ifndef TWINRING_COMMON_NET_DNS_THREADS_H
#define TWINRING_COMMON_NET_DNS_THREADS_H

#include "common/base/list.h"
#include "common/base/slice.h"

struct dns_threads;

/* The first member of a caller's struct. Both functions get a pointer to that struct. */
struct dns_job {
	STAILQ_ENTRY(dns_job) link;
	void (*run)(void *job);	 /* may block; uses nothing outside the job */
	void (*drop)(void *job); /* frees a job that is left after dns_threads_free() */
};
STAILQ_HEAD(dns_jobs, dns_job);

/* NULL: no descriptor is left. */
struct dns_threads *dns_threads_new(uint32_t threads_max);
/* The descriptor is readable when jobs have run. Stop watching it before dns_threads_free(). */
int dns_threads_fd(const struct dns_threads *p);
/* False: no thread can be started. The job then waits until a later call starts one. */
bool dns_threads_submit(struct dns_threads *p, struct dns_job *job);
/* Move all jobs that have run to *out. */
void dns_threads_collect(struct dns_threads *p, struct dns_jobs *out);
/* Does not wait for a job that runs. Sets *threads to NULL; NULL is a no-op. */
void dns_threads_free(struct dns_threads **threads);

#endif
