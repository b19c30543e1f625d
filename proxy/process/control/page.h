/* page.h - builds the JSON document that the proxy's web page displays.
 *
 * Threads:   main only.
 * Ownership: the caller gets a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_PAGE_H
#define TWINRING_PROXY_PROCESS_CONTROL_PAGE_H

#include "common/model/status/server_list.h"
#include "proxy/process/control/exporter.h"

/* Returns the data for the web page of a standalone proxy. `ctx` is the proxy; exporter_describe_fn
 * explains the other parameters. */
json_t *proxy_describe(void *ctx, const struct page_traffic *traffic, struct share_cache *shares);

#endif
