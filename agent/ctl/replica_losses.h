/* replica_losses.h - what each instance of a server has, and what `promote --lose-writes` loses.
 *
 * Threads:   one.
 * Ownership: arguments are borrowed.
 * Errors:    if the coordinator reports nothing of the instances' data, the text says so.
 */
#ifndef TWINRING_AGENT_CTL_REPLICA_LOSSES_H
#define TWINRING_AGENT_CTL_REPLICA_LOSSES_H

#include <jansson.h>

#include "common/base/scratch.h"

/* `report`: of the server, as in replica_report.h; may be NULL. `to`: the instance that the
 * operator has named, or "". Appends whole lines. */
void replica_losses_print(const char *pool, const char *server, const json_t *report,
			  const char *to, struct scratch *out);

#endif
