/* wait_watch.h - notices when a server's writes are confirmed by WAIT for long. That is the slow
 * path; normally a replica's message confirms them (server/conn/proof.h).
 *
 * Threads:   workers call wait_watch_record(). The rest is for the main thread.
 * Ownership: struct stats_server has one struct wait_watch. Zeros mean the fast path.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_STATS_WAIT_WATCH_H
#define TWINRING_PROXY_STATS_WAIT_WATCH_H

#include <stdint.h>

/* Why no message has confirmed a write. If there are several causes, the last one is reported. */
enum wait_cause : uint8_t {
	WAIT_WITHOUT_CAUSE,
	WAIT_FOR_LATE_MESSAGES,
	WAIT_WITHOUT_REPLICA,
	WAIT_WITHOUT_CONTACT,
	WAIT_IN_CLUSTER,
	WAIT_FOR_LACK_OF_RIGHTS,
};

struct wait_watch {
	/* atomic: of the latest confirmation by WAIT since the last check */
	enum wait_cause recorded;
	enum wait_cause cause; /* WAIT_WITHOUT_CAUSE until the slow path has lasted for long */
	uint64_t since_ms;     /* Unix time of the first of those confirmations; 0: there is none */
	uint64_t recorded_ms;
	uint64_t messages, waits; /* the counters at the last check */
};

static inline void wait_watch_record(struct wait_watch *w, enum wait_cause cause)
{
	__atomic_store_n(&w->recorded, cause, __ATOMIC_RELAXED);
}

/* Call it once a second, with the metrics `copy_messages` and `copy_waits`. */
void wait_watch_check(struct wait_watch *w, uint64_t messages, uint64_t waits, uint64_t wall_ms);
const char *wait_cause_text(enum wait_cause cause);

#endif
