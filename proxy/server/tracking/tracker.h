/* tracker.h - a Redis server tells the proxy when a key changes: CLIENT TRACKING.
 *
 * A tracker has a link to one server (report_link.h). It sends EXISTS, or PTTL for caches, for
 * each key that is to be tracked. The server then reports the next change of that key, once. It
 * also reports FLUSHALL, and a key that it drops from a full tracking table. It does not report
 * SWAPDB or changes of a stream's groups.
 *
 * The connection opens for the first key. For blocking commands it closes a few seconds after the
 * last one has gone; for caches, see tracking_table.h.
 *
 * Threads:   the worker's own.
 * Ownership: a struct tracked_key is part of its user, who calls tracked_key_forget() at the end.
 * Errors:    a server that cannot track is logged once, and tried again after growing pauses. Its
 *            keys stay at TRACK_OFF meanwhile. No failure here counts as a failure of the server.
 */
#ifndef TWINRING_PROXY_SERVER_TRACKING_TRACKER_H
#define TWINRING_PROXY_SERVER_TRACKING_TRACKER_H

#include "common/base/list.h"
#include "proxy/server/tracking/report_link.h"

enum track_state {
	TRACK_OFF,
	TRACK_ASKED, /* the server has not confirmed it yet */
	TRACK_ON,
};

enum track_event {
	TRACK_FOUND_MISSING, /* tracking has begun, and the key did not exist at that moment */
	TRACK_FOUND_PRESENT, /* tracking has begun, and the key existed */
	TRACK_CHANGED,	     /* the key may have changed; TRACK_ON has become TRACK_OFF */
	TRACK_FLUSHED,	     /* as TRACK_CHANGED, for all keys of the server */
	TRACK_LOST,	     /* the connection has ended; the state is TRACK_OFF */
};

struct tracked_key {
	/* The user sets these three, and zeroes the rest. on_event() may forget this key, but no
	 * other key of its server, and must not add one. */
	struct slice name;
	void (*on_event)(struct tracked_key *key, enum track_event event);
	bool is_of_local_cache;

	enum track_state state;
	struct key_users *users; /* in its tracker's table; or NULL */
	LIST_ENTRY(tracked_key) by_name;
	TAILQ_ENTRY(tracked_key) asked;
	union {
		uint64_t command_number; /* TRACK_ASKED: of its question */
		int64_t lifetime_ms;	 /* TRACK_ON, with guard_caches: the reply to PTTL */
	};
};

/* What a tracker allocates for a key, besides a copy of its name. */
enum { TRACKED_KEY_BYTES = 112 };

/* All trackers of a worker. A zeroed struct has none. */
struct trackers {
	struct tracker *by_server;
	bool guard_caches; /* report_link.guards_caches */
};

/* The link to a server of the newest view. It stays valid as long as that server is in the view. */
struct report_link *trackers_link(struct trackers *all, struct dest *d);

/* Have the server `d` of the newest view report the next change of the key. Does nothing if that
 * server has been asked already. */
void trackers_add_key(struct trackers *all, struct dest *d, struct tracked_key *key);
/* May the local cache add this key now? `l`: a result of trackers_link() that is ready. */
bool tracker_takes_cached_key(struct report_link *l, struct slice key);
/* Will the server `d` report the next change of the key? `d` may be NULL. */
bool tracked_key_is_on(const struct tracked_key *key, const struct dest *d);
/* The link that the key was last asked on; NULL: none, or it was lost. */
struct report_link *tracked_key_link(const struct tracked_key *key);
/* No event comes for the key any more. */
void tracked_key_forget(struct tracked_key *key);

/* The worker has a new view, and the old one still exists: drop the servers that have left. */
void trackers_adopt(struct trackers *all, const struct snapshot_view *view);
void trackers_close(struct trackers *all);

#endif
