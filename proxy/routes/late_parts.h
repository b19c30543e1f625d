/* late_parts.h - for a transaction that is split among servers: which parts must wait until the
 * other parts have run.
 *
 * A job queue writes a job's data and pushes its name in one transaction. If the two keys are on
 * different servers, a waiting consumer could pop the name before the data exists. So a part is
 * sent late if it gives other clients a message, or an element to pop.
 *
 * Threads:   any.
 */
#ifndef TWINRING_PROXY_ROUTES_LATE_PARTS_H
#define TWINRING_PROXY_ROUTES_LATE_PARTS_H

#include "proxy/core/route.h"

/* True for a push, XADD, ZADD, PUBLISH and similar commands. `info` is a Redis command. */
bool late_parts_announces(const struct op_info *info);

/* `cmd` is a RESP_TRANSACTION_PARTS that was parsed for `req`. Its command i belongs to part
 * part_of[i], and part p goes to leaves[p]. Sets late_out[p] for each of the `part_count` parts.
 * Returns how many parts are late, or 0 if all are, because there is then nothing to wait for. */
uint32_t late_parts_find(const struct request *req, const struct command *cmd,
			 const uint16_t *part_of, const struct route *const *leaves,
			 uint32_t part_count, bool *late_out);

#endif
