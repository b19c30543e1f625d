/* json.h - the metrics as the JSON object of twemproxy's stats port.
 *
 * Threads:   main only.
 * Ownership: text is appended to `out`, which the caller owns.
 * Errors:    none; without memory the process aborts.
 */
#ifndef TWINRING_PROXY_STATS_JSON_H
#define TWINRING_PROXY_STATS_JSON_H

#include "proxy/stats/stats.h"

/* Writes twemproxy's schema with our metrics added, as one JSON object and a newline. */
void stats_render_json(const struct stats *s, const struct stats_process *p, struct scratch *out);
/* Writes only the members that twemproxy 0.5 has. One of the Prometheus exporters for twemproxy
 * needs this form, because it treats every unknown member as a pool. */
void stats_render_twemproxy(const struct stats *s, const struct stats_process *p,
			    struct scratch *out);

#endif
