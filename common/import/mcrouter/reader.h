/* reader.h - mcrouter's configuration, as our own.
 *
 * mcrouter takes a JSON file with pools and routes, and all else from its command line. Both
 * together become the document that our own form of configuration has (config.h): the same pools
 * with the same keys on the same servers, routes, and a listener for each address. Every node keeps
 * its place in mcrouter's file, for messages.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees the new document with node_free().
 * Errors:    what we do not have is an error where requests would go elsewhere without it, and else
 *            a warning.
 */
#ifndef TWINRING_COMMON_IMPORT_MCROUTER_READER_H
#define TWINRING_COMMON_IMPORT_MCROUTER_READER_H

#include "common/base/scratch.h"
#include "common/import/mcrouter/options.h"
#include "common/model/document/node.h"
#include "common/model/document/sources.h"

/* Is the document mcrouter's? */
bool mcrouter_is(const struct node *doc);

/* Our own document. Without a command line, `o` is NULL and there are no listeners. Pools
 * that have a file of their own are taken from `sources`. */
struct node *mcrouter_convert(const struct node *doc, const struct mcrouter_options *o,
			      struct sources *sources, struct report *r);

#endif
