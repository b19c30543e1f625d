#include "common/model/pool/origin.h"

json_t *origins_parse(struct slice text)
{
	json_t *doc = text.n > 0 ? json_loadb(text.p, text.n, 0, NULL) : NULL;
	if (json_is_object(doc)) return doc;
	json_decref(doc);
	return json_object();
}

enum diagnosis_servers origins_servers(const json_t *origins, const char *pool)
{
	if (!json_is_object(origins)) return DIAGNOSIS_SERVERS_UNKNOWN;
	const bool has_dns = json_is_true(json_object_get(json_object_get(origins, pool), "dns"));
	return has_dns ? DIAGNOSIS_SERVERS_FROM_DNS : DIAGNOSIS_SERVERS_LISTED;
}
