/* route_values.h - reads the value of one option of a route into its field.
 *
 * Some options of a route hold its child routes, or the name of a pool. route_reader.c reads those
 * options, and this module reads all others.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the options own their texts and lists until route_values_fini().
 * Errors:    go into the report, with their place.
 */
#ifndef TWINRING_COMMON_MODEL_ROUTES_ROUTE_VALUES_H
#define TWINRING_COMMON_MODEL_ROUTES_ROUTE_VALUES_H

#include "common/model/routes/route_types.h"

/* True if the option's value is text. Such an option can also be set by the short form
 * "Type|text". */
bool route_value_is_text(const struct route_param *p);
/* Set an option whose value is text. Errors are reported at the node `n`. */
void route_value_read_text(union route_options *options, const struct route_param *p,
			   const struct node *n, const char *text, struct report *r);
/* Set any other option from the node. */
void route_value_read(union route_options *options, const struct route_param *p,
		      const struct node *n, struct report *r);
void route_values_fini(union route_options *options, const struct route_rule *rule);

#endif
