#include "common/model/pool/typos.h"

#include <stdlib.h>
#include <strings.h>

#include "common/base/memory.h"

/* --- names --------------------------------------------------------------------------------- */

struct written_name {
	const char *text;
	const struct node *at;
};

struct written_names {
	struct written_name *items;
	size_t count, room;
};

static void names_add(struct written_names *names, const char *text, const struct node *at)
{
	if (text == NULL) return;
	if (names->count == names->room) {
		names->room = names->room > 0 ? 2 * names->room : 16;
		names->items = xreallocarray(names->items, names->room, sizeof(*names->items));
	}
	names->items[names->count++] = (struct written_name){ text, at };
}

static int written_name_cmp(const void *a, const void *b)
{
	const struct written_name *x = a, *y = b;
	const int order = strcasecmp(x->text, y->text);
	return order != 0 ? order : strcmp(x->text, y->text);
}

/* Warn of names that differ only in case, and free the list. */
static void names_check_case(struct written_names *names, const char *what, struct report *r)
{
	if (names->count > 1)
		qsort(names->items, names->count, sizeof(*names->items), written_name_cmp);
	for (size_t i = 1; i < names->count; i++) {
		const struct written_name *a = &names->items[i - 1], *b = &names->items[i];
		if (strcasecmp(a->text, b->text) != 0 || strcmp(a->text, b->text) == 0) continue;
		report_warning(r, b->at, AT_KEY,
			       "the names '%.60s' and '%.60s' differ only in case: they are two %s",
			       a->text, b->text, what);
	}
	free(names->items);
}

void typos_check_keys(const struct node *map, const char *what, struct report *r)
{
	struct written_names names = { 0 };
	if (map == NULL || map->kind != NODE_MAP) return;
	NODE_FOREACH (child, map) names_add(&names, child->key, child);
	names_check_case(&names, what, r);
}

/* --- servers ------------------------------------------------------------------------------- */

/* How many times ":NUMBER" occurs at the end of the first `n` bytes: 1 for host:port, 2 for
 * host:port:weight. */
static unsigned count_numbers(const char *text, size_t n)
{
	unsigned count = 0;
	uint64_t number = 0;
	for (const char *colon; (colon = memrchr(text, ':', n)) != NULL && colon > text; count++) {
		const size_t before = (size_t)(colon - text);
		if (!slice_number((struct slice){ colon + 1, n - before - 1 }, &number)) break;
		n = before;
	}
	return count;
}

/* Warn if the server's name looks like a second server, as in "a:6379:1 b:6379:1". Do not warn of
 * "a:6379:1 b:6379", where only the first address has a weight. That form is usually intended:
 * host "a" has replaced host "b", and the server keeps the old address as its name so that no key
 * moves. */
static void check_comma(const struct server_spec *s, const struct node *at, struct report *r)
{
	if (at->kind != NODE_STRING || s->name == NULL) return;
	const unsigned numbers = count_numbers(s->name, strlen(s->name));
	const bool has_blank = strchr(s->endpoint.host, ' ') != NULL && s->endpoint.port != 0;
	if (has_blank ||
	    (numbers > 0 && numbers >= count_numbers(at->text, strcspn(at->text, " "))))
		report_warning(r, at, AT_VALUE,
			       "'%.80s' counts as one server with a name: is a comma missing?",
			       at->text);
}

static void check_replicas(const struct server_spec *s, const struct node *at, struct report *r)
{
	const struct node *list = at->kind == NODE_MAP ? node_get(at, "replicas") : NULL;
	for (uint32_t i = 0; i < s->replicas.count; i++) {
		const char *rack = s->replicas.items[i].rack;
		if (rack == NULL || (rack[0] != '/' && count_numbers(rack, strlen(rack)) == 0))
			continue;
		report_warning(r, list != NULL ? list : at, AT_VALUE,
			       "'%.80s' counts as the rack of a replica: is a comma missing?",
			       rack);
	}
}

/* The message does not quote the URL, because the URL may hold a password. */
static void check_url(const struct server_spec *s, const struct node *at, struct report *r)
{
	const char *text = at->kind == NODE_STRING ? at->text : s->endpoint.host;
	if (text == NULL || memmem(text, strcspn(text, " "), "://", 3) == NULL) return;
	report_warning(r, at, AT_VALUE,
		       "the server's host is a URL: write only the host and the port; a password "
		       "belongs in the pool's options");
}

void typos_check_servers(const struct pool_spec *p, const struct node *const *nodes,
			 struct report *r)
{
	struct written_names servers = { 0 }, racks = { 0 };
	for (uint32_t i = 0; i < p->server_count; i++) {
		const struct server_spec *s = &p->servers[i];
		check_url(s, nodes[i], r);
		if (s->ring_name == NULL) continue; /* the parser has rejected this server */
		check_comma(s, nodes[i], r);
		check_replicas(s, nodes[i], r);
		names_add(&servers, s->ring_name, nodes[i]);
		names_add(&racks, s->rack, nodes[i]);
		for (uint32_t k = 0; k < s->replicas.count; k++)
			names_add(&racks, s->replicas.items[k].rack, nodes[i]);
	}
	for (uint32_t i = 0; racks.count > 0 && i < p->primary_racks.count; i++)
		names_add(&racks, p->primary_racks.names[i], racks.items[0].at);
	names_check_case(&servers, "servers", r);
	names_check_case(&racks, "racks", r);
}

/* --- the proxy's rack ---------------------------------------------------------------------- */

static bool differs_in_case(const char *name, const char *rack)
{
	return name != NULL && strcasecmp(name, rack) == 0 && strcmp(name, rack) != 0;
}

const char *typos_find_rack(const struct topology *t, const char *rack)
{
	for (uint32_t p = 0; rack != NULL && p < t->pool_count; p++) {
		const struct pool_spec *pool = &t->pools[p];
		if (differs_in_case(pool->rack, rack)) return pool->rack;
		for (uint32_t i = 0; i < pool->server_count; i++) {
			const struct server_spec *s = &pool->servers[i];
			if (differs_in_case(s->rack, rack)) return s->rack;
			for (uint32_t k = 0; k < s->replicas.count; k++)
				if (differs_in_case(s->replicas.items[k].rack, rack))
					return s->replicas.items[k].rack;
		}
	}
	return NULL;
}

void typos_check_own_rack(const struct topology *t, const char *rack, const struct node *proxy,
			  struct report *r)
{
	const char *twin = typos_find_rack(t, rack);
	const struct node *at = twin != NULL && proxy != NULL ? node_get(proxy, "rack") : NULL;
	if (at != NULL)
		report_warning(
		    r, at, AT_VALUE,
		    "the names '%.60s' and '%.60s' differ only in case: they are two racks", rack,
		    twin);
}
