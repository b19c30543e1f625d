/* conn_state.h - the data of a connection, and the events that it reports. Begin with conn.h.
 *
 * Threads:   its worker's own.
 * Ownership: a member with "private:" belongs to those files alone; tests/lint/private.py checks.
 * Errors:    none; this header has only types and questions.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_STATE_H
#define TWINRING_PROXY_SERVER_CONN_CONN_STATE_H

#include "proxy/core/split_pools.h"
#include "proxy/server/base/dest.h"
#include "proxy/server/base/dial.h"
#include "proxy/server/base/redis_identity.h"

enum conn_state {
	CONN_RESOLVING,	 /* waits for a lookup of the name: dial.h */
	CONN_RETRYING,	 /* connects again at the end of the turn; keeps its requests */
	CONN_CONNECTING, /* waits for the kernel                                      */
	CONN_GREETING,	 /* handshake under way: only its bytes are sent              */
	CONN_READY,	 /* carries requests                                          */
	CONN_QUARANTINE, /* takes no new requests; waits for the replies it is owed   */
	CONN_CLOSED,
};

struct conn {
	struct {
		struct io_watch watch;
		int fd;			     /* -1: none yet, or between two tries */
		uint32_t break_ms;	     /* what io_outlast_break() has got for it; else 0 */
		struct open_name *open_name; /* while it is connected to a name */
		bool forgets_unsent;	     /* its end is a reset, also in a crash */
	} socket;			     /* private: conn_socket */
	struct dest *dest;
	struct core *core;
	LIST_ENTRY(conn) quarantine; /* in dest.quarantine */
	struct {
		LIST_ENTRY(conn) link; /* in core.conns.active, while something is awaited */
		struct conn *dirty_next;
		bool is_dirty, is_active;
		uint64_t owed_us; /* with a gutter: when it began to owe something */
		uint64_t idle_since_us, idle_from; /* and `queued_bytes` at that time */
	} activity;				   /* private: conn_activity */
	/* It is open, and has not owed a reply for RETRY_SILENCE_US. The sweep looks for that only
	 * at servers with replicas and in Clusters. */
	bool is_responsive;
	bool has_direct;	/* a retry queue may have to take requests over */
	bool carried;		/* it has answered something in time */
	bool stalled;		/* requests wait: it is not open yet, or its socket is full */
	bool was_late;		/* with `write_extra_ms`: writes before `cursor` may still wait */
	bool is_site_link;	/* it has been asked to forward: site_link.h */
	bool inspects_requests; /* conn_inspect.h */
	uint8_t state;		/* enum conn_state; written by conn_set_state() */
	uint16_t tag;		/* of the process behind it: codec.tag(); 0: not known (yet) */
	uint32_t lane;

	struct request *head, **tail;	   /* unanswered, oldest first                  */
	struct request *cursor;		   /* the oldest that has not timed out         */
	struct request *last_held;	   /* the newest whose reply is held: conn_confirm.h */
	uint32_t count;			   /* in the queue                              */
	uint32_t unsent;		   /* of these, not wholly handed to the kernel */
	uint64_t queued_bytes, sent_bytes; /* of requests, since it was opened */
	uint64_t read_us;		   /* when the last bytes of a reply came */
	uint64_t deadline_us; /* until READY: stop waiting then; QUARANTINE: close then */
	struct outq out;
	struct buf *in; /* an incomplete reply */
	struct reply_resume resume;
	struct dial dial;
	struct garbage garbage;
	struct {
		struct redis_identity identity; /* of a server with replicas; zeros: not known */
		uint64_t label_due_us;		/* conn_reread_label() from then on; 0: never */
		int32_t database;		/* that it has selected: database_lanes.h */
		bool owes_login;		/* conn_login.h; it also sets `inspects_requests` */
	} redis;

	/* Only their modules know these types. */
	struct handshake *handshake;
	struct conn_gutter *gutter;   /* NULL: its pool has no gutter */
	struct conn_confirm *confirm; /* NULL: its pool never had replicas */
	struct conn_scripts *scripts; /* NULL: it had nothing to do with any yet */
	struct open_writes *writes; /* NULL: it has carried no write of a pool with a local cache */

	struct {
		uint64_t id;	  /* the server's number for it; 0: not known */
		uint64_t process; /* hash of the server's run id; 0: not known */
	} at_server;		  /* private: conn_abandoned */
	struct {
		uint64_t reply_bytes; /* dropped since the queue was empty */
		uint64_t bytes; /* at least the sum of request.unheard_bytes in the queue ... */
		uint64_t from;	/* ... last made when the oldest had this `queued_at` */
		/* The request.unheard_bytes that it has taken since the server's last answer. */
		uint64_t sum, largest;
		uint64_t oldest_at; /* `queued_at` of the oldest request, which an answer changes */
	} unheard;		    /* private: conn_async */
	struct {
		uint64_t since_us;  /* it has had late writes since then; 0: it has none */
		uint64_t queued_at; /* of the newest one */
		bool is_ruled_out;
	} late_write; /* private: late_writes */
	struct {
		uint64_t looked_us, delivered; /* the last look, and how much had arrived by then */
		uint64_t taken_us, taken_at; /* more of the request with this `queued_at` arrived */
		uint64_t reached_us;	     /* when a witness last connected */
		bool has_witness;
		struct io_watch witness;
	} progress; /* private: conn_progress */
};

enum conn_event {
	CONN_HAS_CONNECTED, /* with a gutter: the kernel has opened it */
	CONN_HAS_ADDRESS,   /* a lookup has confirmed the address that it is connected to */
	CONN_GOT_GREETING,  /* one more step of the handshake is answered */
	CONN_GOT_EOF,	    /* the server has closed it */
	CONN_HAS_BROKEN,    /* it has carried requests, and ends by the server or the network */
	CONN_IS_GONE,	    /* it takes no more requests: it is closed, or quarantined */
	CONN_HAS_DRAINED,   /* it was quarantined, and has got all its replies */
};

/* All that a connection tells its owner, or asks it to do: core.conns.events. */
struct conn_events {
	void (*on_event)(struct conn *c, enum conn_event event);
	/* A reply, or an error reply, has come in time. Only while dest.sees_replies is set. */
	void (*on_reply)(struct dest *d, const struct request *req, struct slice bytes,
			 uint32_t hits);
	/* Each sign that the server fails. It may close or quarantine any connection. */
	void (*on_failure)(struct dest *d, struct health_failure f);
	/* Close the quarantined connection that the server has killed; with `server_id` 0, all. */
	void (*close_old)(struct dest *d, uint64_t server_id, enum err e);
	/* Returns a new connection that has taken the place of `c`; or NULL. */
	struct conn *(*reopen)(struct conn *c);
	/* Undoes dest_ref(). */
	void (*release)(struct dest *d);
};

enum { CONN_OWED_US = 10000000 }; /* how long a connection may owe replies that nobody awaits */

static inline void conn_report(struct conn *c, enum conn_event event)
{
	c->core->conns.events->on_event(c, event);
}

/* `requests`: so many have failed together. */
static inline void conn_report_failure(struct dest *d, enum health_sign sign, enum err e,
				       uint32_t requests)
{
	d->core->conns.events->on_failure(d, (struct health_failure){ sign, e, requests, 0 });
}

static inline void conn_count(struct conn *c, enum server_metric m, uint64_t n)
{
	metric_add(&c->dest->stats->m[m], n);
}

/* Has the oldest request waited for longer than the pool's `timeout_ms`? */
static inline bool conn_is_late(const struct conn *c)
{
	return c->head != c->cursor;
}

/* 2 or 3 */
static inline uint8_t conn_dialect(const struct conn *c)
{
	return dest_lane_dialect(c->dest, c->lane);
}

/* While a ring changes, what was sent must be known to be done, or never to be, before the next
 * step: a connection waits for its replies as long as it takes. The same holds while a database is
 * split off. */
static inline bool conn_must_wait(const struct conn *c)
{
	const struct server_pool *pool = c->dest->pool;
	const bool is_awaited = pool->in_transition || pool_has_fence(pool->spec) ||
				pool_closes_database(pool->spec, (uint64_t)c->redis.database);
	return is_awaited && c->dest->detour != DETOUR_DEPOSED;
}

#endif
