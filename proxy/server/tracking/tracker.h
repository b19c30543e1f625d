/* tracker.h - uses CLIENT TRACKING to learn when a key changes on a Redis server. Caches need this:
 * both the proxy's local cache, and the caches of clients that use CLIENT TRACKING themselves.
 * Blocking commands that wait for a key need it too.
 *
 * A *tracker* serves one server, over an extra connection called its *link* (report_link.h). To
 * track a key, the tracker reads that key: with PTTL for caches, and otherwise with EXISTS.
 * Several keys of a client's cache share one EXISTS. The server then reports the next change of
 * that key, once. The server also reports FLUSHALL. If the server's tracking table is full, the
 * server drops keys from that table, and reports them as changed. The server does not report
 * SWAPDB, or changes of a stream's consumer groups.
 *
 * The link opens when the first key is added. A link for blocking commands closes a few seconds
 * after its last key is forgotten. A link for caches may stay open longer, because reconnecting
 * would waste memory on the server: the tracking table keeps the entries of the closed connection,
 * and the new connection would add its own entries for the same keys (tracking_table.h).
 *
 * Threads:   the worker's own.
 * Ownership: the module that wants a key tracked embeds a struct tracked_key, and must call
 *            tracked_key_forget() when it is done.
 * Errors:    if a server cannot track keys, that is logged once, and the tracker tries again after
 *            growing pauses. The keys stay at TRACK_OFF meanwhile. A failure here never counts as a
 *            failure of the server.
 */
#ifndef TWINRING_PROXY_SERVER_TRACKING_TRACKER_H
#define TWINRING_PROXY_SERVER_TRACKING_TRACKER_H

#include "common/base/list.h"
#include "proxy/server/tracking/report_link.h"

enum track_state {
	TRACK_OFF,
	TRACK_ASKED, /* the server has not answered the read of the key yet */
	TRACK_ON,
};

enum track_event {
	TRACK_FOUND_MISSING, /* tracking has begun, and the key did not exist at that moment */
	TRACK_FOUND_PRESENT, /* tracking has begun, and the key existed or shared its EXISTS */
	TRACK_CHANGED,	     /* the key may have changed; TRACK_ON has become TRACK_OFF */
	TRACK_FLUSHED,	     /* as TRACK_CHANGED, for all keys of the server */
	TRACK_LOST,	     /* the connection has ended; the state is TRACK_OFF */
};

struct tracked_key {
	/* The caller sets the first three members, and zeroes the rest. on_event() may call
	 * tracked_key_forget() for this key. It must not forget any other key of the same server,
	 * and must not add a key. */
	struct slice name;
	void (*on_event)(struct tracked_key *key, enum track_event event);
	bool is_of_local_cache;

	enum track_state state;
	struct key_users *users; /* the tracker's entry for this name; NULL: not in a tracker */
	LIST_ENTRY(tracked_key) by_name;
	TAILQ_ENTRY(tracked_key) asked;
	union {
		/* In TRACK_ASKED: the sequence number of its EXISTS or PTTL. */
		uint64_t command_number;
		int64_t ttl_ms; /* in TRACK_ON, for the local cache: the reply to PTTL */
	};
};

/* How many bytes a tracker allocates for a key, besides a copy of its name. */
enum { TRACKED_KEY_BYTES = 112 };

/* All trackers of a worker. A zeroed struct has none. */
struct trackers {
	struct tracker *by_server;
	SLIST_HEAD(, tracker) with_batch;
	bool guard_caches; /* these trackers serve caches: report_link.guards_caches */
};

/* Returns the link to `d`, which must be in the worker's newest snapshot. The link stays valid as
 * long as the newest snapshot has that server. */
struct report_link *trackers_link(struct trackers *all, struct dest *d);

/* Have the server report the next change of the key. `d` must be in the worker's newest snapshot.
 * Does nothing if that server already tracks the key, or has been asked to. */
void trackers_add_key(struct trackers *all, struct dest *d, struct tracked_key *key);
/* Call it after adding keys of a client's cache, before anything else uses the trackers. */
void trackers_send_batches(struct trackers *all);
/* True if the local cache may add this key now. `l` comes from trackers_link(), and must be
 * ready. */
bool tracker_takes_cached_key(struct report_link *l, struct slice key);
/* True if the server `d` will report the next change of the key. `d` may be NULL. */
bool tracked_key_is_on(const struct tracked_key *key, const struct dest *d);
/* Returns the link on which tracking of the key was last requested. Returns NULL if there is none,
 * or that link has lost its connection. */
struct report_link *tracked_key_link(const struct tracked_key *key);
/* Stop all events for the key. */
void tracked_key_forget(struct tracked_key *key);

/* Drop the trackers of servers that are not in the new snapshot `view`. Call it while the old
 * snapshot still exists. */
void trackers_adopt(struct trackers *all, const struct snapshot_view *view);
void trackers_close(struct trackers *all);

#endif
