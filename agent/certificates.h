/* certificates.h - keeps each pool's TLS context loaded for as long as the pool exists.
 *
 * The agent often opens and closes connections to servers. Without this module, each new connection
 * would read the certificate files itself, and would fail while the files are half written. A nanny
 * (an agent that health-checks servers) would blame the servers for such failures, and vote to
 * eject them.
 *
 * Threads:   the agent's loop; blocks on the disk.
 * Ownership: struct certificates has one reference to each context.
 * Errors:    none; tls.h says what happens if a file cannot be used.
 */
#ifndef TWINRING_AGENT_CERTIFICATES_H
#define TWINRING_AGENT_CERTIFICATES_H

#include "common/model/pool/topology.h"

/* A zeroed struct is empty. */
struct certificates {
	struct tls_context **contexts;
	uint32_t count;
};

/* Keep the TLS contexts of the pools in `t`, including those that a pool will use after its
 * transition. Release all other contexts. */
void certificates_follow(struct certificates *c, const struct topology *t);
void certificates_fini(struct certificates *c);

#endif
