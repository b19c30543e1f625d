/* open_tree.h - find out whether a tree in ZooKeeper is open to everybody, and holds a password.
 *
 * Threads:   one; calls block. The connection to the tree must be open.
 * Ownership: returned documents are new references.
 * Errors:    a node that cannot be read counts as closed, and as having no password.
 */
#ifndef TWINRING_AGENT_CTL_OPEN_TREE_H
#define TWINRING_AGENT_CTL_OPEN_TREE_H

#include "agent/ctl/ctl.h"

/* False: the source has no chroot, so other programs may have nodes next to those of the tree. */
bool open_tree_has_own_root(const struct ctl *c);

/* Checks only the nodes at the top. That is enough, because `twinringctl secure` closes the root
 * after all other nodes. */
bool open_tree_is_open(struct ctl *c);

/* {"open_node": PATH, "password_in": PATH} if the tree is open and holds a present or
 * former password; else NULL. Looks only at `pool`, unless that is NULL. */
json_t *open_tree_find_password(struct ctl *c, const char *pool);

/* Say what was found, and what to do, with out_line() or out_note(). */
void open_tree_warn(const struct ctl *c, const json_t *found,
		    void (*print)(const char *format, ...) __attribute__((format(printf, 1, 2))));

/* open_tree_find_password(), then open_tree_warn(): for a command that has just written a spec. */
void open_tree_note_password(struct ctl *c, const char *pool);

#endif
