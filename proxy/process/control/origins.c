#include "proxy/process/control/origins.h"

json_t *proxy_origins(const struct proxy *p)
{
	const struct config *file = proxy_pools_file(p);
	if (file == NULL) return json_incref(p->origins);
	json_t *origins = json_object();
	for (uint32_t i = 0; i < file->dns_pools.count; i++)
		json_object_set_new(origins,
				    file->topology->pools[file->dns_pools.items[i].index].name,
				    json_pack("{s:b}", "dns", true));
	return origins;
}
