/* dest_health.h - feeds events to a server's health state machine, and carries out the results:
 * health/health.h.
 *
 * It counts, logs, tells the other threads, and sends the probes. Connections of a server that goes
 * down take no new requests, but stay open while they owe replies (quarantine): what was sent on
 * them may still be executed. Each worker keeps its own state and sends its own probes, so requests
 * read nothing that is shared.
 *
 * Threads:   its worker's own.
 * Ownership: views hold references to a destination; the last dest_unref() closes it.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_DEST_HEALTH_H
#define TWINRING_PROXY_SERVER_DEST_HEALTH_H

#include "proxy/server/base/dest.h"

void dest_health_init(struct dest *d);
void dest_unref(struct dest *d);
/* For the functions of health.h. */
struct health_input dest_health_input(const struct dest *d);
void dest_take_step(struct dest *d, struct health_step step);

/* Handles every kind of server failure. */
void dest_on_failure(struct dest *d, struct health_failure f);
/* Some worker has marked this address down, for this reason; ERR_NONE: has found it up again. */
void dest_on_news(struct dest *d, enum err why);

void dest_probe(struct dest *d);
/* The request of a probe. `bottom` gets the answer. */
struct request *dest_probe_request(struct dest *d, struct frame bottom);
/* The probe's connection has got a handshake reply, so the probe's timeout restarts. */
void dest_renew_probe(struct dest *d);
/* Open the first lane, if it is closed. */
void dest_preconnect(struct dest *d);
/* Like dest_preconnect(), but a moment later, when a broken connection is gone. */
void dest_reconnect_soon(struct dest *d);

#endif
