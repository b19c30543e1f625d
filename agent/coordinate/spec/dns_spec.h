/* dns_spec.h - fills in the servers of a spec that has `dns`, from the answers of DNS.
 *
 * The spec in the tree stays as the operator wrote it; only the coordinator's copy changes. The
 * coordinator treats a new answer of DNS like an edit of `servers`, which starts an ordinary ring
 * change. A new answer counts only after it has been stable for a while. Until then, the
 * coordinator's copy of the spec keeps its previous servers. A newly elected coordinator starts
 * with the servers that the pool has in the tree.
 *
 * Threads:   the agent's loop.
 * Ownership: the managed pool owns its `struct dns_spec` until dns_spec_forget().
 * Errors:    the pool keeps its servers; dns_spec_add_warnings() says why.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_DNS_SPEC_H
#define TWINRING_AGENT_COORDINATE_SPEC_DNS_SPEC_H

#include <jansson.h>

#include "agent/coordinate/pool/managed_pool.h"

/* Call it in each pass of the coordinator over the pool, after options_read_spec() and
 * options_read_in_force(). `node` is the spec's node in the tree. */
void dns_spec_update(struct managed_pool *mp, const struct mirror_node *node);
/* True if DNS has dropped this server, and the server no longer answers: see dropped_servers.h. */
bool dns_spec_is_gone(const struct managed_pool *mp, const char *server);
/* True if DNS has dropped a server that the transition was to add, and that server does not answer.
 * Call it only after the old and the new ring have been read from the tree. */
bool dns_spec_target_is_gone(const struct managed_pool *mp);
/* Append a warning if the pool does not follow DNS at present. */
void dns_spec_add_warnings(const struct managed_pool *mp, json_t *texts);
/* Stop asking DNS. */
void dns_spec_forget(struct managed_pool *mp);

#endif
