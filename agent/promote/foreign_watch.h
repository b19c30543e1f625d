/* foreign_watch.h - finds the foreign connections (foreign_client.h) of one instance.
 *
 * That takes a CLIENT LIST, which has a line for each client. So the watch skips the list while no
 * client has come or gone, and all watches of the process share a budget of lines per second.
 *
 * Threads:   the agent's loop.
 * Ownership: a plain value. Zero it for each new connection to the instance.
 * Errors:    none; if the instance refuses CLIENT LIST, nothing is found.
 */
#ifndef TWINRING_AGENT_PROMOTE_FOREIGN_WATCH_H
#define TWINRING_AGENT_PROMOTE_FOREIGN_WATCH_H

#include "agent/promote/replica_view.h"
#include "common/model/pool/replica_report.h"

struct foreign_watch {
	struct foreign_report found;

	/* Private. */
	uint64_t listed_us;
	uint64_t due_us;		       /* 0: no list is planned */
	uint64_t client_count, accepted_count; /* the view's counts at the last list */
	bool must_repeat; /* the last list had a foreign client, or one that is too new to judge */
};

/* Call this before each poll. If it returns true, send CLIENT LIST, and pass the reply to
 * foreign_watch_read(). */
bool foreign_watch_wants_list(struct foreign_watch *w, const struct replica_view *v,
			      uint64_t now_us);
void foreign_watch_read(struct foreign_watch *w, struct slice reply);

#endif
