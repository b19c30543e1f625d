/* monitor.h - MONITOR: lets a client see all commands that go to its pool through this proxy.
 *
 * A monitor is a client that has sent MONITOR. A worker formats a line for each command, and sends
 * the line to every worker that serves a monitor.
 *
 * Threads:   the worker's own, except for the counters that are marked as atomic.
 * Ownership: a line belongs to the worker that receives it.
 * Errors:    a monitor that cannot keep up is disconnected.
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

/* Shows the command to the monitors. While monitors_exist() is true, call it for each command that
 * the client is allowed to run. */
void monitors_show(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* Handles the message WORKER_MONITOR: gives the line to this worker's monitors, and frees it. */
void monitors_on_line(struct worker *w, struct monitor_line *line);

#endif
