/* tracking_table.h - limits the memory that local caches use in the tracking table of a Redis
 * server.
 *
 * Redis stores a connection's id with each tracked key until that key changes, and no command
 * removes it. So a link (report_link.h) reads the table's size from INFO, and adds keys only while
 * the table is small. Otherwise the link uses BCAST with the cache's prefixes. BCAST stores nothing
 * in the table, but the server then reports every write. If those reports outnumber the cache's
 * hits, the cache pauses for that server.
 *
 * Keys that clients track with CLIENT TRACKING are not limited, just as without a proxy.
 *
 * Threads:   the worker's own.
 * Ownership: part of a tracker.
 * Errors:    a table whose size the server does not report counts as full.
 */
#ifndef TWINRING_PROXY_SERVER_TRACKING_TRACKING_TABLE_H
#define TWINRING_PROXY_SERVER_TRACKING_TRACKING_TABLE_H

#include "proxy/server/tracking/report_link.h"

struct tracking_table {
	/* The tracker sets these two, and zeroes the rest. */
	struct report_link *link;
	uint64_t other_key_count; /* keys on the link that are not for the local cache */

	/* The BCAST prefixes of this connection; none: it tracks single keys. */
	struct key_prefixes prefixes;
	bool wants_broadcast; /* the next connection is to use BCAST */
	const char *why_full; /* a static text */
	bool is_asking;
	bool has_told_full, has_told_pause;
	/* How many more keys may be added, and the value of `room` at which INFO is sent again. */
	uint64_t room, ask_at_room;
	uint64_t paused_until_us;
	uint64_t counted_us; /* since when the link has been counting its reports and hits */
};

/* Call it when the link's connection is up. Sends CLIENT TRACKING. */
void tracking_table_begin(struct tracking_table *t);
/* The link must be ready. Returns true if the local cache may add the key, which is then
 * counted. */
bool tracking_table_takes_cached_key(struct tracking_table *t, struct slice key);
/* For a key that is not for the local cache. Returns false if this connection cannot report the
 * key, because it uses BCAST with other prefixes. The next connection will be able to. */
bool tracking_table_takes_other_key(struct tracking_table *t, struct slice key);
/* Call it when the link sends the read that makes the server track a key. */
void tracking_table_on_question(const struct tracking_table *t);
void tracking_table_on_report(struct tracking_table *t);
void tracking_table_fini(struct tracking_table *t);

#endif
