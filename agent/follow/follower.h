/* follower.h - bundles the parts of an agent that bring the configuration from the tree to this
 * host's proxies. lease.h and registration.h both use these parts.
 *
 * Threads:   the event loop's thread.
 * Ownership: agent.c makes and frees the parts.
 */
#ifndef TWINRING_AGENT_FOLLOW_FOLLOWER_H
#define TWINRING_AGENT_FOLLOW_FOLLOWER_H

#include "agent/config/agent_config.h"
#include "agent/follow/identity.h"
#include "agent/follow/push.h"
#include "agent/follow/reader.h"
#include "agent/store/ephemeral.h"

struct follower {
	const struct agent_config *config;
	struct store *store;
	struct tree_reader *reader;
	struct push *push;
	struct agent_identity *identity; /* the id that this agent uses in the tree */
	/* writes this agent's nodes in the tree, but only while no other agent uses the same id */
	struct keeper *keeper;
	bool connected; /* the agent is connected to the tree */
};

#endif
