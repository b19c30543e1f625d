/* dns_lookup.h - ask DNS once for the servers of a pool.
 *
 * The C library does the lookup, with the search list and the options of /etc/resolv.conf. An
 * answer is used only if it is complete, because a partial answer would look like a pool that has
 * shrunk. So the query uses EDNS. If there is no answer, or if the answer is truncated or nearly
 * fills a packet, the query is repeated over TCP.
 *
 * Threads:   any. dns_lookup() blocks for as long as the timeouts of resolv.conf allow.
 * Ownership: the caller frees the servers with server_set_fini().
 * Errors:    the functions return a static error message, and no servers.
 */
#ifndef TWINRING_COMMON_NET_DNS_LOOKUP_H
#define TWINRING_COMMON_NET_DNS_LOOKUP_H

#include "common/model/pool/dns_source.h"
#include "common/model/pool/server_set.h"

/* *out must be empty. Returns NULL on success: *out then has at least one server, in the order of
 * server_set_sort(). */
const char *dns_lookup(const struct dns_source *source, struct server_set *out);
/* As dns_lookup(), but parses `message`, the raw answer to an SRV query. */
const char *dns_read_srv(struct slice message, struct server_set *out);

#endif
