#include "common/model/routes/route_book.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/document/report.h"

struct named_route {
	const struct node *route;
	/* If the book has created `route` from JSON, this field points to the same node, and the
	 * book must free it. Otherwise the field is NULL. */
	struct node *owned;
	UT_hash_handle hh;
};

static struct named_route *find(const struct route_book *book, const char *name)
{
	struct named_route *found = NULL;
	HASH_FIND(hh, book->by_name, name, strlen(name), found);
	return found;
}

/* `name` must live as long as the book. */
static struct named_route *add(struct route_book *book, const char *name, const struct node *route)
{
	struct named_route *named = xcalloc(1, sizeof(*named));
	named->route = route;
	HASH_ADD_KEYPTR(hh, book->by_name, name, strlen(name), named);
	return named;
}

struct route_book route_book_of_nodes(const struct node *routes)
{
	struct route_book book = { 0 };
	if (routes == NULL || routes->kind != NODE_MAP) return book;
	NODE_FOREACH (route, routes)
		if (find(&book, route->key) == NULL) add(&book, route->key, route);
	return book;
}

struct route_book route_book_of_json(const json_t *routes)
{
	return (struct route_book){ .json = routes };
}

void route_book_fini(struct route_book *book)
{
	struct named_route *named = book->by_name;
	HASH_CLEAR(hh, book->by_name);
	while (named != NULL) {
		struct named_route *next = named->hh.next;
		node_free(&named->owned);
		free(named);
		named = next;
	}
}

const struct node *route_book_find(struct route_book *book, const char *name)
{
	const struct named_route *known = find(book, name);
	if (known != NULL) return known->route;
	const json_t *written = json_object_get(book->json, name);
	if (written == NULL) return NULL;
	/* Errors are ignored, because the route was validated before it was stored as JSON. */
	struct report ignored = { 0 };
	struct node *route = node_from_json(written, &ignored);
	report_fini(&ignored);
	if (route == NULL) return NULL;
	route->key = xstrdup(name);
	add(book, route->key, route)->owned = route;
	return route;
}

bool route_book_count_text(struct route_book *book, const char *text)
{
	book->values += 1 + (text != NULL ? strlen(text) / ROUTE_VALUE_BYTES : 0);
	return book->values <= ROUTE_VALUES_MAX;
}

bool route_book_count(struct route_book *book, const struct node *n)
{
	if (n->key != NULL) book->values += strlen(n->key) / ROUTE_VALUE_BYTES;
	bool fits = route_book_count_text(book, n->text);
	for (const struct node *child = n->first; fits && child != NULL; child = child->next)
		fits = route_book_count(book, child);
	return fits;
}
