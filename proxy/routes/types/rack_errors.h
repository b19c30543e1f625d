/* rack_errors.h - tells clients and operators which replicas have failed. A request goes to several
 * replicas of its keys, each in another pool (rack_fan.h). In the functions below, `f` is the state
 * of that request, and `v` has the replicas' answers.
 *
 * Threads:   the worker's own. Workers share `log_after_us`, and access it atomically.
 * Ownership: all arguments are borrowed.
 * Errors:    none of its own.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_RACK_ERRORS_H
#define TWINRING_PROXY_ROUTES_TYPES_RACK_ERRORS_H

#include "proxy/routes/types/rack_votes.h"

/* Answer the client with an error. `outcome` is RACK_TOO_FEW or RACK_MISMATCH. For a write, call
 * this only after all replicas that were asked have answered, because the error says how many
 * replicas have the write. */
void rack_errors_answer(struct fan *f, const struct rack_votes *v, enum rack_outcome outcome);

/* If some replica has run a write, or may have run it, count and log each replica that has missed
 * the write. Call this function once for each request. `view` is the snapshot of the configuration
 * that the routes in `v->plan` belong to. log_after_us[replica] is the earliest time at which the
 * next line about that replica may be logged. */
void rack_errors_count_missed(const struct fan *f, const struct rack_votes *v,
			      const struct snapshot_view *view, uint64_t *log_after_us);

#endif
