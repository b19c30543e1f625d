/* report_link.h - a *link* is an extra RESP3 connection that uses CLIENT TRACKING. Over this
 * connection, a Redis server tells one worker which keys have changed. A *report* is one such
 * invalidation message.
 *
 * The link's *owner* is the module that opens the link and chooses the keys to track. Links have
 * two uses: they invalidate caches, and they wake blocking commands that wait for a key. Unless
 * `keeps_id` is set, a link closes a few seconds after its owner has stopped using it.
 *
 * The server sends reports and replies in order. So the reply to a PING proves that all changes
 * before that PING have been reported.
 *
 * Threads:   the worker's own.
 * Ownership: the struct is part of its owner. After report_link_fini(), the owner must keep that
 *            memory until the end of the loop iteration, because report_links_flush() may still
 *            read it.
 * Errors:    if a server cannot report, that is logged once, and the link tries again after growing
 *            pauses. A failure of the link never counts as a failure of the server.
 */
#ifndef TWINRING_PROXY_SERVER_TRACKING_REPORT_LINK_H
#define TWINRING_PROXY_SERVER_TRACKING_REPORT_LINK_H

#include "common/base/list.h"
#include "common/client/server_conn.h"
#include "proxy/server/base/dest.h"

enum { REPORTS_SILENCE_US = 750000, TIMED_PINGS = 8 };

struct report_link;

struct report_link_ops {
	/* The connection is up. This callback must call report_link_track(). */
	void (*on_up)(struct report_link *l);
	/* The key has changed. If key.p is NULL, all keys have changed, as after FLUSHALL. */
	void (*on_change)(struct report_link *l, struct slice key);
	/* Reports may have been lost, so any tracked key may have changed. */
	void (*on_loss)(struct report_link *l);
	bool (*is_used)(const struct report_link *l);
};

/* Waits for the reply to a PING, and thus for all earlier reports. The caller sets `on_end`, and
 * zeroes the rest. */
struct report_wait {
	/* Called when the reply has arrived, or the link has closed. */
	void (*on_end)(struct report_wait *wait);
	/* The number of the awaited PING; 0: not waiting. */
	uint64_t ping;
	LIST_ENTRY(report_wait) of_link;
};

/* The types whose elements can have TTLs. */
enum timed_type { TIMED_HASH, TIMED_SET, TIMED_TYPES };

struct report_link {
	const struct report_link_ops *ops;
	struct core *core;
	struct dest *dest; /* the server; the worker's newest snapshot keeps it alive */
	/* True if cached values depend on this link. Such a link sends a PING every 250 ms, and
	 * assumes that reports are lost after REPORTS_SILENCE_US without a reply. Other links
	 * tolerate several seconds of silence. */
	bool guards_caches;
	/* The owner sets this to keep the connection, and thus its client id, through idle times
	 * and short silences. Redis stores that id with each tracked key until the key changes,
	 * even after the connection has closed. A new connection has a new id, so each reconnect
	 * would use more of the server's memory. */
	bool keeps_id;
	bool is_outdated; /* report_link_renew() was called */
	bool is_open;
	bool is_ready; /* the server has accepted CLIENT TRACKING on this connection */
	/* True if the link's latest connection has shown that the server supports tracking. With
	 * `guards_caches`, accepting CLIENT TRACKING is enough. Otherwise the server must also have
	 * answered the EXISTS with which tracker.c tracks a key. An error reply clears this flag.
	 * Unlike `is_ready`, it stays true if the connection closes for any other reason. */
	bool has_worked;
	/* The link is silent, or has failed before it became ready. So requests should not wait for
	 * it. */
	bool keeps_failing;
	bool
	    lacks_ttls[TIMED_TYPES]; /* the server has rejected HPTTL or SPTTL on this connection */
	bool has_warned_of_ttls[TIMED_TYPES];
	char *refusal;	   /* the error with which the server has refused tracking; or NULL */
	uint64_t fresh_us; /* all changes before this time have been reported */
	uint64_t ping_count, pong_count;
	/* How many reports the server has sent, and how many reads the local cache has answered in
	 * the server's place. In BCAST mode, the server also reports keys that are not cached. So
	 * tracking_table.c compares the two counts, and pauses the cache if the reports cost the
	 * server more than the cache saves. */
	uint64_t push_count, hit_count;
	/* After a failure the connection is freed only at the next `tick`, because a connection
	 * must not be freed from its own callbacks. */
	struct server_conn *conn;

	/* The remaining members are private to report_link.c. */
	struct net_addr addr;
	struct io_timer tick;
	/* How long the link has been unused, and how long it has been silent. Both are updated only
	 * at each `tick`. */
	uint64_t unused_us, silent_us;
	uint64_t retry_us, retry_at_us;
	/* When the last PINGs were sent, indexed by number % TIMED_PINGS. */
	uint64_t ping_us[TIMED_PINGS];
	LIST_HEAD(report_waits, report_wait) waits;
	uint64_t awaited_ping; /* the highest PING number that any wait needs */
	bool has_warned, is_dirty;
	struct report_link *dirty_next;
};

void report_link_init(struct report_link *l, const struct report_link_ops *ops, struct dest *d,
		      bool guards_caches);
void report_link_fini(struct report_link *l);

/* Opens the link, unless it is pausing after a failure. Returns true if the link is open. */
bool report_link_use(struct report_link *l);
/* Closes the link after this loop iteration. The next use opens a new connection. */
void report_link_renew(struct report_link *l);
/* The next three functions require that the link's connection is up. report_link_track() sends the
 * CLIENT TRACKING command in `words`. report_link_ask() sends any other command, and passes the
 * reply to `fn`. */
void report_link_track(struct report_link *l, const struct slice *words, size_t count);
void report_link_ask(struct report_link *l, server_answer_fn fn, const struct slice *words,
		     size_t count);
/* Sends a PING, and returns its number. Once pong_count has reached that number, all changes up to
 * now have been reported. */
uint64_t report_link_ping(struct report_link *l);
/* Wait for the answer to PING number `ping`. The link must be ready. `ping` must be above
 * pong_count, and at most report_link_next_ping(). All waits of one loop iteration share one
 * PING. */
void report_link_await(struct report_link *l, struct report_wait *wait, uint64_t ping);
/* Does nothing if `wait` is not waiting. */
void report_wait_cancel(struct report_wait *wait);
/* Call it in the callback that gets the reply to report_link_ask(). If the reply is an error, this
 * closes the link. Returns false if the link is closed, or is about to be. */
bool report_link_accepts(struct report_link *l, const struct server_answer *a);
/* Call it at the end of the loop iteration. Sends the queued commands of the links with
 * `guards_caches`. */
void report_links_flush(struct core *core);
/* Call it when the worker has a new snapshot, `view`. Returns false if that snapshot does not have
 * the link's server. */
bool report_link_adopt(struct report_link *l, const struct snapshot_view *view);

/* The number that the next PING will have. */
static inline uint64_t report_link_next_ping(const struct report_link *l)
{
	return l->ping_count + 1;
}

/* A client's read may have to wait until the server tracks its key, or until outstanding reports
 * have arrived. Returns the time limit for that wait. */
static inline uint64_t report_link_wait_us(const struct server_pool *pool)
{
	const uint64_t half_us = pool->spec->timeout_ms * UINT64_C(500);
	return half_us > 0 && half_us < REPORTS_SILENCE_US ? half_us : REPORTS_SILENCE_US;
}

static inline bool report_link_is_fresh(const struct report_link *l)
{
	return l->is_ready && !l->keeps_failing &&
	       core_now(l->core) < l->fresh_us + REPORTS_SILENCE_US;
}

#endif
