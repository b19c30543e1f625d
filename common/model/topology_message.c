#include "common/model/topology_message.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/pool/topology_check.h"
#include "common/model/routes/topology_routes.h"

/* --- transitions --------------------------------------------------------------------------- */

#define FIELD(name) .offset = offsetof(struct transition, name)

static const struct setting transition_items[] = {
	{ .key = "lease_ms", .type = SETTING_U32, FIELD(lease_ms), .max = NUMBER_MAX },
	{ .key = "next", .type = SETTING_READER },
};
#undef FIELD

static const struct settings transition_settings = {
	.title = "transition",
	.items = transition_items,
	.count = sizeof(transition_items) / sizeof(transition_items[0]),
};

static void transition_check_next(const struct pool_spec *p, const struct node *at,
				  struct report *r)
{
	const struct pool_spec *next = p->transition->next;
	if (next->protocol != p->protocol)
		report_error(r, at, AT_VALUE, "pool '%.60s' cannot change its protocol", p->name);
	if (next->server_connections != p->server_connections || next->redis_db != p->redis_db)
		report_error(r, at, AT_VALUE,
			     "pool '%.60s': only servers and ring may change in a transition",
			     p->name);
	if (p->transition->rules.storage && p->protocol != PROTOCOL_REDIS)
		report_error(r, at, AT_VALUE, "pool '%.60s': mode storage is for Redis pools only",
			     p->name);
}

static void transition_read(struct pool_spec *p, const struct node *n, struct report *r)
{
	if (!settings_expect(n, NODE_MAP, "transition", r)) return;
	struct transition *t = p->transition = xcalloc(1, sizeof(*t));
	t->next = xcalloc(1, sizeof(*t->next));
	settings_defaults(&transition_rules_settings, &t->rules, SETTING_NATIVE);
	settings_read_beside(&transition_rules_settings, &t->rules, n, &transition_settings, r);
	settings_read_beside(&transition_settings, t, n, &transition_rules_settings, r);
	const struct node *next = node_get(n, "next");
	if (next == NULL) {
		report_error(r, n, AT_VALUE, "'next' is missing");
		return;
	}
	pool_read_native(t->next, p->name, next, NULL, r);
	transition_check_next(p, next, r);
}

void topology_read_transitions(struct topology *t, const struct node *map, struct report *r)
{
	if (!settings_expect(map, NODE_MAP, "transitions", r)) return;
	NODE_FOREACH (child, map) {
		/* ours, so that it may be written to */
		struct pool_spec *p = NULL;
		for (uint32_t i = 0; i < t->pool_count; i++)
			if (t->pools[i].name && strcmp(t->pools[i].name, child->key) == 0)
				p = &t->pools[i];
		if (p == NULL) topology_report_no_pool(t, child->key, child, r);
		else if (p->transition == NULL) transition_read(p, child, r);
	}
}

/* --- a whole message ----------------------------------------------------------------------- */

static void topology_read(struct topology *t, const struct node *doc, struct report *r)
{
	if (!settings_expect(doc, NODE_MAP, "topology", r)) return;
	settings_read(&topology_settings, t, doc, r);
	topology_read_pools(t, doc, node_get(doc, "pools"), NULL, r);
	const struct node *transitions = node_get(doc, "transitions");
	if (transitions != NULL) topology_read_transitions(t, transitions, r);
	const struct node *routes = node_get(doc, "routes");
	if (routes != NULL) topology_read_good_routes(t, routes);
}

enum err topology_read_json(const json_t *doc, struct topology **topology_out, struct report *r)
{
	*topology_out = NULL;
	struct node *root = node_from_json(doc, r);
	struct topology *t = topology_new();
	if (root != NULL) topology_read(t, root, r);
	node_free(&root);

	enum err e = report_outcome(r, NULL);
	if (e != ERR_NONE) topology_free(&t);
	*topology_out = t;
	return e;
}

enum err topology_from_json(const json_t *doc, struct topology **topology_out,
			    struct err_at *where_out)
{
	struct report r = { 0 };
	enum err e = topology_read_json(doc, topology_out, &r);
	if (where_out != NULL) *where_out = (struct err_at){ "$", "" };
	report_outcome(&r, where_out);
	report_fini(&r);
	return e;
}
