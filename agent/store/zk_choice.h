/* zk_choice.h - builds the list of ZooKeeper servers that a session should try.
 *
 * On Debian, a newly installed ZooKeeper starts at once, as a standalone server without data. Such
 * a server accepts sessions even while the real ensemble is down. An agent that connects there
 * finds no tree. So the agent remembers the servers that do not have the tree, and tries the
 * others.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: lists are "ADDRESS:PORT,...", as in zk_addresses.h. The caller frees what is returned.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_STORE_ZK_CHOICE_H
#define TWINRING_AGENT_STORE_ZK_CHOICE_H

#include "common/base/slice.h"

/* Add `address` to *list, unless the list already has it. *list may be NULL. */
void zk_choice_add(char **list, const char *address);
/* Returns the addresses of `all` that are not in `some`, or NULL if there are none. `some` may be
 * NULL. */
char *zk_choice_others(const char *all, const char *some);
/* True if `config`, the content of the node /zookeeper/config, names several servers. */
bool zk_choice_is_ensemble(struct slice config);
/* Returns the list `all` with an odd number of entries; addresses are repeated if necessary. This
 * works around a bug in ZooKeeper's client library, which skips one address after each failure
 * (ZOOKEEPER-2466). With an even number of addresses, the library would try only half of them, and
 * would never pause between attempts. */
char *zk_choice_odd(const char *all);
/* Returns a list that makes the library connect to `address` only. The address is repeated so often
 * that the list is longer than zk_choice_odd(all).
 *
 * The length matters when the caller later switches back to zk_choice_odd(all). If that switch made
 * the list longer, the library would rebalance, and might move to another server. Because the list
 * gets shorter instead, the library stays connected to `address`. */
char *zk_choice_only(const char *all, const char *address);

#endif
