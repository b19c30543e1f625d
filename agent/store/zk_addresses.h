/* zk_addresses.h - finds the addresses of the ZooKeeper servers, and keeps them when DNS fails.
 *
 * ZooKeeper's library resolves host names before every read and write, and sends no heartbeat while
 * that fails. So it gets only numeric addresses, and a thread of ours looks the names up. A name
 * keeps its addresses until DNS returns different ones.
 *
 * Threads:   call the functions on the loop's thread. The lookups run in dns_threads.h.
 * Ownership: the mailbox must last until zk_addresses_free(), which does not wait for a lookup.
 * Errors:    a name that cannot be resolved is logged once.
 */
#ifndef TWINRING_AGENT_STORE_ZK_ADDRESSES_H
#define TWINRING_AGENT_STORE_ZK_ADDRESSES_H

#include <stdbool.h>

#include "common/net/mailbox.h"

struct zk_addresses;

/* `hosts`: "HOST:PORT,...". Whenever the addresses change, a mail of this kind is posted. Its `p`
 * is "ADDRESS:PORT,...", never empty, and the receiver frees it. NULL: no thread can be started. */
struct zk_addresses *zk_addresses_new(struct io_loop *loop, const char *hosts, struct mailbox *box,
				      int kind);
/* Without a connection the names are looked up every second, since a server may have moved. */
void zk_addresses_set_connected(struct zk_addresses *a, bool connected);
/* Sets *a to NULL; NULL is a no-op. No mail is posted any more. */
void zk_addresses_free(struct zk_addresses **a);

#endif
