/* dynomite_info.h - the metrics under Dynomite's names, as its page /info has them.
 *
 * A figure that we do not measure is left out.
 *
 * Threads:   main only.
 * Ownership: the caller owns the result.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_STATS_DYNOMITE_INFO_H
#define TWINRING_PROXY_STATS_DYNOMITE_INFO_H

#include "common/import/dynomite/file.h"
#include "proxy/stats/stats.h"

json_t *dynomite_info(const struct stats *stats, const struct stats_process *process,
		      const struct dynomite_file *f);

/* What each name means, for `dynomite -D`. */
void dynomite_info_describe(struct scratch *out);

#endif
