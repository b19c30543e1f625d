#include "agent/view/fleet_usage.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/usage/findings.h"
#include "common/model/usage/usage.h"
#include "common/net/traffic_sum.h"

/* --- asking -------------------------------------------------------------------------------- */

static json_t *choose_hosts(const struct fleet_usage *f, const struct client_names *live)
{
	json_t *hosts = json_array();
	const uint64_t count =
	    f->host != NULL || live->count < FLEET_HOSTS_MAX ? live->count : FLEET_HOSTS_MAX;
	for (uint64_t i = 0; i < count; i++) {
		const char *name = live->names[i * live->count / count];
		if (f->host == NULL || strcmp(f->host, name) == 0)
			json_array_append_new(hosts, json_string(name));
	}
	return hosts;
}

/* Create or update the question's node. The node is deleted when the session expires, so it may
 * have to be created again. *since_out gets the id of the node's creation (czxid). */
static enum store_rc keep_asking(struct fleet_usage *f, struct store_client *c, json_t *hosts,
				 int64_t *since_out)
{
	if (f->path[0] == '\0')
		snprintf(f->path, sizeof(f->path), USAGE_ASKED "/%08x%08x", arc4random(),
			 arc4random());
	char *text = json_text_take(json_pack("{s:O}", "hosts", hosts), JSON_COMPACT);
	struct client_node node = client_get(c, f->path, CLIENT_ONCE);
	enum store_rc rc = node.rc;
	if (rc == STORE_NO_NODE) {
		rc = client_create(c, f->path, slice_of(text), STORE_EPHEMERAL | STORE_PARENTS);
		client_node_fini(&node);
		node = client_get(c, f->path, CLIENT_ONCE);
		if (rc == STORE_OK) rc = node.rc;
	} else if (rc == STORE_OK && strcmp(node.data, text) != 0) {
		rc = client_put(c, f->path, slice_of(text), node.stat.version, NULL);
	}
	*since_out = node.stat.czxid;
	client_node_fini(&node);
	free(text);
	return rc;
}

void fleet_usage_end(struct fleet_usage *f, struct store_client *c)
{
	if (c != NULL && f->path[0] != '\0') client_delete(c, f->path, STORE_ANY_VERSION);
	f->path[0] = '\0';
}

/* --- the answers --------------------------------------------------------------------------- */

static void add_answer(json_t *doc, const char *host, const json_t *answer, const json_t *own)
{
	const json_t *usage = json_object_get(answer, "usage");
	const json_t *proxies = json_object_get(own, "proxies");
	const bool is_own =
	    json_array_size(proxies) > 0 && json_equal(proxies, json_object_get(usage, "proxies"));
	usage_add(json_object_get(doc, "usage"), is_own ? own : usage, host);
	traffic_sum_add(json_object_get(doc, "traffic"), json_object_get(answer, "traffic"));
	if (json_is_true(json_object_get(answer, "is_cut")))
		json_object_set_new(json_object_get(doc, "hosts"), "is_cut", json_true());
}

/* Add the hosts' answers to `doc`. An answer that was written before the question was created is
 * ignored. Such an answer is left over from an earlier question, and may be out of date. */
static enum store_rc read_answers(struct store_client *c, const json_t *hosts, int64_t since,
				  const json_t *own, json_t *doc)
{
	const uint32_t count = (uint32_t)json_array_size(hosts);
	char **paths = xcalloc(count + 1, sizeof(*paths));
	struct client_node *nodes = xcalloc(count + 1, sizeof(*nodes));
	enum store_rc rc = STORE_OK;
	for (uint32_t i = 0; i < count; i++)
		paths[i] = xasprintf(USAGE_TOLD "/%s", json_string_value(json_array_get(hosts, i)));
	client_get_many(c, paths, count, CLIENT_ONCE, nodes);
	for (uint32_t i = 0; i < count; i++) {
		json_t *host = json_array_get(hosts, i);
		const bool is_new = nodes[i].rc == STORE_OK && nodes[i].stat.mzxid > since;
		json_t *answer = is_new ? json_loadb(nodes[i].data, nodes[i].n, 0, NULL) : NULL;
		const char *list = json_is_object(answer) ? "answered" : "silent";
		json_array_append(json_object_get(json_object_get(doc, "hosts"), list), host);
		add_answer(doc, json_string_value(host), answer, own);
		if (nodes[i].rc == STORE_AWAY) rc = STORE_AWAY;
		json_decref(answer);
		client_node_fini(&nodes[i]);
		free(paths[i]);
	}
	free(nodes);
	free(paths);
	return rc;
}

enum store_rc fleet_usage_read(struct fleet_usage *f, struct store_client *c, const json_t *own,
			       json_t **out)
{
	struct client_names live;
	int64_t since = 0;
	enum store_rc rc = client_list(c, "live", CLIENT_ONCE, &live);
	json_t *hosts = choose_hosts(f, &live);
	json_t *doc = json_pack("{s:{}, s:o, s:{s:i, s:[], s:[]}}", "traffic", "usage", usage_new(),
				"hosts", "live", (int)live.count, "answered", "silent");
	if (rc == STORE_OK || rc == STORE_NO_NODE) rc = keep_asking(f, c, hosts, &since);
	if (rc == STORE_OK) rc = read_answers(c, hosts, since, own, doc);
	traffic_sum_finish(json_object_get(doc, "traffic"));
	usage_finish(json_object_get(doc, "usage"), f->pool);
	json_object_set_new(doc, "findings", findings_of(json_object_get(doc, "usage")));
	*out = rc == STORE_OK ? json_incref(doc) : NULL;
	json_decref(doc);
	json_decref(hosts);
	client_names_fini(&live);
	return rc;
}

json_t *fleet_usage_scope(const json_t *hosts)
{
	enum { NAMED_MAX = 3 };
	const json_t *silent = json_object_get(hosts, "silent");
	const size_t live = (size_t)out_integer(hosts, "live"),
		     silent_count = json_array_size(silent);
	const size_t answered = json_array_size(json_object_get(hosts, "answered"));
	struct scratch text = { 0 };
	if (answered < live) scratch_printf(&text, "%zu of ", answered);
	scratch_printf(&text, "%zu host%s", live, live == 1 ? "" : "s");
	for (size_t i = 0; i < silent_count && i < NAMED_MAX; i++)
		scratch_printf(&text, "%s%s", i == 0 ? " (no answer from " : ", ",
			       json_string_value(json_array_get(silent, i)));
	if (silent_count > NAMED_MAX)
		scratch_printf(&text, " and %zu more", silent_count - NAMED_MAX);
	if (silent_count > 0) scratch_printf(&text, ")");
	if (json_is_true(json_object_get(hosts, "is_cut")))
		scratch_printf(&text, ", without the figures of some servers");
	json_t *out = json_stringn(text.p, text.n);
	scratch_fini(&text);
	return out;
}
