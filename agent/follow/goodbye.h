/* goodbye.h - deregisters a host when its proxies have exited by themselves, as they do when a pod
 * terminates.
 *
 * The agent follows the tree for as long as any proxy runs. Once the last proxy has exited, the
 * agent deregisters the host, and serves no proxy from then on.
 *
 * Ring changes do not wait for a deregistered host, so the host's saved copy of the tree can become
 * outdated. The agent therefore leaves a marker file, the "mark" (left_mark.h). A proxy or an agent
 * that starts later finds the mark, and does not serve until it has a current configuration from
 * the tree.
 *
 * Threads:   the event loop's thread.
 * Ownership: borrows the follower and the registration.
 * Errors:    logged; the host stays registered.
 */
#ifndef TWINRING_AGENT_FOLLOW_GOODBYE_H
#define TWINRING_AGENT_FOLLOW_GOODBYE_H

#include "agent/follow/registration.h"

struct goodbye {
	struct registration *registration;
	/* An earlier agent has deregistered the host, and the present agent has not registered it
	 * again yet.
	 */
	bool is_returning;
	bool is_final; /* the agent has stopped serving proxies for good */
};

enum goodbye_state {
	GOODBYE_WAITS_FOR_PROXIES,
	GOODBYE_WAITS_FOR_TREE,
	GOODBYE_SAID,
	GOODBYE_FAILED
};

void goodbye_init(struct goodbye *g, struct registration *registration);
/* True while the saved copy of the tree must not be used, because it is from before the host was
 * deregistered. */
bool goodbye_outdates_copy(const struct goodbye *g);
/* If the host is registered again, remove the mark that an earlier deregistration has left. Call
 * this periodically. */
void goodbye_check_return(struct goodbye *g);
/* Deregister the host once no proxy runs. Call it repeatedly, until the result is GOODBYE_SAID or
 * GOODBYE_FAILED. */
enum goodbye_state goodbye_say(struct goodbye *g);

#endif
