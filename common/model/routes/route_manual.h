/* route_manual.h - writes the reference page of the route types from their table.
 *
 * Threads:   any.
 * Ownership: the stream stays the caller's.
 * Errors:    the caller checks the stream.
 */
#ifndef TWINRING_COMMON_MODEL_ROUTES_ROUTE_MANUAL_H
#define TWINRING_COMMON_MODEL_ROUTES_ROUTE_MANUAL_H

#include <stdio.h>

/* The whole page, in Markdown. */
void route_types_document(FILE *out);

#endif
