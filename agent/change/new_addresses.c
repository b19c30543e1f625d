#include "agent/change/new_addresses.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "common/model/document/lookalike.h"
#include "common/model/pool/replication.h"

/* A host that consists only of digits and dots must be a valid IPv4 address. A host that contains a
 * colon must be a valid IPv6 address. */
static bool host_is_possible(const char *host)
{
	struct in_addr v4;
	struct in6_addr v6;
	char text[INET6_ADDRSTRLEN];
	if (host[0] == '/') return true;
	if (host[strspn(host, "0123456789.")] == '\0') return inet_aton(host, &v4) != 0;
	if (strchr(host, ':') == NULL) return true;
	snprintf(text, sizeof(text), "%.*s", (int)strcspn(host, "%"), host);
	return inet_pton(AF_INET6, text, &v6) == 1;
}

static bool pool_has_host(const struct pool_spec *p, const char *host)
{
	for (uint32_t i = 0; p != NULL && i < p->server_count; i++)
		for (uint32_t k = 0; k < server_instance_count(&p->servers[i]); k++)
			if (strcmp(server_instance_at(&p->servers[i], k).endpoint.host, host) == 0)
				return true;
	return false;
}

static bool check_host(const struct server_spec *s, const char *host, struct err_at *at)
{
	struct lookalike found;
	const bool pasted = host[0] != '/' && lookalike_find(slice_of(host), &found);
	if (!pasted && host_is_possible(host)) return true;
	snprintf(at->where, sizeof(at->where), "server %.100s", s->ring_name);
	if (strchr(host, '@') != NULL) {
		/* Leave out the server's name: it may be derived from the host, and so contain the
		 * password. */
		snprintf(at->where, sizeof(at->where), "servers");
		snprintf(at->why, sizeof(at->why),
			 "the host '...%.100s' contains credentials: a user and a password belong "
			 "in 'auth'",
			 strrchr(host, '@'));
	} else if (pasted)
		snprintf(at->why, sizeof(at->why), "the host '%.100s' contains %s: type it again",
			 host, found.what);
	else snprintf(at->why, sizeof(at->why), "'%.100s' is not an IP address", host);
	return false;
}

/* Counts the servers that have the address of an earlier one. */
static uint32_t count_repeats(const struct pool_spec *p, const struct server_spec **last_out)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < p->server_count; i++) {
		uint32_t k = 0;
		while (k < i && !server_spec_same_address(&p->servers[i], &p->servers[k])) k++;
		if (k == i) continue;
		*last_out = &p->servers[i];
		count++;
	}
	return count;
}

/* Refuse an edit that lists one address under a second name, because that could lead to stale
 * reads. If the old or the new ring repeats an address, a ring change skips the transition that
 * normally moves the keys. A key that gets a new server thus leaves its value behind on the former
 * server. If a later change gives the key back to the former server, clients read the stale
 * value. */
static bool check_repeats(const struct pool_spec *old, const struct pool_spec *wanted,
			  struct err_at *at)
{
	const struct server_spec *s = NULL, *before = NULL;
	const uint32_t count = count_repeats(wanted, &s);
	if (s == NULL || count <= count_repeats(old, &before)) return true;
	snprintf(at->where, sizeof(at->where), "server %.100s", s->ring_name);
	snprintf(at->why, sizeof(at->why),
		 "%.100s:%u is in the pool twice, under two names: give it a higher weight instead",
		 s->endpoint.host, s->endpoint.port);
	return false;
}

bool new_addresses_check(const struct pool_spec *old, const struct pool_spec *wanted,
			 struct err_at *why_out)
{
	for (uint32_t i = 0; i < wanted->server_count; i++) {
		const struct server_spec *s = &wanted->servers[i];
		for (uint32_t k = 0; k < server_instance_count(s); k++) {
			const char *host = server_instance_at(s, k).endpoint.host;
			struct err_at at;
			if (check_host(s, host, &at) || pool_has_host(old, host)) continue;
			*why_out = at;
			return false;
		}
	}
	return old == NULL || check_repeats(old, wanted, why_out);
}
