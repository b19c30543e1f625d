/* pod_names.h - which pod has each address, according to the last DNS answer. No call waits for
 * DNS.
 *
 * DNS forgets a pod that terminates or is not ready, which is just when operators need its name. So
 * a name stays until DNS gives another one, or nobody asks for the address any more.
 *
 * Threads:   the loop's. The lookups run on threads of their own.
 * Ownership: pod_names_free() does not wait for a lookup that hangs.
 * Errors:    after a failed lookup, an address keeps its last name, or has none.
 */
#ifndef TWINRING_AGENT_COORDINATE_POD_NAMES_H
#define TWINRING_AGENT_COORDINATE_POD_NAMES_H

#include "common/net/io.h"

/* Another pod may get an address, so each one is looked up again after this time. */
enum { POD_NAMES_REFRESH_MS = 10000 };

struct pod_names;

/* `on_news` is called when a lookup has changed a name. NULL: no descriptor is left. */
struct pod_names *pod_names_new(struct io_loop *l, void (*on_news)(void *ctx), void *ctx);
/* Begins a lookup if one is due. The result is valid until the next iteration of the event loop;
 * NULL: DNS has given no name yet. */
const char *pod_names_ask(struct pod_names *names, const char *address);
/* Forget the addresses that nobody has asked for since the last sweep. */
void pod_names_sweep(struct pod_names *names);
/* Sets *names to NULL; NULL is a no-op. */
void pod_names_free(struct pod_names **names);

#endif
