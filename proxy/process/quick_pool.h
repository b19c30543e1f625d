/* quick_pool.h - the configuration of `twinring-proxy --servers`, which needs no file.
 *
 * Threads:   main, before it serves. It may wait for the servers: detect_protocol.h.
 * Ownership: the text lives until options_fini().
 * Errors:    are written to `messages`.
 */
#ifndef TWINRING_PROXY_PROCESS_QUICK_POOL_H
#define TWINRING_PROXY_PROCESS_QUICK_POOL_H

#include <stdio.h>

#include "proxy/process/option_values.h"

#define QUICK_POOL_LISTEN "127.0.0.1:22121"

/* Sets o->config_text from o->servers, o->listen and o->protocol, and prints what it has chosen. */
bool quick_pool_prepare(struct options *o, FILE *messages);

#endif
