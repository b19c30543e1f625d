/* store_zk.h - the tree in ZooKeeper.
 *
 * Threads:   the loop's.
 * Ownership: the caller frees the store with store_free().
 * Errors:    *where_out says what is wrong with an argument.
 */
#ifndef TWINRING_AGENT_STORE_STORE_ZK_H
#define TWINRING_AGENT_STORE_STORE_ZK_H

#include "agent/store/store.h"

/* "zk:HOST:PORT[,...][/chroot]". digest: "user:password" or NULL; with it, everything that is
 * created is for that digest only. The chroot is created when it is missing. Returns at once;
 * on_session reports the connection later. */
enum err store_zk_new(struct io_loop *l, const char *servers, const char *digest,
		      uint32_t session_ms, const struct store_events *events,
		      struct store **store_out, struct err_at *where_out);

/* A tree that was created open to everybody may still have agents without the digest. They must be
 * able to use the nodes that other agents create. So after this call, a new node is open if both
 * `cluster` and the node's parent are open. The children of `live` are always restricted to the
 * digest, because they show which agents have it. Does nothing for a store without a digest, or one
 * that is not ZooKeeper. */
void store_zk_share_open_tree(struct store *s);

/* From now on, leave a standalone ZooKeeper that does not have the tree, and try the others
 * (zk_choice.h). Such a server is used only if no other is better. Does nothing for a store that is
 * not ZooKeeper. */
void store_zk_look_for_tree(struct store *s);
/* Move `s` to the ZooKeeper server to which `found` has just connected. Both must have the same
 * source. `s` moves if it has no connection, or if its server is silent and its session timeout is
 * the longer one. Without this, it would wait for a dead server for two thirds of that timeout. */
void store_zk_follow(struct store *s, struct store *found);

/* For tests: the id and password of a ZooKeeper store's session. False: it has none. */
bool store_zk_session(struct store *s, int64_t *id_out, char password_out[16]);

#ifdef __SANITIZE_ADDRESS__
/* LeakSanitizer calls it. */
const char *__lsan_default_suppressions(void);
#endif

#endif
