/* store_zk.h - the back end that stores the tree in ZooKeeper.
 *
 * Threads:   the event loop's thread.
 * Ownership: the caller frees the store with store_free().
 * Errors:    *where_out says what is wrong with an argument.
 */
#ifndef TWINRING_AGENT_STORE_STORE_ZK_H
#define TWINRING_AGENT_STORE_STORE_ZK_H

#include "agent/store/store.h"

/* Open the tree at the source "zk:HOST:PORT[,...][/chroot]". The chroot is created if it is
 * missing. `digest` is ZooKeeper's login, "user:password", or NULL. If `digest` is set, only
 * clients with the same login can access the nodes that this store creates. The call returns at
 * once; on_session reports the connection later. */
enum err store_zk_new(struct io_loop *l, const char *servers, const char *digest,
		      uint32_t session_ms, const struct store_events *events,
		      struct store **store_out, struct err_at *where_out);

/* A node is "open" if its ACL lets everybody access it. If a tree was created with open nodes, some
 * of its agents may not have the digest yet. Those agents must be able to use the nodes that other
 * agents create.
 *
 * So after this call, a new node gets an open ACL if both its parent and the tree's top-level node
 * `cluster` are open. Two kinds of node are always restricted to the digest:
 * - live/ID, which each running agent creates. `twinringctl secure` checks this node to learn
 *   whether the agent has the digest. If the node were open, the agent would seem to have no
 *   digest.
 * - The usage reports in usage/told/, because they contain key names.
 *
 * Does nothing if the store has no digest, or is not ZooKeeper. */
void store_zk_share_open_tree(struct store *s);

/* From now on, if the store connects to a standalone ZooKeeper that does not have the tree, it
 * disconnects and tries the other servers (zk_choice.h). A server that does not have the tree is
 * used only as a last resort. Does nothing for a store that is not ZooKeeper. */
void store_zk_look_for_tree(struct store *s);
/* Call it when another store, `found`, has just connected to a ZooKeeper server. Both stores must
 * have the same source. `s` moves its session to that server in two cases:
 * - `s` has no connection.
 * - The server of `s` is silent, and `s` has a longer session timeout than `found`.
 *
 * Without this call, `s` would wait for a dead server for two thirds of its session timeout. */
void store_zk_follow(struct store *s, struct store *found);

/* For tests: get the id and password of a ZooKeeper store's session. Returns false if there is no
 * session. */
bool store_zk_session(struct store *s, int64_t *id_out, char password_out[16]);

#ifdef __SANITIZE_ADDRESS__
/* LeakSanitizer calls it. */
const char *__lsan_default_suppressions(void);
#endif

#endif
