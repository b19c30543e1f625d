/* dest_signals.h - what a worker tells the other threads about a server.
 *
 * A server's *alarms* are packed into one atomic word, which all workers check before they use the
 * server. A connection adds ALARM_LATE to that word if one of its writes has timed out but may
 * still run. Each worker that has marked the server down adds ALARM_MARKED. All other signals are
 * messages to the main thread.
 *
 * Threads:   a worker's own.
 * Ownership: nothing is kept.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_DEST_SIGNALS_H
#define TWINRING_PROXY_SERVER_BASE_DEST_SIGNALS_H

#include "proxy/server/base/dest.h"

/* Increment or decrement one of the server's alarms: ALARM_LATE or ALARM_MARKED. */
void dest_begin_alarm(const struct dest *d, enum server_alarm alarm);
void dest_end_alarm(const struct dest *d, enum server_alarm alarm);
/* Call it when the worker tries to use a connection, and finds it dead. Whatever killed that
 * connection has probably killed the idle connections to the server too. So this function makes all
 * workers close their idle connections to the server (dest_doubt_idle()). */
void dest_on_dead_conn(const struct dest *d);
/* Call it when a connection is lost, or the server is no longer the primary. The function starts a
 * new DNS lookup, and a search for the current primary. */
void dest_recheck_address(struct dest *d);
/* Like dest_recheck_address(), but without the DNS lookup. In a Cluster, it makes the main thread
 * reread the slot map. */
void dest_recheck_role(struct dest *d);

#endif
