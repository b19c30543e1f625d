/* stats_files.h - the files below --stats-root, which mcrouter's monitoring reads.
 *
 * Their names are libmcrouter.SERVICE.ROUTER and one of .stats, .startup_options and
 * .config_sources_info. Each is a JSON object, and is replaced in one step.
 *
 * Threads:   main only.
 * Ownership: struct proxy owns its `struct stats_files`.
 * Errors:    the first failure is logged, and each interval brings a new try.
 */
#ifndef TWINRING_PROXY_PROCESS_STATS_FILES_H
#define TWINRING_PROXY_PROCESS_STATS_FILES_H

#include "proxy/process/state.h"

/* Write the files now, and after each interval. Returns NULL if the command line turns them off. */
struct stats_files *stats_files_new(struct proxy *p);
/* Leaves the files on the disk. Sets *files to NULL; NULL is a no-op. */
void stats_files_free(struct stats_files **files);

#endif
