#include "common/import/dynomite/describe.h"

#include <string.h>

#include "common/import/dynomite/racks.h"

static json_t *rack_servers(const struct dynomite_file *f, const struct dynomite_rack *rack)
{
	json_t *servers = json_array();
	for (uint32_t i = 0; i < rack->count; i++) {
		const struct dynomite_node *node = rack->nodes[i];
		const char *host = node == f->nodes ? f->dyn_listen.host : node->endpoint.host;
		if (host[0] == '\0') host = "0.0.0.0";
		json_array_append_new(
		    servers, json_pack("{s:s, s:s, s:i, s:I}", "name", host, "host", host, "port",
				       (int)node->endpoint.port, "token", (json_int_t)node->token));
	}
	return servers;
}

json_t *dynomite_cluster_json(const struct dynomite_file *f)
{
	struct dynomite_racks racks;
	json_t *sites = json_array(), *of_site = NULL;
	dynomite_racks_init(&racks, f);
	for (uint32_t i = 0; i < racks.count; i++) {
		const struct dynomite_node *first = racks.items[i].nodes[0];
		if (i == 0 || strcmp(first->site, racks.items[i - 1].nodes[0]->site) != 0) {
			of_site = json_array();
			json_array_append_new(
			    sites, json_pack("{s:s, s:o}", "name", first->site, "racks", of_site));
		}
		json_array_append_new(of_site,
				      json_pack("{s:s, s:o}", "name", first->rack, "servers",
						rack_servers(f, &racks.items[i])));
	}
	dynomite_racks_fini(&racks);
	return json_pack("{s:o}", "dcs", sites);
}

static json_t *own_host(const struct dynomite_file *f, const char *asked_host)
{
	const char *host = f->nodes[0].endpoint.host;
	const bool listens_everywhere = strcmp(host, f->dyn_listen.host) != 0;
	/* json_string() returns NULL if `asked_host` is NULL or is not UTF-8. */
	json_t *asked = listens_everywhere ? json_string(asked_host) : NULL;
	return asked != NULL ? asked : json_string(host);
}

json_t *dynomite_token_map_json(const struct dynomite_file *f, const char *asked_host)
{
	json_t *nodes = json_array();
	for (const struct dynomite_node *n = f->nodes; n < f->nodes + f->node_count; n++) {
		json_t *host =
		    n == f->nodes ? own_host(f, asked_host) : json_string(n->endpoint.host);
		json_t *item =
		    json_pack("{s:o, s:O, s:o, s:s, s:s}", "token", json_sprintf("%u", n->token),
			      "hostname", host, "ip", host, "zone", n->rack, "dc", n->site);
		/* The file does not say on which port other nodes accept clients. If a node's
		 * `dyn_listen` port equals ours, assume that its `listen` port also equals ours.
		 * Otherwise omit the port, so that Dyno uses its configured default. */
		if (n->endpoint.port == f->dyn_listen.port && f->listen.port != 0)
			json_object_set_new(item, "port", json_sprintf("%u", f->listen.port));
		if (f->hash_tag[0] != '\0')
			json_object_set_new(item, "hashtag", json_string(f->hash_tag));
		json_array_append_new(nodes, item);
	}
	return nodes;
}
