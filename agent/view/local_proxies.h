/* local_proxies.h - ask the proxies of this host, over their control sockets.
 *
 * Threads:   one; calls block.
 * Ownership: returned documents are new references.
 * Errors:    *why_out says why a proxy did not answer.
 */
#ifndef TWINRING_AGENT_VIEW_LOCAL_PROXIES_H
#define TWINRING_AGENT_VIEW_LOCAL_PROXIES_H

#include <jansson.h>

#include "agent/store/store_client.h"

/* Only sockets of root, of our own user, and of the directory's owner are used. */

/* The answer's result, a new reference; NULL: *why_out says why. Steals `params`. */
json_t *proxy_call(const char *socket_path, const char *method, json_t *params, uint32_t timeout_ms,
		   struct err_at *why_out);

/* The names of all control sockets in `dir`, sorted; none if it cannot be read. */
void proxy_sockets(const char *dir, struct client_names *out);

/* The paths of those sockets. */
void proxies_find(const char *run_dir, struct client_names *out);
/* What these proxies answer to `method`, {PATH: result}: a new reference. One that does not answer
 * is left out, and *why_out says why. */
json_t *proxies_ask(const struct client_names *paths, const char *method, uint32_t timeout_ms,
		    struct err_at *why_out);

/* What all proxies of this host answer to "stats.show": a new reference. */
json_t *proxies_stats(const char *run_dir, uint32_t timeout_ms);
/* The traffic between two such answers (ctlmsg.h): a new reference. */
json_t *traffic_between(const json_t *before, json_t *now, uint64_t took_us);
/* Ask twice, a second apart. An empty object: no proxy answers, and then nothing is waited for. */
json_t *traffic_read(const char *run_dir, uint32_t timeout_ms);

#endif
