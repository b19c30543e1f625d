/* status_text.h - prints a status that has been judged (common/model/status/). It decides nothing.
 *
 * Threads:   one.
 * Ownership: the status is borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_STATUS_TEXT_H
#define TWINRING_AGENT_VIEW_STATUS_TEXT_H

#include "common/model/status/fleet_status.h"

/* Print one line for each pool, the worst first, more where something is wrong, then the hosts that
 * need an operator, and at last how many pools, proxies and hosts there are. */
void tell_report(const struct fleet_status *f);
/* What `status --verbose` adds. */
void tell_details(const struct fleet_status *f);
/* As a table: a line for each proxy, and one for each agent that has none. */
void agents_print(struct host_statuses hosts);
/* Print a transition with all its numbers. */
void tell_walk(const struct transition_status *t);

#endif
