/* gutter_report.h - sum up which servers of a pool are down and which deletes are pending, and
 * describe that in sentences.
 *
 * While a server is down ("away"), the pool's other servers act as a fallback cache for its keys:
 * the gutter. The keys of the server that is down are then "at the gutter". For each write that the
 * server misses, the proxy keeps a pending delete. When the server returns, the proxy sends that
 * delete to remove the stale value.
 *
 * The status of a pool gets the member "gutter": {SERVER: {"is_away", "since": MS or null, "hosts",
 * "host_count", "waiting_deletes", "has_lost_deletes", "lost_hosts"}}.
 * - "hosts" lists the hosts that send the server's keys to the gutter, and "lost_hosts" lists the
 *   hosts that have lost pending deletes. Both lists are empty if the proxies were asked directly,
 *   without agents.
 * - "host_count" is the number of hosts that use the pool.
 * - "cut_off_hosts" is added if some of "hosts" do not use the gutter after all, because other
 * hosts reach the server.
 * - "requests_fail": true is added if requests have failed during the outage.
 *
 * The status of a pool without an agent may also have "lost_deletes", a number.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed; the lines are a new reference.
 * Errors:    none. A JSON member that has the wrong type is treated as missing.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_GUTTER_REPORT_H
#define TWINRING_COMMON_MODEL_USAGE_GUTTER_REPORT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* Shown as the reason why a server fails, unless a more specific fault is known. */
#define GUTTER_AWAY_TEXT "has its keys at the gutter"

/* Shown for a pool if one of its servers is down, but the gutter keeps requests from failing. */
#define GUTTER_SERVES_TEXT "clients are being served"

/* What one host or proxy says about one server. */
struct gutter_news {
	const char *server;
	const char *host;    /* NULL: a proxy was asked directly, without an agent */
	uint32_t host_count; /* the hosts that use the pool */
	uint64_t since_ms;   /* Unix time; 0: not known */
	uint64_t waiting_deletes;
	bool is_away, is_cut_off, has_lost_deletes, requests_fail;
};

/* `pool` is the pool's status. If `news` has anything to report, add it to `pool`. */
void gutter_report_add(json_t *pool, const struct gutter_news *news);
/* True if the keys of `server` are at the gutter on some host. */
bool gutter_report_is_away(const json_t *pool, const char *server);
/* True if some host uses the gutter for the server of this member of "gutter". False if all hosts
 * that cannot reach the server are cut off. */
bool gutter_report_serves(const json_t *entry);

enum gutter_condition {
	GUTTER_AWAY,	/* keys are at the gutter */
	GUTTER_AT_RISK, /* a server may have stale values */
	GUTTER_WARNING, /* a proxy without an agent has lost deletes */
};

/* Returns a list of sentences about the pool's problems of this kind. */
json_t *gutter_report_lines(const json_t *pool, enum gutter_condition kind);

#endif
