/* old_programs.h - which registered agents and proxies are too old for a spec.
 *
 * Each agent has a registration, the node agents/ID in the tree. The registration gives the highest
 * ring format that the agent and its proxies can read. A ring format is a version of the encoding
 * in which the tree stores a pool. A program that reports no format is too old for any spec with
 * replication settings.
 *
 * Threads:   the agent's loop.
 * Ownership: everything is borrowed for the call.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_OLD_PROGRAMS_H
#define TWINRING_AGENT_COORDINATE_SPEC_OLD_PROGRAMS_H

#include "agent/store/mirror.h"
#include "common/base/err.h"
#include "common/model/pool/topology.h"

enum old_programs { OLD_PROGRAMS_NONE, OLD_PROGRAMS_FOUND, OLD_PROGRAMS_NOT_READ_YET };

/* Look for programs that are too old for the pool `wanted`. `in_force` is the pool before the
 * change, or NULL. With OLD_PROGRAMS_FOUND, *why_out names the setting and the programs. */
enum old_programs old_programs_find(struct mirror *m, const struct pool_spec *wanted,
				    const struct pool_spec *in_force, struct err_at *why_out);
/* Look for programs that cannot use a host name that ends in a dot. */
enum old_programs old_programs_without_final_dot(struct mirror *m);
/* Look for proxies that are too old for checkpoints, the points in a transition at which the
 * servers save to disk (redis_checkpoint.h).
 *
 * The same proxies also cannot read the compact, "packed" form in which a server may store its list
 * of moving keys (redis_tags.h). So the result also tells whether that form may be used. */
enum old_programs old_programs_without_checkpoints(struct mirror *m);

#endif
