/* latency.h - measures the latency of a job's servers, and throttles the job on those with clients.
 *
 * A server without clients is worked on at full speed, however slowly it answers. At a server with
 * clients the job takes only a share of the time (pace.h), unless an operator has set a pace. On
 * such a server it also slows down while PINGs take longer than limits.latency_max_ms. With a limit
 * of 0 the job does neither. A server that does not report how many bytes it has read counts as
 * having clients.
 *
 * Threads, ownership: as job.h.
 * Errors:    none; the job's other connections report a server that fails.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_LATENCY_H
#define TWINRING_AGENT_MOVE_SERVERS_LATENCY_H

#include "agent/move/servers/job.h"

/* Call it in each turn. It sends a PING, and asks for the server's statistics and CPU time, when
 * these are due. */
void mover_node_watch(struct mover_node *n, uint64_t now_us);
/* Always false if limits.latency_max_ms is 0. */
bool mover_node_has_clients(const struct mover_node *n, uint64_t now_us);
/* Does the job take only a share of this server's time? */
bool mover_node_is_shared(const struct mover_node *n, uint64_t now_us);
/* False: the job has used up its share of the server's time, and must wait for a later turn. */
bool mover_node_has_time(struct mover_node *n, uint64_t now_us);
/* The present limit for this server, in keys per second. */
double mover_node_pace(const struct mover_node *n);
/* When the server's pace allows the next SCAN. The last SCAN was due at `last_us`, and costs as
 * much as moving `keys` keys. */
uint64_t mover_next_at(const struct mover_node *n, uint64_t last_us, double keys);

#endif
