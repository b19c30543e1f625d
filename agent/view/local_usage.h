/* local_usage.h - the usage of this host's proxies: what has kept them busy in the last minute,
 * such as hot keys and busy clients.
 *
 * Threads:   one; the call blocks.
 * Ownership: the report is a new reference.
 * Errors:    a proxy that does not answer is left out.
 */
#ifndef TWINRING_AGENT_VIEW_LOCAL_USAGE_H
#define TWINRING_AGENT_VIEW_LOCAL_USAGE_H

#include <jansson.h>

#include "agent/store/store_client.h"

/* Whether the report may show key names. */
enum usage_keys {
	USAGE_KEYS_ALL, /* always show them; for an operator on this host */
	/* Show them if each proxy of this host has `page_keys: true`. */
	USAGE_KEYS_ALLOWED,
	USAGE_KEYS_NONE,
};

struct usage_question {
	const struct client_names *paths; /* the paths of the proxies' control sockets */
	const char *pool;		  /* report only this pool; NULL for all */
	enum usage_keys keys;
	uint32_t timeout_ms;
};

/* Returns the sum of the proxies' usage, after usage_finish() (usage.h). If a proxy is left out,
 * *why_out says why. */
json_t *local_usage_read(const struct usage_question *q, struct err_at *why_out);
/* As local_usage_read(), for all pools of all proxies in `run_dir`. */
json_t *local_usage_of_host(const char *run_dir, enum usage_keys keys, uint32_t timeout_ms);

#endif
