/* page.h - the document behind the proxy's web page.
 *
 * Threads:   main only.
 * Ownership: the caller gets a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_PAGE_H
#define TWINRING_PROXY_PROCESS_CONTROL_PAGE_H

#include <jansson.h>

/* `ctx` is the proxy. Returns the web page's data for a standalone proxy: see
 * exporter_describe_fn. */
json_t *proxy_describe(void *ctx, const json_t *traffic, const json_t *last);

#endif
