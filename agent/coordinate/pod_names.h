/* pod_names.h - tells which Kubernetes pod has an IP address, according to the last DNS answer. No
 * call waits for DNS.
 *
 * DNS forgets a pod that is terminating or not ready. But that is exactly when operators need the
 * pod's name. So this module keeps a name until DNS gives another one, or until the caller stops
 * asking for the address.
 *
 * Threads:   the loop's. The lookups run on threads of their own.
 * Ownership: pod_names_free() does not wait for a lookup that hangs.
 * Errors:    after a failed lookup, an address keeps its last name, or has none.
 */
#ifndef TWINRING_AGENT_COORDINATE_POD_NAMES_H
#define TWINRING_AGENT_COORDINATE_POD_NAMES_H

#include "common/net/io.h"

/* An address can pass to another pod, so each address is looked up again after this time. */
enum { POD_NAMES_REFRESH_MS = 10000 };

struct pod_names;

/* `on_news` is called when a lookup has changed a name. Returns NULL if the process is out of file
 * descriptors. */
struct pod_names *pod_names_new(struct io_loop *l, void (*on_news)(void *ctx), void *ctx);
/* Returns the name of the pod at `address`, or NULL if DNS has given none yet. The result is valid
 * until the next iteration of the event loop. Also begins a lookup if one is due. */
const char *pod_names_ask(struct pod_names *names, const char *address);
/* Forget the addresses that were not passed to pod_names_ask() since the previous call. */
void pod_names_sweep(struct pod_names *names);
/* Sets *names to NULL; NULL is a no-op. */
void pod_names_free(struct pod_names **names);

#endif
