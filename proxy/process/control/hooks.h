/* hooks.h - connects the process with its control socket and its ports for statistics.
 *
 * Threads:   main only.
 * Ownership: struct proxy owns the socket and the exporter that the hooks create.
 * Errors:    see struct control_hooks.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_HOOKS_H
#define TWINRING_PROXY_PROCESS_CONTROL_HOOKS_H

#include "proxy/process/state.h"

extern const struct control_hooks control_hooks;

#endif
