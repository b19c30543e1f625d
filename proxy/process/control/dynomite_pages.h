/* dynomite_pages.h - the pages of Dynomite's HTTP port: /ping, /info, /state/... and the others.
 *
 * Threads:   main only. A page that changes something waits up to half a second for the workers to
 *            adopt the change, because an operator's script may rely on the change as soon as it
 *            gets the reply.
 * Ownership: nothing is kept.
 * Errors:    Dynomite answers OK to anything. This proxy does not: a wrong value gets 400, an
 *            unknown path gets 404, and a feature that we do not have gets 501.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_DYNOMITE_PAGES_H
#define TWINRING_PROXY_PROCESS_CONTROL_DYNOMITE_PAGES_H

#include "common/net/http_pages.h"

/* Serves a request for one of these pages (an http_other_fn). `proxy` is the struct proxy. Returns
 * false if the proxy's configuration does not come from a dyn_o_mite.yml. */
bool dynomite_page(void *proxy, const struct http_question *question, struct http_page *page);

#endif
