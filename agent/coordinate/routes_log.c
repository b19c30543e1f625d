#include "agent/coordinate/routes_log.h"

#include <stdlib.h>

#include "agent/config/agent_events.h"
#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/spec/spec_summary.h"
#include "common/base/memory.h"
#include "common/model/document/yaml.h"
#include "common/model/routes/topology_routes.h"

/* Check the routes against the pools' specs, not against their rings in force. `twinringctl import`
 * writes pools and routes together, so a pool may have no ring yet. */
static void check_routes(const struct coordination *c, const struct node *routes, struct report *r)
{
	struct topology t = { 0 };
	uint32_t count = 0;
	for (const struct managed_pool *mp = c->pools; mp != NULL; mp = mp->next) count++;
	t.pools = xcalloc(count + 1, sizeof(*t.pools));
	for (const struct managed_pool *mp = c->pools; mp != NULL; mp = mp->next) {
		const struct spec *wanted = options_wanted(mp);
		if (wanted != NULL) t.pools[t.pool_count++] = *wanted->pool;
		else if (mp->body != NULL) t.pools[t.pool_count++] = mp->body->pools[0];
	}
	topology_read_routes(&t, routes, r);
	json_decref(t.routes);
	free(t.pools);
}

static bool has_unread_pool(const struct coordination *c)
{
	char path[STORE_PATH_MAX];
	for (const struct managed_pool *mp = c->pools; mp != NULL; mp = mp->next) {
		pool_path(path, mp->name, "spec");
		const struct mirror_node *spec = mirror_data(c->mirror, path);
		if (spec->state == MIRROR_PENDING ||
		    (spec->state == MIRROR_OK && options_wanted(mp) == NULL && mp->body == NULL &&
		     options_refusal(mp)->why[0] == '\0'))
			return true;
	}
	return false;
}

/* Log that the routes are refused. `is_read` is true if the node could be parsed, but some of its
 * routes are invalid. */
static void tell_refusal(struct coordination *c, const struct err_at *at, bool is_read)
{
	char *change =
	    xasprintf("%s: %s; %s", at->where, at->why,
		      is_read ? "if this breaks a working route, agents keep all their old routes; "
				"otherwise they leave out only the invalid routes"
			      : "agents keep the pools and routes that they have");
	text_make_valid(change);
	coordination_announce_change(c, agent_event_name(AGENT_EVENT_ROUTES_REFUSED), at->why,
				     change);
	free(change);
}

void routes_log_update(struct routes_log *l, struct coordination *c)
{
	struct report r = { .label = "routes", .unknown_keys = UNKNOWN_IGNORED };
	struct err_at at = { 0 };
	const struct mirror_node *node = mirror_data(c->mirror, "routes");
	const int64_t id = node->state == MIRROR_OK ? node->stat.mzxid : 0;
	if (node->state == MIRROR_PENDING || (l->routes != NULL && id == l->id)) return;
	if (id != 0 && has_unread_pool(c)) return;
	struct node *doc =
	    id != 0 && node->data.n > 0 ? yaml_parse(node->data.p, node->data.n, &r) : NULL;
	if (doc != NULL && settings_expect(doc, NODE_MAP, "routes", &r))
		report_duplicate_keys_deep(&r, doc);
	const bool is_read = r.error_count == 0;
	json_t *routes = is_read && doc != NULL ? node_to_json(doc) : json_object();
	if (is_read && doc != NULL) check_routes(c, doc, &r);
	if (report_outcome(&r, &at) != ERR_NONE) {
		tell_refusal(c, &at, is_read);
	} else if (l->routes != NULL) {
		char *change = routes_summary(l->routes, routes);
		coordination_announce_change(c, agent_event_name(AGENT_EVENT_ROUTES_APPLIED),
					     change, change);
		free(change);
	}
	l->id = id;
	if (is_read || l->routes == NULL) {
		json_decref(l->routes);
		l->routes = json_incref(routes);
	}
	json_decref(routes);
	node_free(&doc);
	report_fini(&r);
}

void routes_log_forget(struct routes_log *l)
{
	json_decref(l->routes);
	*l = (struct routes_log){ 0 };
}
