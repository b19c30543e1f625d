/* fault_state.h - what faults.h remembers about one server or pool.
 *
 * Threads:   workers write the atomic members. The others belong to the main thread.
 * Ownership: struct stats_pool and struct stats_server each own one. Zeros mean no fault.
 * Errors:    none; this header has only types.
 */
#ifndef TWINRING_PROXY_STATS_FAULT_STATE_H
#define TWINRING_PROXY_STATS_FAULT_STATE_H

#include "common/model/pool/fault.h"

/* Counters at one moment. They only grow. */
struct fault_counts {
	uint64_t worked, failed;
	uint64_t pool_writes; /* the pool's writes, divided by its number of servers */
};

struct fault_state {
	/* Atomic, enum fault: the latest reasons since the last check. */
	uint8_t noted_refusal, noted_failure;
	/* Atomic, enum fault: the server's latest refusal. It is cleared when the server works
	 * again. */
	uint8_t last_refusal;
	bool has_unanswered; /* atomic: faults_has_unanswered() */
	enum fault fault;    /* FAULT_NONE: there is none now */
	uint64_t since_ms;   /* Unix time of the fault's first failure */
	uint64_t named_us;   /* when `fault` got its value */
	uint64_t failed_us;  /* the latest check that found failures; 0: none has */
	struct fault_counts last, at_failure; /* at the last check, and at failed_us */
	double recent_worked, recent_failed;  /* while requests fail; older ones weigh less */
	uint64_t subject; /* the pool_server.id or server_pool.serial that all this is about */
	bool is_joining;  /* only the next ring has the server */
};

#endif
