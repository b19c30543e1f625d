#include "agent/ctl/open_tree.h"

#include <stdlib.h>

#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/document/yaml.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/secret_mask.h"

/* Takes ownership of `path`. */
static void paths_add(struct client_names *paths, char *path)
{
	paths->names = xreallocarray(paths->names, paths->count + 1, sizeof(*paths->names));
	paths->names[paths->count++] = path;
}

static void paths_add_children(struct ctl *c, struct client_names *paths, const char *parent)
{
	struct client_names names;
	client_list(c->client, parent, CLIENT_ONCE, &names);
	for (uint32_t i = 0; i < names.count; i++)
		paths_add(paths, xasprintf("%s/%s", parent, names.names[i]));
	client_names_fini(&names);
}

bool open_tree_has_own_root(const struct ctl *c)
{
	const char *chroot = strchr(c->source, '/');
	return chroot != NULL && chroot[strspn(chroot, "/")] != '\0';
}

/* Returns the path of an open node, or NULL if none is found. Checks the top-level nodes and the
 * specs of `pools`, and then the root. */
static char *find_open_node(struct ctl *c, const struct client_names *pools)
{
	static const char *const top[] = { "cluster", "pools", "removed", "agents", "routes" };
	struct client_names paths = { 0 };
	char *found = NULL;
	for (uint32_t i = 0; i < pools->count; i++)
		paths_add(&paths, xasprintf("%s/spec", pools->names[i]));
	for (size_t i = 0; i < sizeof(top) / sizeof(top[0]); i++)
		paths_add(&paths, xstrdup(top[i]));
	if (open_tree_has_own_root(c)) paths_add(&paths, xstrdup(""));
	struct client_node *nodes = xcalloc(paths.count, sizeof(*nodes));
	client_access_many(c->client, paths.names, paths.count, nodes);
	for (uint32_t i = 0; i < paths.count && found == NULL; i++)
		if (nodes[i].stat.access >= STORE_ACCESS_PUBLIC)
			found = xstrdup(paths.names[i][0] != '\0' ? paths.names[i] : "/");
	free(nodes);
	client_names_fini(&paths);
	return found;
}

bool open_tree_is_open(struct ctl *c)
{
	char *node = find_open_node(c, &(struct client_names){ 0 });
	const bool is_open = node != NULL;
	free(node);
	return is_open;
}

/* True if a node's content has a password. History entries and the nodes of removed pools embed a
 * spec or a ring as a JSON string, so those strings are searched too. */
static bool holds_password(struct slice text)
{
	static const char *const inner_keys[] = { "spec", "body" };
	json_t *doc = json_loadb(text.p, text.n, 0, NULL);
	struct scratch masked = { 0 };
	bool holds = false;
	if (doc != NULL) {
		json_t *copy = json_deep_copy(doc);
		secret_mask_json(copy);
		holds = !json_equal(doc, copy);
		json_decref(copy);
	} else {
		secret_mask_text(text, NULL, &masked);
		holds = !slice_eq(scratch_slice(&masked), text);
	}
	for (size_t i = 0; i < sizeof(inner_keys) / sizeof(inner_keys[0]) && !holds; i++) {
		const char *inner = out_string(doc, inner_keys[i]);
		holds = *inner != '\0' && holds_password(slice_of(inner));
	}
	scratch_fini(&masked);
	json_decref(doc);
	return holds;
}

/* The first of these paths that holds a password, or NULL. Empties `paths`. */
static char *find_password_among(struct ctl *c, struct client_names *paths)
{
	struct client_node *nodes = xcalloc(paths->count + 1, sizeof(*nodes));
	char *found = NULL;
	client_get_many(c->client, paths->names, paths->count, CLIENT_ONCE, nodes);
	for (uint32_t i = 0; i < paths->count; i++) {
		if (found == NULL && nodes[i].n > 0 &&
		    holds_password((struct slice){ nodes[i].data, nodes[i].n }))
			found = xstrdup(paths->names[i]);
		client_node_fini(&nodes[i]);
	}
	free(nodes);
	client_names_fini(paths);
	return found;
}

/* Adds the nodes that keep parts of a pool's earlier specs for a while. */
static void paths_add_former(struct ctl *c, struct client_names *paths, const char *pool_path)
{
	static const char *const folders[] = { "history", "rings", "policies" };
	paths_add(paths, xasprintf("%s/before", pool_path));
	for (size_t i = 0; i < sizeof(folders) / sizeof(folders[0]); i++) {
		char *folder = xasprintf("%s/%s", pool_path, folders[i]);
		paths_add_children(c, paths, folder);
		free(folder);
	}
}

/* Returns the path of a node that has a password from an earlier spec of the pool, or NULL. */
static char *find_former_password(struct ctl *c, const char *pool_path)
{
	struct client_names paths = { 0 };
	paths_add_former(c, &paths, pool_path);
	return find_password_among(c, &paths);
}

static char *find_password_in_pools(struct ctl *c, const struct client_names *pools)
{
	struct client_names specs = { 0 };
	for (uint32_t i = 0; i < pools->count; i++)
		paths_add(&specs, xasprintf("%s/spec", pools->names[i]));
	char *found = find_password_among(c, &specs);
	for (uint32_t i = 0; i < pools->count && found == NULL; i++)
		found = find_former_password(c, pools->names[i]);
	return found;
}

json_t *open_tree_find_password(struct ctl *c, const char *pool)
{
	struct client_names pools = { 0 }, removed = { 0 };
	if (!client_is_zookeeper(c->client)) return NULL;
	if (pool != NULL) paths_add(&pools, xasprintf("pools/%s", pool));
	else paths_add_children(c, &pools, "pools");
	char *open_node = find_open_node(c, &pools);
	char *holder = open_node != NULL ? find_password_in_pools(c, &pools) : NULL;
	if (open_node != NULL && holder == NULL && pool == NULL) {
		paths_add_children(c, &removed, "removed");
		holder = find_password_among(c, &removed);
	}
	json_t *found = holder != NULL
			    ? json_pack("{s:s, s:s}", "open_node", open_node, "password_in", holder)
			    : NULL;
	free(open_node);
	free(holder);
	client_names_fini(&pools);
	return found;
}

void open_tree_warn(const struct ctl *c, const json_t *found,
		    void (*print)(const char *format, ...) __attribute__((format(printf, 1, 2))))
{
	print("warning: the tree is open to everybody who can connect to ZooKeeper, and %s holds a "
	      "password. %s: %s",
	      out_string(found, "password_in"),
	      c->has_digest ? "To close it" : "Give each agent a digest_file, then close it",
	      ADVISE(SECURE, 0));
}

void open_tree_warn_of_password(struct ctl *c, const char *pool)
{
	json_t *found = open_tree_find_password(c, pool);
	if (found != NULL) open_tree_warn(c, found, out_note);
	json_decref(found);
}

/* --- new passwords ------------------------------------------------------------------------- */

/* In these functions, `secrets` is a set: an object whose keys are passwords and their hashes. */
static void secrets_add_text(json_t *secrets, struct slice text);

/* A user's rules have each hash as a word that begins with '#'. */
static void secrets_add_hashes(json_t *secrets, const struct node *rules)
{
	NODE_FOREACH (child, rules) secrets_add_hashes(secrets, child);
	for (const char *at = rules->text; at != NULL && (at = strchr(at, '#')) != NULL; at++)
		json_object_setn_new_nocheck(secrets, at, strcspn(at, " \t\r\n"), json_true());
}

static void secrets_add_node(json_t *secrets, const struct node *n)
{
	const bool has_text = n->key != NULL && n->text != NULL && n->kind != NODE_NULL;
	if (n->key != NULL && node_key_is_among(n, " redis_users sasl_users "))
		secrets_add_hashes(secrets, n);
	else if (has_text && node_key_is_among(n, " password "))
		json_object_set_new_nocheck(secrets, n->text, json_true());
	else if (has_text && node_key_is_among(n, " spec body "))
		secrets_add_text(secrets, slice_of(n->text));
	NODE_FOREACH (child, n) secrets_add_node(secrets, child);
}

static void secrets_add_text(json_t *secrets, struct slice text)
{
	struct report r = { .label = "" };
	struct node *root = text.n > 0 ? yaml_parse(text.p, text.n, &r) : NULL;
	if (root != NULL) secrets_add_node(secrets, root);
	node_free(&root);
	report_fini(&r);
}

/* A password of an earlier spec is not new, so a rollback is always possible. */
static bool adds_secret(struct ctl *c, const char *pool_path, struct slice spec)
{
	json_t *wanted = json_object(), *stored = json_object();
	struct client_names paths = { 0 };
	secrets_add_text(wanted, spec);
	if (json_object_size(wanted) > 0) {
		paths_add(&paths, xasprintf("%s/spec", pool_path));
		paths_add_former(c, &paths, pool_path);
	}
	for (uint32_t i = 0; i < paths.count; i++) {
		struct client_node node = client_get(c->client, paths.names[i], CLIENT_ONCE);
		secrets_add_text(stored, (struct slice){ node.data, node.n });
		client_node_fini(&node);
	}
	const size_t before = json_object_size(stored);
	json_object_update(stored, wanted);
	const bool adds = json_object_size(stored) > before;
	client_names_fini(&paths);
	json_decref(wanted);
	json_decref(stored);
	return adds;
}

bool open_tree_allows_spec(struct ctl *c, const char *pool, struct slice spec)
{
	if (c->allows_open_tree || !client_is_zookeeper(c->client)) return true;
	struct client_names pools = { 0 };
	paths_add(&pools, xasprintf("pools/%s", pool));
	char *open_node = find_open_node(c, &pools);
	/* ACLs are not inherited. So an open root, as ZooKeeper's administrator may have made it,
	 * exposes nothing. And without a digest, each node that this command makes is open. */
	const bool is_open = (open_node != NULL && strcmp(open_node, "/") != 0) || !c->has_digest;
	const bool leaks = is_open && adds_secret(c, pools.names[0], spec);
	free(open_node);
	client_names_fini(&pools);
	if (leaks)
		ctl_say(
		    "%s: refused: everybody who can connect to ZooKeeper could read the new "
		    "password. To accept that, add --open. Otherwise use auth.password_file, or "
		    "give each agent a digest_file and close the tree: %s",
		    pool, ADVISE(SECURE, 0));
	return !leaks;
}
