/* case_report.h - the status report for operators about one server with replicas.
 *
 * Threads:   any; the function is pure.
 * Ownership: the caller owns both arguments.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_PROMOTE_CASE_REPORT_H
#define TWINRING_AGENT_PROMOTE_CASE_REPORT_H

#include "agent/promote/server_case.h"

/* Call it after rules_next(). False: it is too early for a report. Either an instance has not been
 * polled yet, or the primary has missed a probe but does not count as failed yet. *out is then
 * unchanged. */
bool case_report(const struct server_case *c, struct replica_set_report *out);

#endif
