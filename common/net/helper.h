/* helper.h - a thread that does slow work for one event loop, so that the loop can go on.
 *
 * Jobs run one after the other, in the order in which they were given. The thread has a lower
 * priority than the loop's.
 *
 * Threads:   all functions, and `done`, on the loop's thread; `run` on the helper's.
 * Ownership: a job is embedded in its owner. From helper_give() until `done` or helper_cancel(),
 *            the loop must not touch what `run` uses.
 * Errors:    helper_new() returns NULL when no thread or descriptor can be had.
 */
#ifndef TWINRING_COMMON_NET_HELPER_H
#define TWINRING_COMMON_NET_HELPER_H

#include "common/base/list.h"
#include "common/base/slice.h"
#include "common/net/io.h"

struct helper;

struct helper_job {
	void (*run)(void *owner);
	void (*done)(void *owner);
	void *owner;
	/* helper.c alone. */
	TAILQ_ENTRY(helper_job) next;
	struct helper_jobs *list; /* NULL: it is running */
};

/* `name`: of the thread, for `top -H`. */
struct helper *helper_new(struct io_loop *l, const char *name);
void helper_give(struct helper *h, struct helper_job *job);
/* Take back a job whose `done` has not been called. Waits if it is running. */
void helper_cancel(struct helper *h, struct helper_job *job);
/* No job may be left. Sets *h to NULL; NULL is a no-op. */
void helper_free(struct helper **h);

#endif
