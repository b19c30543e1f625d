/* route_book.h - the named routes of one document, and a budget for expanding them.
 *
 * A "book" looks up routes by name. Routes can refer to each other by name, and each reference is
 * expanded separately. So a few lines can expand to billions of YAML or JSON values. To limit time
 * and memory, a book counts the values of all its expansions, and allows at most ROUTE_VALUES_MAX.
 * This limit is the book's "budget".
 *
 * Threads:   one owner.
 * Ownership: a book borrows its document. The nodes that it finds live until route_book_fini().
 * Errors:    none; the caller reports an exhausted budget.
 */
#ifndef TWINRING_COMMON_MODEL_ROUTES_ROUTE_BOOK_H
#define TWINRING_COMMON_MODEL_ROUTES_ROUTE_BOOK_H

#include "common/model/document/node.h"

enum {
	ROUTE_VALUES_MAX = 2 << 20, /* the budget: as many values as a file may have */
	ROUTE_VALUE_BYTES = 64,	    /* a long text counts as one more value for every 64 bytes */
};

/* All zero: a book without routes. */
struct route_book {
	struct named_route *by_name;
	const json_t *json; /* routes as JSON, converted to nodes on first use; or NULL */
	uint64_t values;    /* how much of the budget is used */
};

/* `routes`: a mapping of names to routes, or NULL. */
struct route_book route_book_of_nodes(const struct node *routes);
struct route_book route_book_of_json(const json_t *routes);
void route_book_fini(struct route_book *book);

/* NULL: there is no route of this name. */
const struct node *route_book_find(struct route_book *book, const char *name);

/* Charge the budget for a node and all its descendants, or for one text. Both functions return
 * false if the budget is used up. */
bool route_book_count(struct route_book *book, const struct node *n);
bool route_book_count_text(struct route_book *book, const char *text);

#endif
