/* report_link.h - a link: a connection on which a Redis server reports changes of keys, with CLIENT
 * TRACKING. A report is an invalidation message.
 *
 * A link is an extra RESP3 connection of one worker. Its owner opens it, and says which keys to
 * track. The link closes a few seconds after the owner has stopped using it, unless `keeps_id` is
 * set.
 *
 * Threads:   the worker's own.
 * Ownership: part of its owner, whose memory must stay until the end of the loop iteration.
 * Errors:    a server that cannot report is logged once, and tried again after growing pauses. No
 *            failure here counts as a failure of the server.
 */
#ifndef TWINRING_PROXY_SERVER_TRACKING_REPORT_LINK_H
#define TWINRING_PROXY_SERVER_TRACKING_REPORT_LINK_H

#include "common/base/list.h"
#include "common/client/server_conn.h"
#include "proxy/server/base/dest.h"

enum { REPORTS_SILENCE_US = 750000, TIMED_PINGS = 8 };

struct report_link;

struct report_link_ops {
	void (*on_up)(struct report_link *l); /* must call report_link_track() */
	void (*on_change)(struct report_link *l, struct slice key); /* key.p NULL: FLUSHALL */
	void (*on_loss)(struct report_link *l);			    /* reports may be missing */
	bool (*is_used)(const struct report_link *l);
};

/* A wait for the answer to a PING, which proves that all earlier reports have arrived. The caller
 * sets `on_end`, and zeroes the rest. */
struct report_wait {
	void (*on_end)(struct report_wait *wait); /* the answer is here, or the link has closed */
	/* The number of the awaited PING; 0: not waiting. */
	uint64_t ping;
	LIST_ENTRY(report_wait) of_link;
};

struct report_link {
	const struct report_link_ops *ops;
	struct core *core;
	struct dest *dest; /* the worker's newest snapshot keeps it alive */
	/* Cached values depend on this link. It then sends a PING every 250 ms, and assumes that
	 * reports are lost after REPORTS_SILENCE_US without an answer. Other links tolerate several
	 * seconds. */
	bool guards_caches;
	/* Set by the owner to keep the link open while it is idle, and through a short silence.
	 * Redis stores a connection's id with each tracked key until that key changes, even after
	 * the connection has closed. So each new connection would use more of the server's
	 * memory. */
	bool keeps_id;
	bool is_outdated; /* report_link_renew() */
	bool is_open;
	bool is_ready; /* the server has accepted CLIENT TRACKING on this connection */
	/* This connection, or the last one, has worked; the owner may set it. */
	bool has_worked;
	/* The link is silent, or never got ready, so requests do not wait for it. */
	bool keeps_failing;
	bool lacks_field_ttls; /* the server has rejected HPTTL on this connection */
	bool has_warned_of_hashes;
	char *refusal;	   /* why the server does not report at all; or NULL */
	uint64_t fresh_us; /* all changes before this time have been reported */
	uint64_t ping_count, pong_count;
	uint64_t push_count,
	    /* How many reports the server has sent, and how many reads the local cache has
	       answered. */
	    hit_count;
	/* After a failure it is freed only at the next `tick`, because a connection's callbacks
	 * must not free that connection. */
	struct server_conn *conn;

	/* Private to report_link.c. */
	struct net_addr addr;
	struct io_timer tick;
	uint64_t unused_us, silent_us; /* both advance only at each `tick` */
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
/* The next three functions need a link whose connection is up. This one sends a CLIENT TRACKING
 * command. */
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
/* Call it in the callback of an answer. An error reply closes the link. Returns false if the link
 * is closed, or is about to be. */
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

/* How long a read may wait for its server to start tracking the key, or for outstanding reports. */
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
