/* latency.h - throttles a job, which is one run of the code that moves keys, so that the job does
 * not slow down the servers' clients. This module measures each server's latency with PINGs, and
 * detects whether the server has clients.
 *
 * On a server without clients the job runs at full speed, however slowly the server answers. On a
 * server with clients there are two limits (pace.h):
 * - The job keeps the server busy for only a share of the time. This limit is off if an operator
 *   has set limits.keys_per_s.
 * - The job lowers its rate of keys while PINGs take longer than limits.latency_max_ms.
 *
 * If limits.latency_max_ms is 0, both limits are off.
 *
 * Clients are detected from the number of bytes that the server has read. A server that does not
 * report that number counts as having clients.
 *
 * Threads, ownership: as job.h.
 * Errors:    none; the job's other connections report a server that fails.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_LATENCY_H
#define TWINRING_AGENT_MOVE_SERVERS_LATENCY_H

#include "agent/move/servers/job.h"

/* Call this on each tick of the job. It sends a PING, and asks for the server's statistics and CPU
 * time, when these are due. */
void mover_node_watch(struct mover_node *n, uint64_t now_us);
/* True if the server seems to have clients. Always false if limits.latency_max_ms is 0. */
bool mover_node_has_clients(const struct mover_node *n, uint64_t now_us);
/* True if the job may use only a share of this server's time. */
bool mover_node_is_shared(const struct mover_node *n, uint64_t now_us);
/* Returns false if the job has used up its share of the server's time, and must wait. */
bool mover_node_has_time(struct mover_node *n, uint64_t now_us);
/* The present limit for this server, in keys per second. */
double mover_node_pace(const struct mover_node *n);
/* Returns the time at which the rate limit allows the next SCAN. `last_us` is when the previous
 * SCAN was due. SCANs and moved keys count against the same limit, and one SCAN counts as `keys`
 * moved keys. */
uint64_t mover_next_at(const struct mover_node *n, uint64_t last_us, double keys);

#endif
