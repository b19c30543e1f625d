/* exporter.h - shows the metrics: JSON on the stats port as twemproxy does, and HTTP with
 * /metrics, /healthz, /readyz, /stats, and /status.json for the web page.
 *
 * Threads:   main only. It never blocks: a reader that is too slow is cut off, and the memory for
 *            all readers is limited.
 * Ownership: borrows base, stats and ctx until exporter_free().
 * Errors:    exporter_listen() says why an address cannot be used.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_EXPORTER_H
#define TWINRING_PROXY_PROCESS_CONTROL_EXPORTER_H

#include "common/model/config.h"
#include "common/net/http_pages.h"
#include "proxy/stats/stats.h"

struct event_base;
struct exporter;

enum {
	EXPORTER_JSON_CONNECTIONS = 64,	   /* one more, and the oldest has to go     */
	EXPORTER_JSON_DEADLINE_MS = 10000, /* to read the whole object               */
};

typedef void (*exporter_process_fn)(void *ctx, struct stats_process *out);

struct page_traffic {
	const json_t *document; /* see ctlmsg.h */
	bool has_rates;		/* rates need two readings; false: only its states count */
};

struct share_cache;

/* What the web page shows: a new reference. `shares` is kept for the next call. */
typedef json_t *(*exporter_describe_fn)(void *ctx, const struct page_traffic *traffic,
					struct share_cache *shares);

/* `other` makes more pages; it may be NULL. */
struct exporter *exporter_new(struct event_base *base, const struct stats *stats,
			      exporter_process_fn process, exporter_describe_fn describe,
			      http_other_fn other, void *ctx);

enum exporter_port { EXPORTER_JSON, EXPORTER_HTTP, EXPORTER_MAX };

/* Listen there, and no longer where it did before. NULL, or one with text NULL: nowhere. The same
 * text as before changes nothing. On error all stays as it was. */
enum err exporter_listen(struct exporter *s, enum exporter_port which,
			 const struct listen_spec *spec, struct err_at *where_out);
/* The listening descriptor, for its address; -1: off. Borrowed. */
int exporter_fd(const struct exporter *s, enum exporter_port which);

/* Free the web page's document if nobody has asked for it in 30 s. True: it is freed now. `s` may
 * be NULL. */
bool exporter_forget_page(struct exporter *s, uint64_t now_us);

/* Stops listening and drops all readers; sets *s to NULL, NULL is a no-op. */
void exporter_free(struct exporter **s);

#endif
