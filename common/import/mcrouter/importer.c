/* importer.c - read mcrouter's file: expand its macros, convert the result to our own format, and
 * parse that as a native configuration.
 */
#include "common/import/importer.h"

#include "common/import/mcrouter/macros.h"
#include "common/import/mcrouter/reader.h"

static struct dialect dialect_of(const struct mcrouter_options *o)
{
	return (struct dialect){ .refusals = WORDING_MCROUTER,
				 .stats_names = WORDING_MCROUTER,
				 .version_suffix = " mcrouter",
				 .counts_results = true,
				 .pools_share_connections = true,
				 .allows_route_without_pool = true,
				 .arithmetic_errors_stay = o->arithmetic_errors_stay,
				 .groups_errors = o->groups_errors };
}

static void read_mcrouter(struct config *c, const struct node *doc,
			  const struct mcrouter_options *o, struct report *r)
{
	struct node *expanded = mcrouter_expand(doc, o, &c->sources, r);
	if (!expanded) return;
	if (o) c->dialect = dialect_of(o);
	struct node *converted = mcrouter_convert(expanded, o, &c->sources, r);
	/* Stop if the conversion has reported an error. The faulty parts are then missing from
	 * `converted`, so the parser would only report follow-up errors. */
	if (r->error_count == 0) config_read_native(c, converted, r);
	if (r->error_count == 0)
		config_check_addresses(c, converted, node_get(converted, "listeners"), r);
	node_free(&expanded);
	node_free(&converted);
}

const struct importer importer_mcrouter = {
	.syntax = CONFIG_MCROUTER,
	.recognizes = mcrouter_is,
	.read = read_mcrouter,
};
