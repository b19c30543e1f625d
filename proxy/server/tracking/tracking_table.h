/* tracking_table.h - limits the memory that local caches use in the tracking table of a Redis
 * server.
 *
 * A *link* is the connection on which a worker uses CLIENT TRACKING (report_link.h), and a *report*
 * is an invalidation message on that connection.
 *
 * Redis stores a connection's id with each tracked key until that key changes, and no command
 * removes the entry. So the link cannot shrink the table. Instead it reads the table's size from
 * INFO, and adds keys only while that size is below a limit. At the limit the table counts as
 * *full*, and the link switches to BCAST mode, for the key prefixes that the local cache holds.
 * BCAST stores nothing in the table, but the server then reports every write to those prefixes. If
 * those reports outnumber the cache's hits, the local cache pauses for that server.
 *
 * The link also carries the keys of clients that use CLIENT TRACKING themselves. The limit does not
 * apply to those keys, because clients that talk to Redis directly would have no such limit either.
 *
 * Threads:   the worker's own.
 * Ownership: the struct is part of a tracker (tracker.h).
 * Errors:    if the server does not report the table's size, the table counts as full.
 */
#ifndef TWINRING_PROXY_SERVER_TRACKING_TRACKING_TABLE_H
#define TWINRING_PROXY_SERVER_TRACKING_TRACKING_TABLE_H

#include "proxy/server/tracking/report_link.h"

struct tracking_table {
	/* The tracker sets the first two members, and zeroes the rest. */
	struct report_link *link;
	uint64_t other_key_count; /* how many keys on the link are not for the local cache */

	/* The BCAST prefixes of the current connection. Empty if the connection tracks single
	 * keys. */
	struct key_prefixes prefixes;
	bool wants_broadcast; /* the next connection is to use BCAST */
	const char *why_full; /* why the table counts as full; a static text for the log */
	bool is_asking;
	bool has_told_full, has_told_pause;
	/* `room` is how many more keys may be added. When it has dropped to `ask_at_room`, the link
	 * reads the table's size again. */
	uint64_t room, ask_at_room;
	uint64_t paused_until_us;
	uint64_t counted_us; /* since when the link has been counting its reports and hits */
};

/* Call it when the link's connection is up. Sends CLIENT TRACKING. */
void tracking_table_begin(struct tracking_table *t);
/* Returns true if the local cache may add the key. Without BCAST, each added key decrements `room`.
 * The link must be ready. */
bool tracking_table_takes_cached_key(struct tracking_table *t, struct slice key);
/* Call it for a key that is not for the local cache. Returns false if the current connection cannot
 * report the key, because it uses BCAST with other prefixes. The local cache then pauses, and the
 * link reconnects without BCAST. */
bool tracking_table_takes_other_key(struct tracking_table *t, struct slice key);
/* Call it when the link sends the read that makes the server track a key. */
void tracking_table_on_question(const struct tracking_table *t);
void tracking_table_on_report(struct tracking_table *t);
void tracking_table_fini(struct tracking_table *t);

#endif
