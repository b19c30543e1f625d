/* zk_addresses.h - finds the addresses of the ZooKeeper servers, and remembers them in case DNS
 * fails.
 *
 * ZooKeeper's client library resolves host names before every read and write, and sends no
 * heartbeat while DNS fails. So the agent gives the library only numeric addresses, and resolves
 * the names itself, on a separate thread. The last known addresses of a name stay in use until DNS
 * returns different ones.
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

/* Start resolving `hosts`, which is "HOST:PORT,...". Whenever the addresses change, a message
 * (`struct mail`) of this `kind` is posted to `box`. The message's field `p` is the string
 * "ADDRESS:PORT,...". The string is never empty, and the receiver frees it. Returns NULL if no
 * thread can be started. */
struct zk_addresses *zk_addresses_new(struct io_loop *loop, const char *hosts, struct mailbox *box,
				      int kind);
/* Tell this module whether ZooKeeper is connected. While there is no connection, the names are
 * looked up every second, because a server may have moved. */
void zk_addresses_set_connected(struct zk_addresses *a, bool connected);
/* Sets *a to NULL; NULL is a no-op. No mail is posted any more. */
void zk_addresses_free(struct zk_addresses **a);

#endif
