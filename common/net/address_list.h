/* address_list.h - the addresses of one name, in the order in which they are tried.
 *
 * Threads:   any; nothing is shared.
 * Ownership: a plain value without pointers.
 * Errors:    none. Addresses beyond ADDRESS_LIST_MAX are left out.
 */
#ifndef TWINRING_COMMON_NET_ADDRESS_LIST_H
#define TWINRING_COMMON_NET_ADDRESS_LIST_H

#include "common/net/net.h"

enum { ADDRESS_LIST_MAX = 16 };

struct address_list {
	uint32_t count;
	struct net_addr items[ADDRESS_LIST_MAX]; /* the first is the one in use */
};

/* Appends the address, unless the list has it already. */
void address_list_add(struct address_list *list, const struct net_addr *addr);
bool address_list_has(const struct address_list *list, const struct net_addr *addr);
/* True if the lists have an address in common. */
bool address_lists_overlap(const struct address_list *a, const struct address_list *b);

/* Moves the address to the front. False: the list does not have it. */
bool address_list_prefer(struct address_list *list, const struct net_addr *addr);
/* Replaces the list with `newer`. If the address that is in use is also in `newer`, that address
 * stays first. So we do not switch addresses just because a DNS server rotates its answers. Returns
 * true if the address in use has changed. */
bool address_list_update(struct address_list *list, const struct address_list *newer);

#endif
