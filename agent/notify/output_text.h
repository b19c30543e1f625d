/* output_text.h - the text of files for clients that choose servers themselves.
 *
 * Threads:   any.
 * Ownership: text is appended to the buffer of the caller.
 * Errors:    `why` gets the reason.
 */
#ifndef TWINRING_AGENT_NOTIFY_OUTPUT_TEXT_H
#define TWINRING_AGENT_NOTIFY_OUTPUT_TEXT_H

#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

/* An ejected server is left out when its keys go to other servers (`failover: ring`). Otherwise it
 * stays in the text, or the client would move that server's keys elsewhere.
 *
 * Both functions return false if the format cannot describe the pool. `why` then has the reason,
 * and nothing is written. */

/* Lines "host:port<TAB>weight". libketama has no names for servers: its ring uses the addresses. */
bool output_ketama(const struct pool_spec *p, struct scratch *out, char *why, size_t cap);

/* One pool of a nutcracker.yml, with this value for `listen`. */
bool output_nutcracker(const struct pool_spec *p, const char *listen, struct scratch *out,
		       char *why, size_t cap);

/* Replace each "{pool}" in `text` by the pool's name. The caller frees the result. NULL: the name
 * cannot be part of a path; `why` has the reason. */
char *output_expand(const char *text, const char *pool, char *why, size_t cap);

#endif
