/* dest_signals.h - what a worker tells the other threads about a server.
 *
 * Threads:   a worker's own. Alarms are atomic; all else is mail to the main thread.
 * Ownership: nothing is kept.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_DEST_SIGNALS_H
#define TWINRING_PROXY_SERVER_BASE_DEST_SIGNALS_H

#include "proxy/server/base/dest.h"

/* Count ALARM_LATE or ALARM_MARKED up and down. */
void dest_begin_alarm(const struct dest *d, enum server_alarm alarm);
void dest_end_alarm(const struct dest *d, enum server_alarm alarm);
/* A connection was dead when it was needed. The same cause has probably killed the idle ones too,
 * so all workers call dest_doubt_idle(). */
void dest_on_dead_conn(const struct dest *d);
/* A connection is lost, or the server is not the primary any more: look its name up again, or
 * search for its primary. */
void dest_doubt_address(struct dest *d);
/* Only search for the primary; in a Cluster, ask for the slots. */
void dest_doubt_role(struct dest *d);

#endif
