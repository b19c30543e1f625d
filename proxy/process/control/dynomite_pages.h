/* dynomite_pages.h - the pages of Dynomite's HTTP port: /ping, /info, /state/... and the others.
 *
 * Threads:   main only. A page that changes something waits for the workers to follow, for half a
 *            second at most: scripts send requests right after it.
 * Ownership: nothing is kept.
 * Errors:    Dynomite answers OK to anything. Here a wrong value gets 400, an unknown path 404,
 *            and what we do not have 501.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_DYNOMITE_PAGES_H
#define TWINRING_PROXY_PROCESS_CONTROL_DYNOMITE_PAGES_H

#include "common/net/http_pages.h"

/* An http_other_fn, whose `proxy` is the struct proxy. False: its configuration is not made of a
 * dyn_o_mite.yml. */
bool dynomite_page(void *proxy, const struct http_question *question, struct http_page *page);

#endif
