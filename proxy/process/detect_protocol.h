/* detect_protocol.h - ask servers whether they are memcached or Redis, and Redis for its INFO.
 *
 * Threads:   main, before the proxy serves clients. The call blocks for DNS, and then for two
 *            seconds at most.
 * Ownership: the caller frees the results with detected_free().
 * Errors:    a server without a recognizable answer is KIND_UNKNOWN.
 */
#ifndef TWINRING_PROXY_PROCESS_DETECT_PROTOCOL_H
#define TWINRING_PROXY_PROCESS_DETECT_PROTOCOL_H

#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

enum server_kind { KIND_UNKNOWN, KIND_MEMCACHED, KIND_REDIS };

struct detected {
	enum server_kind kind;
	bool wants_login;
	struct scratch info; /* the text of Redis' INFO; empty if it is not known */
};

/* Returns one result for each server of the pool. */
struct detected *detect_protocol(const struct pool_spec *pool);
void detected_free(struct detected *found, uint32_t count);

#endif
