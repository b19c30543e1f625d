/* route_reader.h - checks a route in a document, and makes a route_spec of it.
 *
 * A route is written as a mapping with `type`, or as text: "Type", "Type|first option", or the
 * name of another route.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees the spec with route_spec_free().
 * Errors:    go into the report, with their place. The spec may then be incomplete, or NULL. The
 *            first limit that is exceeded stops the reader.
 */
#ifndef TWINRING_COMMON_MODEL_ROUTES_ROUTE_READER_H
#define TWINRING_COMMON_MODEL_ROUTES_ROUTE_READER_H

#include "common/model/routes/route_book.h"
#include "common/model/routes/route_types.h"

/* The names that a route may use. */
struct route_names {
	struct route_book *routes;
	/* Report an error at `n` if there is no such pool. `pools` is its first argument. */
	void (*check_pool)(const void *pools, const char *name, const struct node *n,
			   struct report *r);
	const void *pools;
	route_command_fn *is_redis_command;
};

/* *is_at_limit_out says whether the route has exceeded a limit. The pointer may be NULL. */
struct route_spec *route_spec_read(const struct node *n, const struct route_names *names,
				   struct report *r, bool *is_at_limit_out);
void route_spec_free(struct route_spec **spec);

#endif
