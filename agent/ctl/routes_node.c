#include "agent/ctl/routes_node.h"

#include "agent/store/store_client.h"
#include "agent/view/out.h"
#include "common/model/document/yaml.h"

enum ctl_exit routes_report(struct report *r)
{
	struct config_issues issues = { 0 };
	const enum ctl_exit e = r->error_count > 0 ? CTL_REFUSED : CTL_OK;
	config_issues_take(&issues, r);
	out_issues(&issues);
	config_issues_fini(&issues);
	report_fini(r);
	return e;
}

enum ctl_exit routes_parse(struct slice text, const char *label, json_t **routes_out)
{
	struct report r = { .label = label };
	struct node *n = yaml_parse(text.p, text.n, &r);
	const bool is_map = n != NULL && settings_expect(n, NODE_MAP, "routes", &r);
	if (is_map) report_duplicate_keys_deep(&r, n);
	*routes_out = is_map && r.error_count == 0 ? node_to_json(n) : json_object();
	node_free(&n);
	return routes_report(&r);
}

enum ctl_exit routes_read(struct ctl *c, struct tree_routes *out)
{
	*out = (struct tree_routes){ 0 };
	enum ctl_exit e = ctl_open(c);
	if (e != CTL_OK) return e;
	struct client_node n = client_get(c->client, ROUTES_NODE, CLIENT_ONCE);
	out->has_node = n.rc == STORE_OK;
	out->version = n.stat.version;
	if (n.rc != STORE_NO_NODE) e = ctl_exit_of(n.rc, ROUTES_NODE);
	if (out->has_node && n.n > 0)
		e = routes_parse((struct slice){ n.data, n.n }, ROUTES_NODE, &out->all);
	else out->all = json_object();
	client_node_fini(&n);
	return e;
}
