/* reload.h - read the configuration again, while the proxy serves.
 *
 * Threads:   main only.
 * Ownership: struct proxy owns the configuration that is in force.
 * Errors:    enum err, with place and reason in *where_out. What was in force stays in force.
 */
#ifndef TWINRING_PROXY_PROCESS_RELOAD_H
#define TWINRING_PROXY_PROCESS_RELOAD_H

#include "proxy/process/state.h"

/* Read the configuration file again; on error the old one stays in force. */
enum err proxy_reload(struct proxy *p, struct err_at *where_out);

/* Lay the command line over what the file says. false: *where_out says why. */
bool proxy_override(const struct options *o, struct config *c, struct err_at *where_out);

#endif
