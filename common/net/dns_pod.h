/* dns_pod.h - find the name of the pod that has an IP address, by a reverse DNS lookup.
 *
 * The pod's name is the first label (the text before the first dot) of the name in a PTR record.
 * Kubernetes publishes such a record for each pod of a StatefulSet, as long as the pod is ready.
 * Outside Kubernetes, that label is the short name of a host.
 *
 * Threads:   any. The call blocks for as long as the timeouts of resolv.conf allow.
 * Ownership: nothing is kept.
 * Errors:    after any failure, the returned name is empty.
 */
#ifndef TWINRING_COMMON_NET_DNS_POD_H
#define TWINRING_COMMON_NET_DNS_POD_H

enum { DNS_POD_SIZE = 64 };

/* `address`: IPv4 or IPv6, without a port. The name has only letters, digits, '-' and '_'. It is
 * empty if DNS gives none. */
void dns_pod_look_up(const char *address, char pod_out[DNS_POD_SIZE]);

#endif
