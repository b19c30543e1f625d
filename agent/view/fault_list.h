/* fault_list.h - adds up the faults that several proxies or hosts report.
 *
 * A pool's report is {"failed_percent": N, "faults": [FAULT...]}, with faults as in fault.h.
 *
 * Threads:   any; the functions are pure.
 * Ownership: what is added is copied.
 * Errors:    none; a report may come from the tree, so members of a wrong type are left out.
 */
#ifndef TWINRING_AGENT_VIEW_FAULT_LIST_H
#define TWINRING_AGENT_VIEW_FAULT_LIST_H

#include <jansson.h>

/* Add `fault` to `list`. If the list has the same error of the same server, that entry gets the
 * earlier time. Returns the entry, which the list owns. */
json_t *fault_list_add(json_t *list, const json_t *fault);

/* The first fault of this server in `list`, or NULL. Faults of the new address that a transition
 * gives it are skipped. */
json_t *fault_list_find(const json_t *list, const char *server);

/* Add the reports {POOL: REPORT} of one proxy to `sum`, which has the same form. The highest share
 * of failed requests counts. `sum` takes no more than `most` faults for each pool. */
void fault_reports_add(json_t *sum, const json_t *reports, size_t most);

#endif
