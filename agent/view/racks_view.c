#include "agent/view/racks_view.h"

#include "agent/view/out.h"

void racks_view_add(const struct pool_view *v, json_t *pool)
{
	const struct pool_spec *p = view_pool(v);
	if (p == NULL || (p->rack == NULL && p->site == NULL && !p->filling)) return;
	json_object_set_new(pool, "rack", json_string(p->rack != NULL ? p->rack : p->name));
	json_object_set_new(pool, "site", p->site != NULL ? json_string(p->site) : json_null());
	json_object_set_new(pool, "filling", json_boolean(p->filling));
}

static const char *use_of(const json_t *pool, json_int_t nodes_in)
{
	if (nodes_in == 0) return "down";
	if (json_is_true(json_object_get(pool, "filling"))) return "being filled: not read";
	return nodes_in < out_integer(pool, "servers") ? "in part" : "in use";
}

static void add_copy(struct table *t, const json_t *pool, json_int_t nodes_in)
{
	const long long lacking = out_integer(pool, "lacking_keys");
	const long long differing = out_integer(pool, "differing_keys");
	struct scratch text = { 0 };
	scratch_printf(&text, "%s", use_of(pool, nodes_in));
	if (lacking > 0)
		scratch_printf(&text, "; is missing %lld key%s", lacking, lacking == 1 ? "" : "s");
	if (differing > 0)
		scratch_printf(&text, "; %lld key%s", differing,
			       differing == 1 ? " differs" : "s differ");
	if (out_integer(pool, "flagged_servers") > 0) scratch_printf(&text, "; needs a repair");
	table_printf(t, "%.*s", (int)text.n, text.p);
	scratch_fini(&text);
}

void racks_view_print(const json_t *pools)
{
	static const char *const headings[] = { "SITE", "RACK", "POOL", "NODES", "COPY" };
	struct table t;
	const json_t *p;
	size_t i, racks = 0;
	json_array_foreach (pools, i, p) {
		if (json_object_get(p, "rack") == NULL) continue;
		const json_int_t nodes = out_integer(p, "servers");
		const json_int_t nodes_in =
		    nodes - (json_int_t)json_array_size(json_object_get(p, "ejected"));
		if (racks++ == 0) table_begin(&t, headings, 5);
		table_json(&t, json_object_get(p, "site"));
		table_text(&t, out_string(p, "rack"));
		table_text(&t, out_string(p, "pool"));
		table_printf(&t, "%lld of %lld", (long long)nodes_in, (long long)nodes);
		add_copy(&t, p, nodes_in);
	}
	if (racks > 0) table_print(&t, "");
}
