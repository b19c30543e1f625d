/* quick_pool.h - the configuration of `twinring-proxy --servers`, which needs no file.
 *
 * Threads:   main, before the proxy serves clients. The call may block while it asks the servers
 *            what they are.
 * Ownership: the generated configuration text lives until options_fini().
 * Errors:    are written to `messages`.
 */
#ifndef TWINRING_PROXY_PROCESS_QUICK_POOL_H
#define TWINRING_PROXY_PROCESS_QUICK_POOL_H

#include <stdio.h>

#include "proxy/process/option_values.h"

#define QUICK_POOL_LISTEN "127.0.0.1:22121"

/* Generates the configuration as o->config_text, from o->servers, o->listen and o->protocol. Prints
 * the settings that it has chosen. */
bool quick_pool_prepare(struct options *o, FILE *messages);

#endif
