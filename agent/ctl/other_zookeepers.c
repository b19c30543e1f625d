#include "agent/ctl/other_zookeepers.h"

#include <stdlib.h>
#include <string.h>

#include "agent/view/out.h"
#include "common/base/memory.h"

enum { CHECK_MS = 2000 }; /* short, so that a dead server delays `init` only briefly */

/* Returns STORE_NO_NODE if the server has no tree. A tree exists if there is a pool or the node
 * `cluster`, because only an operator creates those. Other nodes prove nothing: an agent creates
 * them on any ZooKeeper that it reaches. */
static enum store_rc look_for_tree(struct store_client *client)
{
	struct client_node node = client_get(client, "cluster", CLIENT_ONCE);
	enum store_rc rc = node.rc;
	client_node_fini(&node);
	if (rc != STORE_NO_NODE) return rc;

	struct client_names pools = { 0 };
	rc = client_list(client, "pools", CLIENT_ONCE, &pools);
	if (rc == STORE_OK && pools.count == 0) rc = STORE_NO_NODE;
	client_names_fini(&pools);
	return rc;
}

/* Connect to the one ZooKeeper at `address`. Returns NULL if it does not have the tree. */
static struct store_client *open_tree_at(struct slice address, const char *root, const char *digest,
					 uint32_t timeout_ms)
{
	char *source = xasprintf("zk:%.*s%s", (int)address.n, address.p, root);
	struct store_client *client = NULL;
	struct err_at at;
	const bool has_tree =
	    store_client_open(source, digest, CHECK_MS, &client, &at) == ERR_NONE &&
	    look_for_tree(client) == STORE_OK;
	store_client_close(&client);
	if (has_tree) store_client_open(source, digest, timeout_ms, &client, &at);
	free(source);
	return client;
}

void other_zookeepers_find_tree(const char *source, const char *digest, uint32_t timeout_ms,
				bool warns, struct store_client **client)
{
	const char *next = source + strlen("zk:"), *root = next + strcspn(next, "/");
	const bool has_others = memchr(next, ',', (size_t)(root - next)) != NULL;
	if (!has_others || look_for_tree(*client) != STORE_NO_NODE) return;
	while (next < root) {
		const struct slice address = { next, strcspn(next, ",/") };
		next += address.n + 1;
		struct store_client *other = open_tree_at(address, root, digest, timeout_ms);
		if (other == NULL) continue;
		if (warns)
			out_note("warning: %.*s has the tree, but another ZooKeeper of the source "
				 "does not. "
				 "Stop that one until it is configured to join the ensemble",
				 (int)address.n, address.p);
		store_client_close(client);
		*client = other;
		return;
	}
}
