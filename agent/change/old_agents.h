/* old_agents.h - name the agents and proxies that are too old for a setting, by their
 * registrations.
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
	struct scratch names; /* empty: none is too old */
	uint32_t unnamed;
	uint32_t format; /* the ring format that programs must support */
};

/* `in_force`: the pool before the change, or NULL. */
struct old_agents old_agents_for(const struct pool_spec *p, const struct pool_spec *in_force);
/* A setting of the pool that old programs would refuse or misread, or NULL. */
const char *old_agents_setting(const struct pool_spec *p, const struct pool_spec *in_force);
/* `registration`: the content of agents/ID. */
void old_agents_judge(struct old_agents *f, const char *agent, struct slice registration);
void old_agents_explain(const struct old_agents *f, const char *setting, struct err_at *out);
void old_agents_fini(struct old_agents *f);

#endif
