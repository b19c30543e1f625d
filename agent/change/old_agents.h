/* old_agents.h - names the agents and proxies that are too old for a setting of a pool.
 *
 * Each agent's registration (its node agents/ID in the tree) gives the highest ring format that the
 * agent and its proxies can read. A ring format is a version of the encoding in which the tree
 * stores a pool. Newer settings need a higher format.
 *
 * Threads:   one; the functions are pure.
 * Ownership: begin with old_agents_for(), and end with old_agents_fini().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CHANGE_OLD_AGENTS_H
#define TWINRING_AGENT_CHANGE_OLD_AGENTS_H

#include "common/base/err.h"
#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

struct old_agents {
	struct scratch names; /* the programs that are too old, as text; empty if there are none */
	uint32_t unnamed;
	uint32_t format; /* the ring format that programs must support */
};

/* Begin a search for programs that are too old for the pool `p`. `in_force` is the pool before the
 * change, or NULL. */
struct old_agents old_agents_for(const struct pool_spec *p, const struct pool_spec *in_force);
/* Returns the name of a setting of `p` that old programs would refuse or misread, or NULL. */
const char *old_agents_setting(const struct pool_spec *p, const struct pool_spec *in_force);
/* Add this agent and its proxies to `f` if they are too old. `registration` is the content of the
 * node agents/ID. */
void old_agents_judge(struct old_agents *f, const char *agent, struct slice registration);
void old_agents_explain(const struct old_agents *f, const char *setting, struct err_at *out);
void old_agents_fini(struct old_agents *f);

#endif
