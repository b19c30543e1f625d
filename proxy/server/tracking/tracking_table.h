/* tracking_table.h - bounds what local caches leave in the tracking table of a Redis server.
 *
 * Redis keeps a connection's id with each tracked key until that key changes. No command removes
 * it. So a link reads the table's size from INFO, and adds keys only while the table is small.
 * Otherwise it uses BCAST with the cache's prefixes. That leaves nothing, but the server then
 * reports every write. If those reports outnumber the hits, the cache pauses for that server.
 *
 * Keys of clients that track are not bounded, as they would not be at the server itself.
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
	uint64_t other_key_count; /* on the link, but not of the local cache */

	struct key_prefixes prefixes; /* of this connection's BCAST; none: it tracks single keys */
	bool wants_broadcast;	      /* for the next connection */
	const char *why_full;	      /* static */
	bool is_asking;
	bool has_told_full, has_told_pause;
	uint64_t room, ask_at_room; /* this many keys may be added before the size is known again */
	uint64_t paused_until_us;
	uint64_t counted_us; /* since then the link has counted its messages and hits */
};

/* The link's connection is up: sends CLIENT TRACKING. */
void tracking_table_begin(struct tracking_table *t);
/* For a link that is ready. True: the key counts as added. */
bool tracking_table_takes_cached_key(struct tracking_table *t, struct slice key);
/* False: this connection does not report the key. The next one will. */
bool tracking_table_takes_other_key(struct tracking_table *t, struct slice key);
/* The link asks for a key. */
void tracking_table_on_question(const struct tracking_table *t);
void tracking_table_on_report(struct tracking_table *t);
void tracking_table_fini(struct tracking_table *t);

#endif
