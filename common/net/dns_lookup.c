#include "common/net/dns_lookup.h"

#include <arpa/nameser.h>
#include <ctype.h>
#include <netdb.h>
#include <resolv.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/net/dns_call.h"

static const char no_answer[] = "DNS does not answer";
static const char no_name[] = "DNS does not know the name";
static const char no_server[] = "the answer of DNS is empty";
static const char truncated[] = "the answer of DNS is truncated";
static const char damaged[] = "the answer of DNS is damaged";

/* --- SRV records (RFC 2782) ---------------------------------------------------------------- */

/* Offsets in the data of a record. The record's weight is not used. In Kubernetes, each weight is
 * 100 divided by the number of pods, so all weights would change with each new pod. */
enum { SRV_PRIORITY = 0, SRV_PORT = 4, SRV_TARGET = 6 };

/* Returns false if the record is damaged. `target` is "" if the record says that there is no
 * service. */
static bool read_target(const ns_msg *message, const ns_rr *record, char target[NS_MAXDNAME])
{
	const int size = ns_rr_rdlen(*record) - SRV_TARGET;
	if (size <= 0 || dn_expand(ns_msg_base(*message), ns_msg_end(*message),
				   ns_rr_rdata(*record) + SRV_TARGET, target, NS_MAXDNAME) != size)
		return false;
	/* Convert to lower case, because resolvers may change the case of letters. A server's name
	 * decides which keys the server gets, so such a change would move keys. */
	for (char *c = target; *c != '\0'; c++) *c = (char)tolower((unsigned char)*c);
	if (target[0] == '\0') return true;
	return dns_name_is_valid(target) && ns_get16(ns_rr_rdata(*record) + SRV_PORT) != 0;
}

static bool read_records(ns_msg *message, struct server_set *out)
{
	unsigned best = UINT16_MAX;
	for (int i = 0; i < ns_msg_count(*message, ns_s_an); i++) {
		ns_rr record;
		char target[NS_MAXDNAME];
		if (ns_parserr(message, ns_s_an, i, &record) != 0) return false;
		/* Skip other types, such as a CNAME that leads to the SRV records. */
		if (ns_rr_type(record) != ns_t_srv) continue;
		if (!read_target(message, &record, target)) return false;
		const unsigned priority = ns_get16(ns_rr_rdata(record) + SRV_PRIORITY);
		if (target[0] == '\0' || priority > best) continue;
		if (priority < best) server_set_fini(out);
		best = priority;
		server_set_add(out, target, (uint16_t)ns_get16(ns_rr_rdata(record) + SRV_PORT));
	}
	return true;
}

const char *dns_read_srv(struct slice message, struct server_set *out)
{
	ns_msg parsed;
	if (message.n > NS_MAXMSG ||
	    ns_initparse((const unsigned char *)message.p, (int)message.n, &parsed) != 0)
		return damaged;
	if (ns_msg_getflag(parsed, ns_f_tc)) return truncated;
	if (!read_records(&parsed, out)) {
		server_set_fini(out);
		return damaged;
	}
	server_set_sort(out);
	return out->count > 0 ? NULL : no_server;
}

/* --- one query ----------------------------------------------------------------------------- */

/* Consul silently omits the records that do not fit into a UDP packet. So an answer that nearly
 * fills an EDNS packet may be incomplete, and we ask again over TCP. These constants define "nearly
 * full" for SRV records and for addresses. Without EDNS, packets are too small to reach these
 * limits, so an incomplete answer goes unnoticed. */
enum { FULL_SRV_BYTES = DNS_EDNS_BYTES * 2 / 3, FULL_ADDRESS_COUNT = 32 };

struct dns_question {
	const struct dns_source *source;
	int family; /* AF_INET or AF_INET6; unused for SRV queries */
	bool may_be_part;
};

static const char *ask_srv(struct dns_question *q, enum dns_transport transport,
			   struct server_set *out)
{
	const char *why = no_answer;
	char *answer = xmalloc(NS_MAXMSG);
	const int n = dns_call_srv(transport, q->source->srv, (unsigned char *)answer, NS_MAXMSG);
	if (n >= 0) why = dns_read_srv((struct slice){ answer, (size_t)n }, out);
	else if (h_errno == HOST_NOT_FOUND) why = no_name;
	else if (h_errno == NO_DATA) why = no_server;
	q->may_be_part = n > FULL_SRV_BYTES && n <= DNS_EDNS_BYTES;
	free(answer);
	return why;
}

static const char *ask_addresses(struct dns_question *q, enum dns_transport transport,
				 struct server_set *out)
{
	const struct addrinfo hints = { .ai_family = q->family, .ai_socktype = SOCK_STREAM };
	struct addrinfo *list = NULL;
	const int rc = dns_call_addresses(transport, q->source->host, NULL, &hints, &list);
	if (rc == EAI_NONAME && h_errno != NO_RECOVERY) return no_name;
	if (rc != 0) return rc == EAI_NODATA ? no_server : no_answer;
	for (const struct addrinfo *a = list; a != NULL; a = a->ai_next) {
		char host[NI_MAXHOST];
		if (getnameinfo(a->ai_addr, a->ai_addrlen, host, sizeof(host), NULL, 0,
				NI_NUMERICHOST) == 0)
			server_set_add(out, host, q->source->port);
	}
	freeaddrinfo(list);
	server_set_sort(out);
	q->may_be_part = out->count >= FULL_ADDRESS_COUNT;
	return out->count > 0 ? NULL : no_server;
}

static const char *ask(struct dns_question *q, enum dns_transport transport, struct server_set *out)
{
	server_set_fini(out);
	h_errno = 0;
	return q->source->srv != NULL ? ask_srv(q, transport, out)
				      : ask_addresses(q, transport, out);
}

/* Get a complete answer: try EDNS first, and then TCP if needed. TCP is needed if the answer is
 * lost, or may be incomplete. UDP without EDNS is the last resort, because Consul then returns only
 * three records. We use plain UDP only if the name server refuses EDNS. */
static const char *ask_for_all(const struct dns_source *source, int family, struct server_set *out)
{
	struct dns_question q = { .source = source, .family = family };
	const char *why = ask(&q, DNS_EDNS, out);
	if (why == no_answer && h_errno == NO_RECOVERY) return ask(&q, DNS_AS_CONFIGURED, out);
	return why == no_answer || q.may_be_part ? ask(&q, DNS_TCP, out) : why;
}

const char *dns_lookup(const struct dns_source *source, struct server_set *out)
{
	/* Never mix IPv4 and IPv6: a machine with both addresses would count as two servers. */
	const char *why = ask_for_all(source, AF_INET, out);
	if (why == NULL || why == no_answer || source->srv != NULL) return why;
	return ask_for_all(source, AF_INET6, out);
}
