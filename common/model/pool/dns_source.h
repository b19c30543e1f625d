/* dns_source.h - the option `dns` of a cache pool, which names the DNS record that lists the pool's
 * servers.
 *
 * The option is not part of struct pool_spec. Rings and topologies hold only the servers that the
 * lookup found. So even a program that does not know the option can use the pool, as if the servers
 * were listed.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: a zeroed source is not set. It owns its texts until dns_source_fini().
 * Errors:    every problem is reported at its place in the document.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_DNS_SOURCE_H
#define TWINRING_COMMON_MODEL_POOL_DNS_SOURCE_H

#include "common/model/pool/topology.h"

struct dns_source {
	char *srv;  /* a name with SRV records; NULL if `host` is set */
	char *host; /* a name with one address for each server; all servers use `port` */
	uint16_t port;
	uint32_t interval_ms, settle_ms;
};

/* In the tree (the fleet's shared state), each pool has `spec_sum`, a checksum of the pool's
 * configuration. For a pool with `dns`, that checksum has two parts. The first DNS_SUM_TEXT_CHARS
 * characters cover the configuration's text, and the rest covers the servers that the lookup
 * found. */
enum { DNS_SUM_TEXT_CHARS = 8 };

/* Whether the document says that the pool is a cache. */
enum dns_pool_kind { DNS_POOL_IS_CACHE, DNS_POOL_MAY_BE_STORAGE };

/* Read `dns` from the mapping of a pool, if it is there, and check that it fits the pool. */
void dns_source_read(struct dns_source *out, const struct pool_spec *pool, enum dns_pool_kind kind,
		     const struct node *map, struct report *r);

/* The option as JSON, in the form that dns_source_read() accepts. Returns a new reference. */
json_t *dns_source_to_json(const struct dns_source *s);
/* The name that is looked up; NULL: the option is not set. */
const char *dns_source_name(const struct dns_source *s);
bool dns_source_equal(const struct dns_source *a, const struct dns_source *b);
/* The length of a name without its final dot. */
size_t dns_name_length(const char *name);
/* True if the text can be a name in DNS: letters, digits and `-_.`, and not an IP address. */
bool dns_name_is_valid(const char *name);

/* The caller frees the result with dns_source_fini(). */
struct dns_source dns_source_copy(const struct dns_source *s);
void dns_source_fini(struct dns_source *s);

extern const struct settings dns_source_settings; /* the table of options for struct dns_source */

#endif
