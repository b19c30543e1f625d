/* late_parts.h - decides which parts of a split transaction are sent late. A transaction with keys
 * on several servers is split into parts, normally one for each server. A late part is sent only
 * after the other parts have run.
 *
 * Job queues need this order. They write a job's data and push the job's id in one transaction. If
 * the two keys are on different servers, a waiting consumer could pop the id before the data
 * exists. So a part is late if it publishes a message, or adds an element that other clients can
 * pop.
 *
 * Threads:   any.
 */
#ifndef TWINRING_PROXY_ROUTES_LATE_PARTS_H
#define TWINRING_PROXY_ROUTES_LATE_PARTS_H

#include "proxy/core/route.h"

/* True for a push, XADD, ZADD, PUBLISH and similar commands. `info` is a Redis command. */
bool late_parts_announces(const struct op_info *info);

/* `req` is a split transaction (RESP_TRANSACTION_PARTS), and `cmd` is its parsed form. Command i of
 * the transaction belongs to the part part_of[i], and part p goes to the route leaves[p]. Sets
 * late_out[p] for each of the `part_count` parts. Returns how many parts are late. If all parts
 * would be late, there is no part to wait for, so it returns 0. */
uint32_t late_parts_find(const struct request *req, const struct command *cmd,
			 const uint16_t *part_of, const struct route *const *leaves,
			 uint32_t part_count, bool *late_out);

#endif
