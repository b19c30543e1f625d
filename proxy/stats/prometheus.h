/* prometheus.h - the metrics as text for Prometheus.
 *
 * Threads:   main only.
 * Ownership: text is appended to `out`, which the caller owns.
 * Errors:    none; without memory the process aborts.
 */
#ifndef TWINRING_PROXY_STATS_PROMETHEUS_H
#define TWINRING_PROXY_STATS_PROMETHEUS_H

#include "proxy/stats/stats.h"

/* A metric of the Prometheus text that is not a plain row of metrics.def. */
struct prom_writer;
struct prom_family {
	const char *name, *type, *labels, *help;
	void (*emit)(struct prom_writer *w, const struct prom_family *f);
};
extern const struct prom_family prom_families[];
extern const uint32_t prom_family_count;

/* "twinring_server_eof_total" for the row {server_eof, counter} and the scope "server". */
void prom_row_name(struct scratch *out, const char *scope, const struct metric_info *row);

/* Prometheus text format 0.0.4. */
void stats_render_prometheus(const struct stats *s, const struct stats_process *p,
			     struct scratch *out);
/* Like stats_render_prometheus(), with only those series of each server that the alerts need. */
void stats_render_prometheus_brief(const struct stats *s, const struct stats_process *p,
				   struct scratch *out);

#endif
