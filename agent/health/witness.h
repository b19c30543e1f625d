/* witness.h - probes the servers that other hosts report as unreachable, and answers their reports
 * if this host reaches the server.
 *
 * outage_nodes.h defines reports and answers. An answer lists only the reports that the witness had
 * seen before its probe began, so no clocks are compared. A host that reports the server itself is
 * no witness for that server.
 *
 * Threads:   the agent's loop.
 * Ownership: borrows all that is in `struct witness_home`.
 * Errors:    an answer that cannot be written is dropped, because the next probe brings a new one.
 */
#ifndef TWINRING_AGENT_HEALTH_WITNESS_H
#define TWINRING_AGENT_HEALTH_WITNESS_H

#include "agent/store/mirror.h"
#include "common/model/pool/topology.h"

struct witness_home {
	struct io_loop *loop;
	struct store *store;
	struct mirror *mirror;
	const char *agent_id;
	struct topology *const *topology; /* the one in force; it may point to NULL */
};

struct witness;

struct witness *witness_new(const struct witness_home *home);
/* Read the reports of all pools with a gutter. Call it when the mirror or the topology changes. */
void witness_update(struct witness *w);
/* End all probes, and answer nothing until the next witness_update(). */
void witness_stop(struct witness *w);
/* Sets *w to NULL; does nothing for NULL. */
void witness_free(struct witness **w);

#endif
