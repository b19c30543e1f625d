/* quick_roles.h - checks that the Redis servers of `--servers` can form a pool.
 *
 * Replicas refuse writes, a Sentinel has no keys, and a node of a Redis Cluster takes only the keys
 * of its slots. For each of these, the check prints the command or the file that would work.
 *
 * Threads:   main, before the proxy serves clients.
 * Ownership: arguments are borrowed.
 * Errors:    are written to `messages`.
 */
#ifndef TWINRING_PROXY_PROCESS_QUICK_ROLES_H
#define TWINRING_PROXY_PROCESS_QUICK_ROLES_H

#include <stdio.h>

#include "proxy/process/detect_protocol.h"

/* `found` has one result for each server of `pool`. Returns false if the proxy must not start. */
bool quick_roles_check(const struct pool_spec *pool, const struct detected *found,
		       const char *listen, FILE *messages);

#endif
