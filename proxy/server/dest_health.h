/* dest_health.h - feeds events to a server's health state machine (health/health.h), and carries
 * out the results.
 *
 * This module updates the metrics, writes to the log, tells the other threads, and sends the
 * *probes*: requests that test whether a server is back. When a server goes down, its connections
 * go into *quarantine*. Quarantined connections take no new requests, but stay open while replies
 * are outstanding, because the server may still run their requests.
 *
 * Each worker has its own struct dest (a *destination*) for each server, and sends its own probes.
 * So a worker can check a server's state without reading memory that other threads write.
 *
 * Threads:   its worker's own.
 * Ownership: the worker's snapshots of the topology hold references to a destination. The last
 *            dest_unref() closes and frees it.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_DEST_HEALTH_H
#define TWINRING_PROXY_SERVER_DEST_HEALTH_H

#include "proxy/server/base/dest.h"

void dest_health_init(struct dest *d);
void dest_unref(struct dest *d);
/* To feed an event to the state machine, call a function of health.h with the result of
 * dest_health_input(). Then pass the returned step to dest_take_step(). */
struct health_input dest_health_input(const struct dest *d);
void dest_take_step(struct dest *d, struct health_step step);

/* Handles every kind of server failure. */
void dest_on_failure(struct dest *d, struct health_failure f);
/* Call it when another worker has marked this server down, for the reason `why`. If `why` is
 * ERR_NONE, that worker has found the server up again. */
void dest_on_news(struct dest *d, enum err why);

void dest_probe(struct dest *d);
/* Create the request for a probe. `bottom` gets the answer. */
struct request *dest_probe_request(struct dest *d, struct frame bottom);
/* Call it when the probe's connection has got a reply in its handshake. Restarts the probe's
 * timeout. */
void dest_renew_probe(struct dest *d);
/* Open the server's first connection, if it is closed. */
void dest_preconnect(struct dest *d);
/* Like dest_preconnect(), but connects a moment later, so that a broken connection can be removed
 * first. */
void dest_reconnect_soon(struct dest *d);

#endif
