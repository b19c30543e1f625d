/* case_report.h - builds the status report for operators about one server with replicas.
 *
 * Threads:   any; the function is pure.
 * Ownership: the caller owns both arguments.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_PROMOTE_CASE_REPORT_H
#define TWINRING_AGENT_PROMOTE_CASE_REPORT_H

#include "agent/promote/server_case.h"

/* Fill in *out. Call it after rules_next(). Returns false, and leaves *out unchanged, if it is too
 * early for a report. It is too early if an instance has not been polled yet, or if the primary has
 * missed a probe but does not count as failed yet. */
bool case_report(const struct server_case *c, struct replica_set_report *out);

#endif
