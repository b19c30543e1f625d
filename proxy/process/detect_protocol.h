/* detect_protocol.h - ask servers whether they are memcached or Redis.
 *
 * Threads:   main, before the proxy serves clients. The call blocks for DNS, and then for two
 *            seconds at most.
 * Ownership: nothing is kept.
 * Errors:    a server without a recognizable answer is KIND_UNKNOWN.
 */
#ifndef TWINRING_PROXY_PROCESS_DETECT_PROTOCOL_H
#define TWINRING_PROXY_PROCESS_DETECT_PROTOCOL_H

#include "common/model/pool/topology.h"

enum server_kind { KIND_UNKNOWN, KIND_MEMCACHED, KIND_REDIS };

struct detected {
	enum server_kind kind;
	bool wants_login;
};

/* `out` must have room for one result per server of the pool. */
void detect_protocol(const struct pool_spec *pool, struct detected *out);

#endif
