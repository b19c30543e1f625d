/* stats_files.h - the files below --stats-root, which mcrouter's monitoring reads.
 *
 * Their names are libmcrouter.SERVICE.ROUTER, followed by .stats, .startup_options or
 * .config_sources_info. Each file has a JSON object, and is replaced atomically.
 *
 * Threads:   main only.
 * Ownership: struct proxy owns its `struct stats_files`.
 * Errors:    the first failure is logged, and the proxy tries again after each interval.
 */
#ifndef TWINRING_PROXY_PROCESS_STATS_FILES_H
#define TWINRING_PROXY_PROCESS_STATS_FILES_H

#include "proxy/process/state.h"

/* Write the files now, and after each interval. Returns NULL if the command line turns them off. */
struct stats_files *stats_files_new(struct proxy *p);
/* Stops writing the files, and leaves them on the disk. Sets *files to NULL; NULL is a no-op. */
void stats_files_free(struct stats_files **files);

#endif
