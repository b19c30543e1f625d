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
 * created is for that digest only. The chroot is created when it is missing. Returns at once,
 * connected or not; on_session tells. */
enum err store_zk_new(struct io_loop *l, const char *servers, const char *digest,
		      uint32_t session_ms, const struct store_events *events,
		      struct store **store_out, struct err_at *where_out);

/* While a tree that began open is not closed, agents without the digest work in it, and must be
 * able to use what others make. After this call a new node is open if `cluster` and the node's
 * parent are. The children of `live` are for the digest all the same: they show which agents have
 * it. Does nothing for a store without a digest, or of another kind. */
void store_zk_share_open_tree(struct store *s);

/* From now on, leave a server that runs alone and does not have the tree, and try the others:
 * zk_choice.h. It is used only if all others are found to be the same. Does nothing for another
 * kind of store.
 */
void store_zk_look_for_tree(struct store *s);
/* `found` has just connected, and `s` is of the same source. If `s` has no connection, or has the
 * longer session and a silent server, it moves to that of `found`. By itself it would wait for a
 * dead server for two thirds of its session's timeout. */
void store_zk_follow(struct store *s, struct store *found);

/* For tests: whose session a ZooKeeper store has; false when none. */
bool store_zk_session(struct store *s, int64_t *id_out, char password_out[16]);

#ifdef __SANITIZE_ADDRESS__
/* LeakSanitizer calls it. */
const char *__lsan_default_suppressions(void);
#endif

#endif
