/* output_text.h - prints a pool's servers as a configuration file, for clients that shard keys
 * themselves without the proxy.
 *
 * Threads:   any.
 * Ownership: text is appended to the buffer of the caller.
 * Errors:    `why` gets the reason.
 */
#ifndef TWINRING_AGENT_NOTIFY_OUTPUT_TEXT_H
#define TWINRING_AGENT_NOTIFY_OUTPUT_TEXT_H

#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

/* A client must send each key to the same server as the proxies do. With `failover: ring`, the
 * proxies send an ejected server's keys to other servers, so the file omits that server. With any
 * other setting, the file still lists it.
 *
 * The next two functions return false if their format cannot describe the pool. `why` then has the
 * reason, and nothing is written. */

/* Print one line "host:port<TAB>weight" for each server. libketama has no names for servers: its
 * ring uses the addresses. */
bool output_ketama(const struct pool_spec *p, struct scratch *out, char *why, size_t cap);

/* Print the pool as an entry of twemproxy's nutcracker.yml, with this value for `listen`. */
bool output_nutcracker(const struct pool_spec *p, const char *listen, struct scratch *out,
		       char *why, size_t cap);

/* Returns `text` with each "{pool}" replaced by the pool's name. The caller frees the result.
 * Returns NULL, with the reason in `why`, if the name cannot be part of a path. */
char *output_expand(const char *text, const char *pool, char *why, size_t cap);

#endif
