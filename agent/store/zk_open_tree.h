/* zk_open_tree.h - whether a new node in ZooKeeper is open to everybody, although its creator has a
 * digest. The rule is at store_zk_share_open_tree().
 *
 * `twinringctl secure` closes `cluster` before any other node. From then on no new node is open.
 *
 * Threads:   the loop's.
 * Ownership: arguments are copied. The state of a check frees itself when the check ends.
 * Errors:    reported as an `enum zk_sharing`.
 */
#ifndef TWINRING_AGENT_STORE_ZK_OPEN_TREE_H
#define TWINRING_AGENT_STORE_ZK_OPEN_TREE_H

#include "agent/store/store.h"

enum zk_own_call { ZK_GET_ACCESS, ZK_RESTRICT };

/* As store_get_access() or store_restrict(), but it does not wait for other calls. */
struct zk_caller {
	void (*start)(void *ctx, enum zk_own_call op, const char *path, store_done_fn fn,
		      void *fn_ctx);
	void *ctx;
};

enum zk_sharing {
	ZK_NODE_OPEN,
	ZK_NODE_CLOSED,
	ZK_TREE_CLOSED, /* this node is closed, and all later ones will be */
	ZK_NO_ANSWER,
};

/* False: this node is always restricted to the digest. */
bool zk_open_tree_may_share(const char *path);

/* Find out whether to create the node at `path` open or closed. `fn` gets the caller's ctx. */
void zk_open_tree_ask(const struct zk_caller *caller, const char *path,
		      void (*fn)(void *ctx, enum zk_sharing answer));

/* Call it after creating this node, and perhaps its parents, open. `twinringctl secure` may have
 * run since zk_open_tree_ask(), and missed them. So this closes them if `cluster` is closed now. */
void zk_open_tree_recheck(const struct zk_caller *caller, const char *path);

#endif
