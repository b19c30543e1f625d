/* report_link.h - a connection on which a Redis server reports changes of keys: CLIENT TRACKING.
 *
 * It is an extra connection of one worker, and speaks RESP3. Its owner opens it and says which keys
 * it wants. It closes a few seconds after the owner has no more use for it, unless it `keeps_id`.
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

/* Waits for the answer to a PING. Its owner sets `on_end`, and zeroes the rest. */
struct report_wait {
	void (*on_end)(struct report_wait *wait); /* the answer is here, or the link has closed */
	uint64_t ping;				  /* 0: it does not wait */
	LIST_ENTRY(report_wait) of_link;
};

struct report_link {
	const struct report_link_ops *ops;
	struct core *core;
	struct dest *dest; /* the newest view holds it */
	/* Cached values depend on it. It sends PING every 250 ms, and takes REPORTS_SILENCE_US for
	 * a loss. Other links wait for seconds. */
	bool guards_caches;
	/* The owner sets it. Redis keeps a connection's id with each key until that key changes,
	 * also when the connection has closed. So this link stays open while idle, and through a
	 * short silence. */
	bool keeps_id;
	bool is_outdated; /* report_link_renew() */
	bool is_open;
	bool is_ready;	       /* the server has accepted CLIENT TRACKING on this connection */
	bool has_worked;       /* this connection, or the last one; the owner may set it */
	bool keeps_failing;    /* it is silent, or never got ready; so nobody waits for it */
	bool lacks_field_ttls; /* this connection has found that HPTTL is unknown */
	bool has_warned_of_hashes;
	char *refusal;	   /* why the server does not report at all; or NULL */
	uint64_t fresh_us; /* all changes before this time have been reported */
	uint64_t ping_count, pong_count;
	uint64_t push_count,
	    hit_count; /* the server's messages; reads that the local cache has saved */
	/* Callbacks of a connection must not free it: after a failure it stays until the tick. */
	struct server_conn *conn;

	/* report_link.c alone */
	struct net_addr addr;
	struct io_timer tick;
	uint64_t unused_us, silent_us; /* counted in ticks */
	uint64_t retry_us, retry_at_us;
	uint64_t ping_us[TIMED_PINGS]; /* when the last PINGs left, by their numbers */
	LIST_HEAD(report_waits, report_wait) waits;
	uint64_t awaited_ping; /* the highest number of all waits */
	bool has_warned, is_dirty;
	struct report_link *dirty_next;
};

void report_link_init(struct report_link *l, const struct report_link_ops *ops, struct dest *d,
		      bool guards_caches);
void report_link_fini(struct report_link *l);

/* Opens the link, unless it pauses after a failure. True: it is open. */
bool report_link_use(struct report_link *l);
/* Closes the link after this loop iteration. The next use opens a new connection. */
void report_link_renew(struct report_link *l);
/* These three are for a link whose connection is up. The first sends a CLIENT TRACKING command. */
void report_link_track(struct report_link *l, const struct slice *words, size_t count);
void report_link_ask(struct report_link *l, server_answer_fn fn, const struct slice *words,
		     size_t count);
/* Once pong_count has reached the result, all changes up to now have been reported. */
uint64_t report_link_ping(struct report_link *l);
/* For a link that is ready. `ping` is above pong_count, and at most report_link_next_ping(). All
 * waits of a turn share one PING. */
void report_link_await(struct report_link *l, struct report_wait *wait, uint64_t ping);
/* Does nothing if it does not wait. */
void report_wait_cancel(struct report_wait *wait);
/* For an answer's callback. An error closes the link. False: it is closed, or is about to be. */
bool report_link_accepts(struct report_link *l, const struct server_answer *a);
/* At the end of the loop iteration: sends the questions of the links that guard caches. */
void report_links_flush(struct core *core);
/* The worker has a new view. False: that view does not have the link's server. */
bool report_link_adopt(struct report_link *l, const struct snapshot_view *view);

/* As report_link_ping(), but it sends nothing. */
static inline uint64_t report_link_next_ping(const struct report_link *l)
{
	return l->ping_count + 1;
}

/* How long a read may wait until its server tracks the key, or until the reports are in. */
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
