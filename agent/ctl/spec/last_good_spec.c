#include "agent/ctl/spec/last_good_spec.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/view/out.h"
#include "common/model/document/yaml.h"
#include "common/model/pool/label.h"
#include "common/model/pool/pool_text.h"

static bool is_refused_or_deleted(const struct pool_view *v)
{
	return v->spec == NULL ||
	       (json_is_object(json_object_get(v->status, "rejected")) &&
		out_integer(v->status, "spec_version") == v->spec_node.stat.mzxid);
}

/* Find the entry whose spec matches the checksum in the pool's state. Only the first part of the
 * checksum is compared, because for a pool with `dns` the rest is computed from the ring. */
static json_t *find_in_history(const struct pool_view *v, const json_t *history)
{
	json_t *entry = NULL;
	size_t i = 0;
	json_array_foreach (history, i, entry) {
		char sum[SPEC_SUM_SIZE];
		pool_state_spec_sum(slice_of(out_string(entry, "spec")), sum);
		if (strncmp(sum, v->state.spec_sum, DNS_SUM_TEXT_CHARS) == 0) return entry;
	}
	return NULL;
}

/* True if the servers came from DNS. In that case the second part of the spec's checksum is the
 * start of the ring's checksum. */
static bool came_from_dns(const struct pool_view *v, const struct spec *options)
{
	char ring[LABEL_RING_CHARS + 1];
	pool_label_ring(options->pool, ring);
	return strlen(v->state.spec_sum) == LABEL_RING_CHARS &&
	       strncmp(v->state.spec_sum + DNS_SUM_TEXT_CHARS, ring,
		       LABEL_RING_CHARS - DNS_SUM_TEXT_CHARS) == 0;
}

static json_t *make_again(struct store_client *c, const struct pool_view *v)
{
	struct spec *options =
	    view_goal(v) != NULL ? view_read_policy(c, v->name, &v->state) : NULL;
	if (options == NULL) return NULL;
	json_t *doc = spec_to_policy(options), *pool = pool_text_native(view_goal(v));
	json_object_set(doc, "servers", json_object_get(pool, "servers"));
	/* Each of these calls does nothing if the pool does not have the option. */
	json_object_set(doc, "gutter_ms", json_object_get(pool, "gutter_ms"));
	json_object_set(doc, "gutter_on_hangup", json_object_get(pool, "gutter_on_hangup"));
	json_object_set(doc, "broadcast_scripts", json_object_get(pool, "broadcast_scripts"));
	char *text = yaml_json_take(doc, JSON_INDENT(2) | JSON_SORT_KEYS);
	json_t *entry = json_pack("{s:n, s:s, s:s, s:s}", "time", "by", "", "what",
				  "not written by twinringctl; in force", "spec", text);
	if (came_from_dns(v, options)) json_object_set_new(entry, "lacks_dns", json_true());
	free(text);
	json_decref(pool);
	spec_free(&options);
	return entry;
}

json_t *last_good_spec(struct store_client *c, const struct pool_view *v, const json_t *history)
{
	if (!v->has_state || !is_refused_or_deleted(v)) return NULL;
	json_t *entry = find_in_history(v, history);
	return entry != NULL ? json_incref(entry) : make_again(c, v);
}
