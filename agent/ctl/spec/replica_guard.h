/* replica_guard.h - refuse edits of replicas before they are written, as the coordinator would.
 *
 * Threads:   one; calls block, also while servers are asked.
 * Ownership: arguments are borrowed.
 * Errors:    see each function.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_REPLICA_GUARD_H
#define TWINRING_AGENT_CTL_SPEC_REPLICA_GUARD_H

#include "agent/ctl/ctl.h"
#include "common/model/pool/primaries.h"

/* False, with the reason: a registered program is too old for `wanted`. `in_force` may be NULL. */
bool replica_guard_fleet_knows(struct ctl *c, const struct pool_spec *wanted,
			       const struct pool_spec *in_force, struct err_at *why_out);
/* False, with the reason: a registered program is too old for `wanted`, or `wanted` drops the
 * primary of a server, or gives a server with replicas another name. The connection to the tree
 * must be open. */
bool replica_guard_spec(struct ctl *c, const struct pool_view *now, const struct pool_spec *wanted,
			struct err_at *why_out);

/* Check the instances of `server`. Those from index `first_new` on will become replicas, and so
 * lose their data. Prints the reason and returns CTL_REFUSED if a new instance has keys that are
 * not this server's, or if any instance forbids the coordinator's commands. A silent address only
 * gets a warning. */
enum ctl_exit replica_guard_new(const struct pool_view *now, const struct server_spec *server,
				uint32_t first_new);

/* The server's record in pools/P/primaries. False: it has none. */
bool replica_guard_read_record(struct ctl *c, const char *pool, const char *server,
			       struct primary_record *out);
/* For `replace --has-data`. Refuses `address` if its label has an older term than that of `server`.
 * Such an instance, like a former primary, is missing all writes since the last promotion. */
enum ctl_exit replica_guard_has_data(const struct pool_view *now, const struct server_spec *server,
				     const char *address);

#endif
