#include "common/net/address_list.h"

/* Returns list->count if the list does not have the address. */
static uint32_t index_of(const struct address_list *list, const struct net_addr *addr)
{
	uint32_t i = 0;
	while (i < list->count && !net_addr_equal(&list->items[i], addr)) i++;
	return i;
}

bool address_list_has(const struct address_list *list, const struct net_addr *addr)
{
	return index_of(list, addr) < list->count;
}

void address_list_add(struct address_list *list, const struct net_addr *addr)
{
	if (list->count < ADDRESS_LIST_MAX && !address_list_has(list, addr))
		list->items[list->count++] = *addr;
}

bool address_lists_overlap(const struct address_list *a, const struct address_list *b)
{
	for (uint32_t i = 0; i < a->count; i++)
		if (address_list_has(b, &a->items[i])) return true;
	return false;
}

bool address_list_prefer(struct address_list *list, const struct net_addr *addr)
{
	const uint32_t at = index_of(list, addr);
	if (at == list->count) return false;
	const struct net_addr preferred = list->items[at];
	for (uint32_t i = at; i > 0; i--) list->items[i] = list->items[i - 1];
	list->items[0] = preferred;
	return true;
}

bool address_list_update(struct address_list *list, const struct address_list *newer)
{
	const bool had_any = list->count > 0;
	const struct net_addr in_use = list->items[0];
	*list = *newer;
	return had_any ? !address_list_prefer(list, &in_use) : list->count > 0;
}
