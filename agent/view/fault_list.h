/* fault_list.h - merges the faults that several proxies or hosts report. A fault is a reason why
 * requests fail, such as a server that refuses the password.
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

/* Add `fault` to `list`, and return its entry, which the list owns. If the list already has the
 * same error for the same server, no entry is added; instead, the existing entry gets the earlier
 * of the two start times. */
json_t *fault_list_add(json_t *list, const json_t *fault);

/* Returns the first fault of this server in `list`, or NULL. While a transition moves the server to
 * a new address, only faults at its old address count. */
json_t *fault_list_find(const json_t *list, const char *server);

/* Merge one proxy's reports, {POOL: REPORT}, into `sum`, which has the same form. "failed_percent"
 * becomes the higher of the two values. `sum` gets no more than `most` faults for each pool. */
void fault_reports_add(json_t *sum, const json_t *reports, size_t most);

#endif
