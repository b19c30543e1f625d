/* faults.h - decides whether a server or a pool has a fault: a lasting problem that makes its
 * requests fail.
 *
 * Workers count each failed request, and record its reason. The main thread checks once a second:
 *
 * - A refusal begins a fault at once. A refusal is an error reply, such as -READONLY, which shows
 *   that the server rejects a whole class of requests.
 * - Other failures normally need two checks, at most 5 s apart. If both find that at least 1 % of
 *   the requests have failed, a fault begins. One check is enough if most requests have failed.
 * - A fault ends when the affected kind of request, such as writes, has worked for a few seconds.
 *   If clients send no such requests, the fault ends after a longer wait, since no client gets
 *   errors any more.
 *
 * Threads:   a worker calls the functions that count and record. The rest is for the main thread.
 * Ownership: nothing is allocated.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_STATS_FAULTS_H
#define TWINRING_PROXY_STATS_FAULTS_H

#include "proxy/stats/fault_state.h"
#include "proxy/stats/stats.h"

enum {
	FAULT_QUIET_US = 3000000, /* a fault ends when requests have worked for this long */
	FAULT_IDLE_US = 10000000, /* a fault also ends after this long without requests */
	/* Replaces FAULT_IDLE_US if the fault is a refusal. It is longer because a refusal may
	 * affect only writes, and writes may be rare. */
	FAULT_REFUSAL_IDLE_US = 20000000,
};

/* Record that the server has answered a request with this error. The request may be a client's, or
 * the proxy's own. Returns the fault that the error shows. */
enum fault faults_record_reply(struct stats_server *s, struct slice error);
/* Record that the server has answered -NOPERM to a command that the proxy needs in order to use the
 * connection. */
void faults_record_no_right(struct stats_server *s);
/* Record that a connection to the server has ended with `e`. If `e` is a timeout or ERR_REFUSED,
 * the server is now unreachable. Its last error reply then no longer explains its failures, so
 * faults_last_refusal() is cleared. */
void faults_record_close(struct stats_server *s, enum err e);
/* Returns the fault that the latest refusal has shown, or FAULT_NONE once the server works
 * again. */
enum fault faults_last_refusal(const struct stats_server *s);
/* Call it when a client's request for this server has failed. Does nothing for FAULT_NONE. */
void faults_count_server(struct stats_server *s, uint32_t worker, enum fault f);
/* Like faults_count_server(), for a request that got no reply. */
void faults_count_unanswered(struct stats_server *s, uint32_t worker, enum err e);
/* Count an error that a client has got. Does nothing for FAULT_NONE. */
void faults_count_pool(struct stats_pool *p, uint32_t worker, enum fault f);

/* True if, since the last faults_forget_unanswered(), a client has got an error because a server of
 * the pool did not answer. */
bool faults_has_unanswered(const struct stats_pool *p);
void faults_forget_unanswered(struct stats_pool *p);

/* Begin, change or end the fault, based on what has been counted and recorded since the last check.
 * `now_us` is monotonic. */
void faults_check(struct fault_state *s, struct fault_counts now, uint64_t now_us,
		  uint64_t wall_ms);
/* Forget the fault and all failures so far. */
void faults_reset(struct fault_state *s, struct fault_counts now);
/* Returns the percentage of recent requests that failed: at least 1, or 0 when requests no longer
 * fail. */
uint32_t faults_percent(const struct fault_state *s);

#endif
