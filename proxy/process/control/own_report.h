/* own_report.h - what this proxy knows about the state of its pools, and of itself. The control
 * method `faults` returns it, and the proxy's web page is made from it.
 *
 * Threads:   main only.
 * Ownership: the report is in the arena.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_OWN_REPORT_H
#define TWINRING_PROXY_PROCESS_CONTROL_OWN_REPORT_H

#include "common/model/status/proxy_status.h"

struct proxy;

struct proxy_report own_report(struct arena *a, const struct proxy *p);

#endif
