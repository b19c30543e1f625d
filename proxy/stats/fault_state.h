/* fault_state.h - what faults.h remembers about one server or pool.
 *
 * A fault is a lasting problem that makes requests fail. A refusal is an error reply which shows
 * that the server rejects a whole class of requests. For example, -READONLY shows that it rejects
 * all writes. The main thread checks for faults once a second.
 *
 * Threads:   workers write the atomic members. The others belong to the main thread.
 * Ownership: struct stats_pool and struct stats_server each own one. Zeros mean no fault.
 * Errors:    none; this header has only types.
 */
#ifndef TWINRING_PROXY_STATS_FAULT_STATE_H
#define TWINRING_PROXY_STATS_FAULT_STATE_H

#include "common/model/pool/fault.h"

/* The values of the counters at one moment. The counters only grow. */
struct fault_counts {
	uint64_t worked, failed;
	uint64_t pool_writes; /* the pool's writes, divided by its number of servers */
};

struct fault_state {
	/* What workers have recorded since the last check: the latest refusal, and the latest
	 * failure that was not a refusal. Each is an atomic enum fault. */
	uint8_t latest_refusal, latest_failure;
	/* The server's latest refusal, as an atomic enum fault. It is cleared when the server works
	 * again. */
	uint8_t last_refusal;
	bool has_unanswered; /* atomic; the result of faults_has_unanswered() */
	enum fault fault;    /* the current fault, or FAULT_NONE */
	uint64_t since_ms;   /* Unix time of the fault's first failure */
	uint64_t named_us;   /* when `fault` was last set */
	uint64_t failed_us;  /* the time of the latest check that found failures, or 0 */
	struct fault_counts last, at_failure; /* the counters at the last check, and at failed_us */
	/* How many requests have worked and failed since the failures began. Both counts decay, so
	 * older requests weigh less. */
	double recent_worked, recent_failed;
	uint64_t subject; /* the pool_server.id or server_pool.serial to which this state applies */
	bool is_joining;  /* a transition is adding the server: it is only in the next ring */
};

#endif
