#include "common/model/pool/pool_text.h"

#include <stdlib.h>
#include <string.h>

#include "common/model/pool/credentials.h"
#include "common/model/pool/topology_check.h"

/* --- servers ------------------------------------------------------------------------------- */

void pool_text_address(const struct server_spec *s, struct scratch *out)
{
	bool v6 = s->endpoint.port != 0 && strchr(s->endpoint.host, ':') != NULL;
	scratch_printf(out, v6 ? "[%s]" : "%s", s->endpoint.host);
	if (s->endpoint.port != 0) scratch_printf(out, ":%u", s->endpoint.port);
}

json_t *address_json(const struct server_spec *s)
{
	struct scratch text = { 0 };
	pool_text_address(s, &text);
	json_t *out = json_stringn(text.p, text.n);
	scratch_fini(&text);
	return out;
}

bool pool_text_server(const struct server_spec *s, struct scratch *out)
{
	if (s->rack != NULL || s->replicas.count > 0 || s->token.is_set) return false;
	if (server_has_own_password(s) || strchr(s->endpoint.host, ' ') != NULL ||
	    (s->endpoint.port == 0 && strchr(s->endpoint.host, ':') != NULL) ||
	    (s->name != NULL && (strchr(s->name, ' ') != NULL || *s->name == '\0')))
		return false;
	pool_text_address(s, out);
	scratch_printf(out, ":%u", s->weight);
	if (s->name != NULL) scratch_printf(out, " %s", s->name);
	return true;
}

/* --- native -------------------------------------------------------------------------------- */

static json_t *native_server(const struct server_spec *s)
{
	struct scratch text = { 0 };
	bool plain = !s->ejected && pool_text_server(s, &text);
	json_t *out = plain ? json_stringn(text.p, text.n) : settings_to_json(&server_settings, s);
	if (!plain && !s->ejected) json_object_del(out, "ejected");
	scratch_fini(&text);
	return out;
}

/* What a pool of this protocol, distribution and so on would have if nothing else were said. */
static json_t *native_defaults(const struct pool_spec *p)
{
	struct report r = { 0 };
	struct pool_spec plain = { 0 };
	struct node at = { .kind = NODE_MAP };
	pool_init(&plain, p->name, &at, SETTING_NATIVE, &r);
	plain.protocol = p->protocol;
	plain.distribution = p->distribution;
	pool_finish(&plain, &at, &r);
	json_t *out = settings_to_json(&pool_settings, &plain);
	/* These are always written. The default of `timeout_ms` depends on much else. */
	json_object_del(out, "timeout_ms");
	json_object_del(out, "protocol");
	json_object_del(out, "distribution");
	json_object_del(out, "hash");
	settings_fini(&pool_settings, &plain);
	free(plain.name);
	report_fini(&r);
	return out;
}

json_t *pool_text_native(const struct pool_spec *p)
{
	json_t *out = settings_to_json(&pool_settings, p), *defaults = native_defaults(p);
	json_t *servers = json_array();
	const char *key;
	json_t *value;
	json_object_foreach (defaults, key, value)
		if (json_equal(value, json_object_get(out, key))) json_object_del(out, key);
	json_object_del(out, "default_gutter");
	for (uint32_t i = 0; i < p->server_count; i++)
		json_array_append_new(servers, native_server(&p->servers[i]));
	json_object_set_new(out, "servers", servers);
	json_decref(defaults);
	return out;
}

const char *ejection_outlook(const struct pool_spec *pool, bool is_from_file, bool was_auto_ejected)
{
	if (pool->auto_eject_hosts && was_auto_ejected) return EJECTION_ENDS_BY_ITSELF;
	return is_from_file ? "until you remove its `ejected: true` from the file, and reload"
			    : "until the coordinator puts it back";
}
