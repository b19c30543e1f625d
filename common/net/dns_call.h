/* dns_call.h - calls the C library's resolver in such a way that no name server can block a call
 * forever.
 *
 * The C library applies the `timeout` of /etc/resolv.conf only to UDP. Over TCP it waits forever.
 * So if a TCP connection stays open for longer than that timeout, this module shuts the connection
 * down. The library then tries the next name server. We do not use a separate DNS library, because
 * such libraries ignore the non-DNS sources in nsswitch.conf.
 *
 * Threads:   any. The calls block. They use the signal SIGRTMIN, in the calling thread only.
 * Ownership: as the functions of the C library.
 * Errors:    as the functions of the C library, which also set errno and h_errno.
 */
#ifndef TWINRING_COMMON_NET_DNS_CALL_H
#define TWINRING_COMMON_NET_DNS_CALL_H

#include <netdb.h>
#include <stddef.h>

enum dns_transport {
	DNS_AS_CONFIGURED,
	DNS_EDNS, /* UDP for answers up to DNS_EDNS_BYTES */
	DNS_TCP,
};

enum { DNS_EDNS_BYTES = 1200 }; /* the size that glibc advertises */

/* As getaddrinfo(). A name with a final dot also matches a line of /etc/hosts without that dot. */
int dns_call_addresses(enum dns_transport transport, const char *host, const char *service,
		       const struct addrinfo *hints, struct addrinfo **list_out);
/* As res_search() for SRV records. */
int dns_call_srv(enum dns_transport transport, const char *name, unsigned char *answer, int room);
/* As res_query() for PTR records. */
int dns_call_ptr(const char *name, unsigned char *answer, int room);
/* Free the calling thread's resolver state. The thread must make no lookup afterwards. The C
 * library frees that state only after LeakSanitizer has stopped scanning the thread, so a process
 * that exits at that moment would report a leak. */
void dns_call_release_thread(void);

#endif
