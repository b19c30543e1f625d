#include "proxy/stats/wait_watch.h"

#include "common/model/pool/own_names.h"

enum { LONG_MS = 10000, IDLE_MS = 60000 };

void wait_watch_check(struct wait_watch *w, uint64_t messages, uint64_t waits, uint64_t wall_ms)
{
	const enum wait_cause recorded =
	    __atomic_exchange_n(&w->recorded, WAIT_WITHOUT_CAUSE, __ATOMIC_RELAXED);
	const bool has_messages = messages - w->messages > waits - w->waits;
	w->messages = messages;
	w->waits = waits;
	if (has_messages ||
	    (recorded == WAIT_WITHOUT_CAUSE && wall_ms >= w->recorded_ms + IDLE_MS)) {
		w->since_ms = 0;
		w->cause = WAIT_WITHOUT_CAUSE;
	} else if (recorded != WAIT_WITHOUT_CAUSE) {
		w->recorded_ms = wall_ms;
		if (w->since_ms == 0) w->since_ms = wall_ms;
		if (wall_ms >= w->since_ms + LONG_MS) w->cause = recorded;
	}
}

const char *wait_cause_text(enum wait_cause cause)
{
	switch (cause) {
	case WAIT_WITHOUT_CAUSE:
	case WAIT_FOR_LATE_MESSAGES: break;
	case WAIT_WITHOUT_REPLICA: return "the pool lists no replica of it";
	case WAIT_WITHOUT_CONTACT: return "the proxy cannot connect to a replica";
	case WAIT_IN_CLUSTER: return "its replicas have cluster-enabled";
	case WAIT_FOR_LACK_OF_RIGHTS:
		return "the pool's Redis user lacks +@pubsub &" REDIS_CONFIRM_PREFIX "*";
	}
	return "the replicas that the proxy reaches are slow, or do not follow the primary";
}
