/* monitor.h - MONITOR: shows a client the commands of this proxy's clients in its pool.
 *
 * A worker writes a line for each command, and mails it to every worker that has a monitor.
 *
 * Threads:   the worker's own, but for the counters that are marked as atomic.
 * Ownership: a line belongs to the worker that gets it.
 * Errors:    a monitor that cannot keep up is closed.
 */
#ifndef TWINRING_PROXY_REDIS_CLIENTS_MONITOR_H
#define TWINRING_PROXY_REDIS_CLIENTS_MONITOR_H

#include "proxy/session/client_state.h"

struct monitor_line;

void client_begin_monitor(struct client_conn *c, const struct command *cmd);
/* Does nothing for a client that is not a monitor. */
void client_end_monitor(struct client_conn *c);

static inline bool monitors_exist(const struct worker *w)
{
	return __atomic_load_n(&w->shared->monitor_count, __ATOMIC_RELAXED) > 0;
}

/* Call this for each command that a client may run, if monitors_exist(). */
void monitors_show(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* WORKER_MONITOR has come. Frees the line. */
void monitors_on_line(struct worker *w, struct monitor_line *line);

#endif
