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
 * primary of a server, or gives a server with replicas another name. The store is open. */
bool replica_guard_spec(struct ctl *c, const struct pool_view *now, const struct pool_spec *wanted,
			struct err_at *why_out);

/* Ask the addresses of `server`. Its instances from `first_new` on are to become replicas, and so
 * to lose what they hold. CTL_REFUSED, which is printed: one has keys and is not an instance of the
 * server, or an address forbids the coordinator's commands. A silent address gets a warning. */
enum ctl_exit replica_guard_new(const struct pool_view *now, const struct server_spec *server,
				uint32_t first_new);

/* The server's record in pools/P/primaries. False: it has none. */
bool replica_guard_read_record(struct ctl *c, const char *pool, const char *server,
			       struct primary_record *out);
/* For `replace --has-data`: refuses `address` if `server` answers with a later term, as a former
 * primary is missing all writes after the promotion. */
enum ctl_exit replica_guard_has_data(const struct pool_view *now, const struct server_spec *server,
				     const char *address);

#endif
