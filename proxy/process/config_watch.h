/* config_watch.h - watches the files of an mcrouter configuration for changes, and keeps a copy of
 * the last files that were valid.
 *
 * Threads:   main only.
 * Ownership: struct proxy owns its `struct config_files`.
 * Errors:    are logged.
 */
#ifndef TWINRING_PROXY_PROCESS_CONFIG_WATCH_H
#define TWINRING_PROXY_PROCESS_CONFIG_WATCH_H

#include "proxy/process/state.h"

typedef enum err (*config_reload_fn)(struct proxy *p, struct err_at *where_out);

/* Watch the files of p->config, reload when they change, and keep a copy for the next start.
 * Returns NULL unless the program runs under the name mcrouter. */
struct config_files *config_files_new(struct proxy *p, config_reload_fn reload);
/* Call it after a reload has read the files in `sources`, even if the reload failed. The next
 * automatic reload happens only when one of these files changes. `f` may be NULL. */
void config_files_tried(struct config_files *f, const struct sources *sources);
/* Save a copy of the active configuration's files, as the last good configuration. `f` may be
 * NULL. */
void config_files_keep(struct config_files *f);
void config_files_free(struct config_files **f);
/* Load the last good configuration. Call it if the configuration files are invalid at startup.
 * Returns NULL if there is no usable copy. The function reports its actions on stderr. */
struct config *config_files_last_good(const struct options *o);

#endif
