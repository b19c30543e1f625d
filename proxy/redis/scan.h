/* scan.h - SCAN over the servers of a pool.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_SCAN_H
#define TWINRING_PROXY_REDIS_SCAN_H

#include "proxy/session/client_state.h"

void answer_scan(struct client_conn *c, const struct route *entry, const struct command *cmd);

/* Reads a server's reply to SCAN. False: it is no such reply. */
bool scan_read(struct slice reply, uint64_t *cursor_out, struct slice *keys_out,
	       uint64_t *count_out);

#endif
