/* scan.h - SCAN over the servers of a pool.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_SCAN_H
#define TWINRING_PROXY_REDIS_SCAN_H

#include "proxy/session/client_state.h"

void answer_scan(struct client_conn *c, const struct route *entry, const struct command *cmd);

/* Appends an array of the `keys` that a server has listed. Leaves out Twinring's internal keys, and
 * removes the first `prefix_bytes` of each key. */
void scan_put_keys(struct slice keys, size_t prefix_bytes, struct scratch *out);

/* These two translate a SCAN inside a transaction, in a pool of one server. scan_put_queued()
 * appends the command that the server gets. scan_put_queued_result() appends the result that the
 * client gets. Each returns false if it has appended nothing. */
bool scan_put_queued(const struct client_conn *c, const struct route *entry,
		     const struct command *cmd, struct scratch *out);
bool scan_put_queued_result(const struct request *exec, struct slice result, struct scratch *out);

#endif
