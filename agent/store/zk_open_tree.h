/* zk_open_tree.h - chooses the ACL of a new node, for an agent that has a ZooKeeper login (a
 * digest). The node is either "open", so that everybody can access it, or "closed", so that access
 * needs the digest.
 *
 * A new node is open if both the node `cluster` and the new node's parent are open. This rule lets
 * agents without the digest keep working in a tree that has not been secured yet
 * (store_zk_share_open_tree()). `twinringctl secure` closes `cluster` before any other node. From
 * then on no new node is open.
 *
 * Threads:   the event loop's thread.
 * Ownership: arguments are copied. The state of a check frees itself when the check ends.
 * Errors:    reported as an `enum zk_sharing`.
 */
#ifndef TWINRING_AGENT_STORE_ZK_OPEN_TREE_H
#define TWINRING_AGENT_STORE_ZK_OPEN_TREE_H

#include "agent/store/store.h"

enum zk_own_call { ZK_GET_ACCESS, ZK_RESTRICT };

/* How this module calls ZooKeeper. `start` works like store_get_access() or store_restrict(), but
 * does not queue behind the store's other calls. */
struct zk_caller {
	void (*start)(void *ctx, enum zk_own_call op, const char *path, store_done_fn fn,
		      void *fn_ctx);
	void *ctx;
};

enum zk_sharing {
	ZK_NODE_OPEN,
	ZK_NODE_CLOSED,
	ZK_TREE_CLOSED, /* this node and all later nodes must be closed */
	ZK_NO_ANSWER,
};

/* Returns false if the node at `path` must always be closed. */
bool zk_open_tree_may_share(const char *path);

/* Find out whether the new node at `path` should be open or closed. `fn` gets caller->ctx. */
void zk_open_tree_ask(const struct zk_caller *caller, const char *path,
		      void (*fn)(void *ctx, enum zk_sharing answer));

/* Call it after creating an open node at `path`, perhaps together with its parents. `twinringctl
 * secure` may have run between zk_open_tree_ask() and the creation, and would then have missed the
 * new nodes. So if `cluster` is closed now, this function closes the new nodes too. */
void zk_open_tree_recheck(const struct zk_caller *caller, const char *path);

#endif
