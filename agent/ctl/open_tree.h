/* open_tree.h - finds out whether a tree in ZooKeeper exposes a password to everybody.
 *
 * A znode is "open" if its ACL gives everybody access. It is "closed" if access needs the fleet's
 * ZooKeeper login.
 *
 * Threads:   one; calls block. The connection to the tree must be open.
 * Ownership: returned documents are new references.
 * Errors:    a node that cannot be read counts as closed, and as having no password.
 */
#ifndef TWINRING_AGENT_CTL_OPEN_TREE_H
#define TWINRING_AGENT_CTL_OPEN_TREE_H

#include "agent/ctl/ctl.h"

/* True if the tree's ZooKeeper address has a chroot path. Without one, the tree may share the root
 * znode with other programs. */
bool open_tree_has_own_root(const struct ctl *c);

/* True if the tree has open nodes. It is enough to check the top-level nodes and the root, because
 * `twinringctl secure` closes the root last. */
bool open_tree_is_open(struct ctl *c);

/* If the tree is open and holds a current or former password, returns {"open_node": PATH,
 * "password_in": PATH}. Otherwise returns NULL. Searches only `pool`, or the whole tree if `pool`
 * is NULL. */
json_t *open_tree_find_password(struct ctl *c, const char *pool);

/* Print a warning about `found`, a result of open_tree_find_password(). `print` is out_line() or
 * out_note(). */
void open_tree_warn(const struct ctl *c, const json_t *found,
		    void (*print)(const char *format, ...) __attribute__((format(printf, 1, 2))));

/* Search `pool` for an exposed password, and warn if there is one. Commands call this after they
 * have written a spec. */
void open_tree_warn_of_password(struct ctl *c, const char *pool);

/* Call it before you write `spec`, also in a dry run. Returns false, and prints why, if the spec
 * adds a password or a password's hash to an open tree without the operator's consent. */
bool open_tree_allows_spec(struct ctl *c, const char *pool, struct slice spec);

#endif
