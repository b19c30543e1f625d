#include "agent/ctl/split/target_spec.h"

#include "agent/ctl/spec/edit.h"
#include "common/base/memory.h"

static const char *const carried_options[] = {
	"timeout_ms",
	"connect_timeout_ms",
	"server_connections",
	"auth",
	"tls",
	"allow_flush",
	"allow_scripts",
	"keyless_scripts",
	"allow_config",
	"transactions",
	"keys_together",
	"inflight_max",
	"value_max",
	"keepalive",
	"health",
	"moving",
	"lease_ms",
	NULL,
};

static const char *const replica_options[] = {
	"promoted_by", "write_copies", "write_copies_min", "reads", "primary_racks", NULL,
};

static void carry(const char *const *keys, json_t *from, json_t *to)
{
	for (; *keys != NULL; keys++)
		if (json_object_get(from, *keys) != NULL)
			json_object_set(to, *keys, json_object_get(from, *keys));
}

/* NULL: an address is invalid. */
static json_t *make_server(const struct split_order *o)
{
	struct replica_spec first = { 0 };
	json_t *replicas = json_array();
	bool is_valid = copy_parse(o->instances[0], &first);
	for (uint32_t i = 1; is_valid && i < o->instance_count; i++) {
		struct replica_spec replica;
		is_valid = copy_parse(o->instances[i], &replica);
		if (is_valid) replica_spec_fini(&replica);
		json_array_append_new(replicas, json_string(o->instances[i]));
	}
	json_t *server =
	    is_valid ? json_pack("{s:s, s:s, s:i, s:s*, s:O*}", "name", "s0", "host",
				 first.endpoint.host, "port", (int)first.endpoint.port, "rack",
				 first.rack, "replicas", o->instance_count > 1 ? replicas : NULL)
		     : NULL;
	replica_spec_fini(&first);
	json_decref(replicas);
	return server;
}

/* The new instances log in at the old ones, and so all have one login. */
static void carry_server_login(const struct pool_spec *ring, json_t *to)
{
	const struct credentials c = credentials_of(ring, ring->servers);
	if (!server_has_own_password(ring->servers)) return;
	json_object_set_new(to, "auth",
			    json_pack("{s:s*, s:s*, s:s*, s:s*}", "user", c.user, "password",
				      c.password, "password_file", c.file, "password_env", c.env));
}

enum ctl_exit target_spec_write(const struct split_order *order, const struct pool_view *source,
				struct scratch *text_out)
{
	json_t *server = make_server(order);
	if (server == NULL) return CTL_USAGE;
	json_t *stated =
	    edit_document((struct slice){ source->spec_node.data, source->spec_node.n });
	json_t *in_force = pool_spec_to_json(view_pool(source));
	/* Keys with one hash tag stay together if the pool is expanded. */
	json_t *doc =
	    json_pack("{s:s, s:s, s:s, s:i, s:s, s:s, s:[o]}", "protocol", "redis", "mode",
		      "storage", "split_from", order->source, "redis_db", (int)order->database,
		      "hash", "murmur", "hash_tag", "{}", "servers", server);
	carry((const char *[]){ "on_error", NULL }, in_force, doc);
	carry(carried_options, stated, doc);
	if (order->instance_count > 1) carry(replica_options, stated, doc);
	carry_server_login(source->spec->pool, doc);
	struct edit *edits = xcalloc(json_object_size(doc), sizeof(*edits));
	uint32_t count = 0;
	const char *key = NULL;
	json_t *value = NULL;
	json_object_foreach (doc, key, value)
		edits[count++] = (struct edit){
			.op = EDIT_SET, .path = { { .key = key } }, .depth = 1, .value = value
		};
	const enum ctl_exit e = spec_edit_text(SLICE(""), order->target, edits, count, text_out);
	free(edits);
	json_decref(doc);
	json_decref(in_force);
	json_decref(stated);
	return e;
}
