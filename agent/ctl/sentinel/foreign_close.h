/* foreign_close.h - closes the connections that bypass the proxies, at all instances of a pool.
 *
 * Quiet connections (foreign_client.h) are closed too, because an application may use one later.
 * Exporters and Twinring's probes just connect again.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SENTINEL_FOREIGN_CLOSE_H
#define TWINRING_AGENT_CTL_SENTINEL_FOREIGN_CLOSE_H

#include "agent/ctl/ctl.h"

/* Prints what it closes. If an instance does not answer, the others are still served. */
enum ctl_exit foreign_close(const struct ctl *c, struct arena *a, const struct pool_spec *pool);

#endif
