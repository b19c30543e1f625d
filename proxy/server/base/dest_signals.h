/* dest_signals.h - what a worker tells the other threads about a server.
 *
 * Threads:   a worker's own. Alarms are atomic; all else is mail to the main thread.
 * Ownership: nothing is kept.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_DEST_SIGNALS_H
#define TWINRING_PROXY_SERVER_BASE_DEST_SIGNALS_H

#include "proxy/server/base/dest.h"

/* Increment or decrement the server's count of ALARM_LATE or ALARM_MARKED, which all workers
 * see. */
void dest_begin_alarm(const struct dest *d, enum server_alarm alarm);
void dest_end_alarm(const struct dest *d, enum server_alarm alarm);
/* A connection turned out to be dead when it was used. The same cause has probably killed the idle
 * connections too, so this makes all workers call dest_doubt_idle(). */
void dest_on_dead_conn(const struct dest *d);
/* Call it when a connection is lost, or the server is no longer the primary. It starts a new DNS
 * lookup, and a search for the current primary. */
void dest_doubt_address(struct dest *d);
/* Like dest_doubt_address(), but without the lookup. In a Cluster, it has the slot map read
 * again. */
void dest_doubt_role(struct dest *d);

#endif
