/* dns_watch.h - ask DNS for the servers of a pool repeatedly, and detect whether the answers are
 * steady or flapping.
 *
 * Threads:   all calls, and the callback, on the loop's thread. Each lookup has a thread of its
 *            own, so a lookup that hangs does not delay other lookups.
 * Ownership: the source is copied. dns_watch_free() does not wait for a lookup that hangs.
 * Errors:    in struct dns_news.
 */
#ifndef TWINRING_COMMON_NET_DNS_WATCH_H
#define TWINRING_COMMON_NET_DNS_WATCH_H

#include "common/model/pool/dns_source.h"
#include "common/model/pool/server_set.h"
#include "common/net/io.h"

struct dns_watch;

/* The result of the latest lookup. Until the first lookup ends, `servers` is empty and `problem` is
 * NULL. */
struct dns_news {
	struct server_set servers;
	const char *problem; /* why `servers` must not be used, as a static text; or NULL */
	bool is_settled;     /* the result has not changed for settle_ms */
	/* Becomes true when `servers` changes again before the previous change has settled, or
	 * changes right after a failed lookup. The very first result does not count as a change.
	 * Becomes false when the result has settled. */
	bool is_flapping;
};

/* Begins the first lookup. `on_news` is called after each lookup; it must not free the watch. */
struct dns_watch *dns_watch_new(struct io_loop *l, const struct dns_source *source,
				void (*on_news)(void *ctx), void *ctx);
/* Both return a pointer into the watch. The news may change in each iteration of the loop. */
const struct dns_news *dns_watch_news(const struct dns_watch *w);
const struct dns_source *dns_watch_source(const struct dns_watch *w);
/* Sets *w to NULL; NULL is a no-op. */
void dns_watch_free(struct dns_watch **w);

#endif
