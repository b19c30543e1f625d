/* old_programs.h - which registered agents and proxies are too old for a spec.
 *
 * Each agent reports in agents/ID the highest ring format that it and its proxies can read. A
 * program that reports no format does not know the settings for replicas.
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

/* With OLD_PROGRAMS_FOUND, *why_out names the setting and the programs. `in_force` may be NULL. */
enum old_programs old_programs_find(struct mirror *m, const struct pool_spec *wanted,
				    const struct pool_spec *in_force, struct err_at *why_out);
/* Is there a program that cannot use a server's name with a final dot? */
enum old_programs old_programs_without_final_dot(struct mirror *m);
/* Is there a proxy that is too old for checkpoints (redis_checkpoint.h)? Such a proxy cannot read
 * packed entries (redis_tags.h) either. */
enum old_programs old_programs_without_checkpoints(struct mirror *m);

#endif
