/* local_usage.h - what has kept the proxies of this host busy in the last minute.
 *
 * Threads:   one; the call blocks.
 * Ownership: the report is a new reference.
 * Errors:    a proxy that does not answer, or is too old for the question, is left out.
 */
#ifndef TWINRING_AGENT_VIEW_LOCAL_USAGE_H
#define TWINRING_AGENT_VIEW_LOCAL_USAGE_H

#include <jansson.h>

#include "agent/store/store_client.h"

/* Who gets the report. */
enum usage_keys {
	USAGE_KEYS_ALL, /* for an operator on this host */
	/* for others: no key names if a proxy of this host has `page_keys: false` */
	USAGE_KEYS_ALLOWED,
	USAGE_KEYS_NONE,
};

struct usage_question {
	const struct client_names *paths; /* of the control sockets */
	const char *pool;		  /* only this one; NULL: all */
	enum usage_keys keys;
	uint32_t timeout_ms;
};

/* A finished sum of usage.h. *why_out says why a proxy is left out. */
json_t *local_usage_read(const struct usage_question *q, struct err_at *why_out);
/* The same for all pools of all proxies in `run_dir`. */
json_t *local_usage_of_host(const char *run_dir, enum usage_keys keys, uint32_t timeout_ms);

#endif
