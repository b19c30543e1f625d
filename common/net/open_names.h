/* open_names.h - remember, for each DNS name, the IP address to which this process has open
 * connections.
 *
 * When a pod begins to terminate, Kubernetes takes the pod's name out of DNS. Later it may give the
 * pod's address to another pod, so an old address is not safe to use in general. But while a
 * connection to that address stays open, the address still belongs to the original pod. So when DNS
 * no longer knows a name, our resolver (resolver.h) returns the address of the open connections to
 * that name. It stops doing so once one of these connections breaks.
 *
 * Threads:   any, under one lock. Only connections to DNS names take the lock, when they open and
 *            close.
 * Ownership: each connection has one reference. Texts are copied.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_NET_OPEN_NAMES_H
#define TWINRING_COMMON_NET_OPEN_NAMES_H

#include "common/net/net.h"

struct open_name;

/* Record that a connection to `host` has opened at `addr`. Returns a reference for that connection,
 * or NULL if `host` is not a DNS name. */
struct open_name *open_name_hold(const char *host, const struct net_addr *addr);
/* Call this function when a connection was reset or has timed out. The other connections to that
 * name may be dead too, so the name's address is forgotten. Does nothing for NULL. */
void open_name_mark_broken(struct open_name *name);
/* Sets *name to NULL; does nothing for NULL. */
void open_name_release(struct open_name **name);

/* Get the address of the open connections to this host and port. Returns false if no connection is
 * open, or if one of the connections has broken. */
bool open_name_find(const char *host, uint16_t port, struct net_addr *addr_out);

#endif
