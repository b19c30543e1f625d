#include "proxy/process/dns_warnings.h"

#include "proxy/process/dns_servers.h"
#include "proxy/snapshot/addresses.h"

/* Returns NULL if no DNS name of the ring is overdue. */
static json_t *ring_warning(const struct addresses *a, const struct pool_spec *ring)
{
	for (uint32_t i = 0; i < ring->server_count; i++) {
		const struct endpoint *endpoint = &ring->servers[i].endpoint;
		const struct resolver_answer *last = addresses_overdue(a, endpoint);
		if (last == NULL) continue;
		return json_sprintf("%s cannot be looked up: %s%s", endpoint->host,
				    last->outcome == LOOKUP_NO_NAME ? "DNS does not know the name"
								    : "DNS does not answer",
				    last->addresses.count > 0 ? "; its last address stays in use"
							      : "");
	}
	return NULL;
}

json_t *dns_warnings(const struct proxy *p)
{
	json_t *out = json_object();
	if (p->snapshot == NULL) return out;
	const struct topology *t =
	    addresses_any_overdue(p->addresses) ? p->snapshot->topology : NULL;
	for (uint32_t i = 0; t != NULL && i < t->pool_count; i++) {
		const struct pool_spec *pool = &t->pools[i];
		json_t *text = ring_warning(p->addresses, pool);
		if (text == NULL && pool->transition != NULL)
			text = ring_warning(p->addresses, pool->transition->next);
		if (text != NULL) json_object_set_new(out, pool->name, text);
	}
	dns_servers_add_troubles(p, out);
	return out;
}
