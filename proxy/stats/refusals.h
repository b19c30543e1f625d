/* refusals.h - notices requests that the proxy itself refuses again and again, because of an option
 * or a limit. Some clients hide such errors, so the operator would not see them otherwise.
 *
 * Each kind of refusal is counted separately. A kind is reported to the operator, as a *fault*,
 * once it has affected REFUSALS_LEAST requests, spread over at least REFUSALS_CHECKS different
 * seconds. The fault ends, and its counts restart, after REFUSALS_QUIET_US without a refusal of
 * that kind. The exception is a refused connection: a single one begins a fault. That fault ends
 * when no connection has been refused for REFUSED_CLIENT_US.
 *
 * Threads:   workers call refusals_record_reply() and refusals_record_error(). The rest is for the
 *            main thread.
 * Ownership: struct stats_pool owns one struct refusals. A zeroed struct is ready for use.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_STATS_REFUSALS_H
#define TWINRING_PROXY_STATS_REFUSALS_H

#include "common/model/pool/fault.h"

enum { REFUSALS_LEAST = 10, REFUSALS_CHECKS = 3, REFUSALS_QUIET_US = 60000000 };
enum { REFUSED_CLIENT_US = 20000000 };

struct refusal_run {
	uint64_t recorded; /* atomic: the refusals since the last check */
	uint64_t requests; /* the refusals since the counts last restarted */
	uint64_t checks;   /* checks that found refusals */
	uint64_t since_ms; /* Unix time of the first of these checks */
	uint64_t last_us;  /* monotonic time of the last of these checks */
};

struct refusals {
	struct refusal_run runs[FAULT_MAX - FAULT_FIRST_RULE];
};

/* Call it when a client gets a reply that the proxy has generated. If the reply is a refusal, it is
 * recorded. */
void refusals_record_reply(struct refusals *r, struct slice reply);
/* Call it when a client's request has failed with `e`. If `e` is a refusal, it is recorded. */
void refusals_record_error(struct refusals *r, enum err e);

/* Record that a new client's connection is refused. `f` is the reason: FAULT_CLIENT_LIMIT or a
 * later value of the enum. */
void refusals_record_client(struct refusals *r, enum fault f);
/* Call it once a second. */
void refusals_check(struct refusals *r, uint64_t now_us, uint64_t wall_ms);
/* Forget all refusals so far. */
void refusals_reset(struct refusals *r);
/* Returns the Unix time since which `f` has been a fault, or 0 if it is not one. `f` must be
 * FAULT_FIRST_RULE or a later value of the enum. */
uint64_t refusals_since_ms(const struct refusals *r, enum fault f);

#endif
