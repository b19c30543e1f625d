/* Any bytes as an answer of DNS: either a reason, or servers that a pool can have. */
#include <stdlib.h>
#include <string.h>

#include "common/net/dns_lookup.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	struct server_set servers = { 0 };
	const char *why = dns_read_srv((struct slice){ (const char *)data, n }, &servers);
	if ((why == NULL) != (servers.count > 0)) abort();
	for (uint32_t i = 0; i < servers.count; i++) {
		const struct server_spec *s = &servers.items[i];
		if (!dns_name_is_valid(s->endpoint.host) || s->endpoint.port == 0) abort();
		if (i > 0 && strcmp(s->ring_name, servers.items[i - 1].ring_name) == 0) abort();
	}
	server_set_fini(&servers);
	return 0;
}
