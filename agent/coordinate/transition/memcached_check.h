/* memcached_check.h - JOB_CHECK for memcached: do the targets answer?
 *
 * Threads:   the loop's; nothing blocks.
 * Ownership: the check copies what it needs of the rings.
 * Errors:    the callback names the first target that cannot be used.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_MEMCACHED_CHECK_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_MEMCACHED_CHECK_H

#include "common/model/pool/topology.h"
#include "common/net/io.h"

struct memcached_check;
/* ok: every target can be used. promote: all servers also know leases on keys. Called once, later;
 * the check may be freed in it. */
typedef void (*memcached_check_fn)(void *ctx, bool ok, bool promote, const char *why);

struct memcached_check *memcached_check_new(struct io_loop *l, const struct pool_spec *ring,
					    const struct pool_spec *next, memcached_check_fn done,
					    void *ctx);
/* When it is done: names the new servers whose settings are worse, one in each line. */
void memcached_check_notes(const struct memcached_check *check, char *out, size_t size);
/* Sets *check to NULL; NULL is a no-op. */
void memcached_check_free(struct memcached_check **check);

#endif
