#include "agent/store/zk_choice.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scratch.h"
#include "common/net/net.h"

/* Cut the first address off *list. Returns false if the list is empty. */
static bool next_address(const char **list, struct slice *out)
{
	if (*list == NULL || **list == '\0') return false;
	*out = (struct slice){ *list, strcspn(*list, ",") };
	*list += out->n + ((*list)[out->n] == ',');
	return true;
}

/* Addresses are compared in parsed form, because an IPv6 address has several spellings. */
static bool parse_address(struct slice text, struct net_addr *out)
{
	char *host = xstrndup(text.p, text.n), *colon = strrchr(host, ':');
	if (colon != NULL) *colon = '\0';
	const bool is_valid =
	    colon != NULL && net_addr_numeric(host, (uint16_t)strtoul(colon + 1, NULL, 10), out);
	free(host);
	return is_valid;
}

static bool list_has(const char *list, struct slice address)
{
	struct net_addr wanted, listed;
	if (!parse_address(address, &wanted)) return false;
	for (struct slice one; next_address(&list, &one);)
		if (parse_address(one, &listed) && net_addr_equal(&wanted, &listed)) return true;
	return false;
}

static void append(char **list, struct slice address)
{
	char *longer = xasprintf("%s%s%.*s", *list != NULL ? *list : "", *list != NULL ? "," : "",
				 (int)address.n, address.p);
	free(*list);
	*list = longer;
}

void zk_choice_add(char **list, const char *address)
{
	if (!list_has(*list, slice_of(address))) append(list, slice_of(address));
}

char *zk_choice_others(const char *all, const char *some)
{
	char *others = NULL;
	for (struct slice one; next_address(&all, &one);)
		if (!list_has(some, one)) append(&others, one);
	return others;
}

/* Each member of an ensemble has a line "server.N=...". */
bool zk_choice_is_ensemble(struct slice config)
{
	const struct slice next_member = SLICE("\nserver.");
	return slice_begins(config, SLICE("server.")) &&
	       memmem(config.p, config.n, next_member.p, next_member.n) != NULL;
}

static unsigned count_of(const char *list)
{
	unsigned count = 0;
	for (struct slice one; next_address(&list, &one);) count++;
	return count;
}

/* If the list has an even number of entries, write it twice and then add its first address: A,B
 * becomes A,B,A,B,A.
 *
 * The shorter A,B,A would cause a problem. The library ignores a new list that has the same length
 * as the old list and contains all the old addresses. So when a server C is added, the library
 * would ignore the change from A,B,A to A,B,C. */
char *zk_choice_odd(const char *all)
{
	if (count_of(all) % 2 == 1) return xstrdup(all);
	return xasprintf("%s,%s,%.*s", all, all, (int)strcspn(all, ","), all);
}

char *zk_choice_only(const char *all, const char *address)
{
	char *list = NULL;
	for (unsigned left = 2 * count_of(all) + 3; left > 0; left--)
		append(&list, slice_of(address));
	return list;
}
