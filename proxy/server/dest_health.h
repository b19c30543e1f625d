/* dest_health.h - feeds events to a server's health state machine (health/health.h), and carries
 * out the results.
 *
 * This module updates the metrics, logs, tells the other threads, and sends the probes. When a
 * server goes down, its connections go into *quarantine*: they take no new requests, but stay open
 * while replies are outstanding, because the server may still run their requests. Each worker keeps
 * its own state and sends its own probes, so requests read no shared memory.
 *
 * Threads:   its worker's own.
 * Ownership: the worker's snapshots (views) hold references to a destination; the last dest_unref()
 *            closes it.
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
/* Another worker has marked this address down, for the reason `why`. If `why` is ERR_NONE, it has
 * found the server up again. */
void dest_on_news(struct dest *d, enum err why);

void dest_probe(struct dest *d);
/* Create the request for a probe. `bottom` gets the answer. */
struct request *dest_probe_request(struct dest *d, struct frame bottom);
/* The probe's connection has got a handshake reply, so the probe's timeout restarts. */
void dest_renew_probe(struct dest *d);
/* Open the server's first connection, if it is closed. */
void dest_preconnect(struct dest *d);
/* Like dest_preconnect(), but a moment later, after a broken connection has been removed. */
void dest_reconnect_soon(struct dest *d);

#endif
