/* gutter_report.h - which servers of a pool are down, and which deletes are pending: the sum of all
 * reports, and its sentences.
 *
 * While a server is down ("away"), the pool's other servers act as a fallback cache for its keys:
 * the gutter. For each write that the server misses, the proxy keeps a pending delete. When the
 * server returns, the proxy sends that delete to remove the stale value.
 *
 * Threads:   any; the functions are pure.
 * Ownership: texts and arrays are in the arena.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_GUTTER_REPORT_H
#define TWINRING_COMMON_MODEL_STATUS_GUTTER_REPORT_H

#include "common/model/document/schema.h"

/* The lists of hosts are empty if proxies were asked directly, without agents. */
struct gutter_status {
	const char *server;
	bool is_away;
	int64_t since_ms;
	struct texts hosts;	    /* those that cannot reach the server */
	struct texts cut_off_hosts; /* of these, who does not use the gutter, as others reach it */
	int64_t host_count;	    /* all hosts that use the pool */
	int64_t waiting_deletes;
	bool has_lost_deletes;
	struct texts lost_hosts;
	bool requests_fail; /* some have failed during the outage */
};

struct gutter_statuses {
	struct gutter_status *items;
	size_t count;
};

extern const struct schema gutter_status_schema;

/* What one host or proxy says about one server. */
struct gutter_news {
	const char *server;
	const char *host; /* NULL: a proxy was asked directly, without an agent */
	uint32_t host_count;
	int64_t since_ms; /* 0: not known */
	int64_t waiting_deletes;
	bool is_away, is_cut_off, has_lost_deletes, requests_fail;
};

/* Does nothing if `news` has nothing to report. */
void gutter_report_add(struct arena *a, struct gutter_statuses *sum,
		       const struct gutter_news *news);
/* True if the keys of `server` are at the gutter on some host. */
bool gutter_report_is_away(struct gutter_statuses sum, const char *server);
/* True if some host uses the gutter. False if all hosts that cannot reach the server are cut off.
 */
bool gutter_report_serves(const struct gutter_status *s);

/* Both add sentences to `lines`: that keys are at the gutter, and that values may be stale. */
void gutter_report_say_away(struct arena *a, const struct gutter_status *s, struct texts *lines);
void gutter_report_say_stale(struct arena *a, const struct gutter_status *s, struct texts *lines);

#endif
