/* link.h - blocking connections ("links") to the servers of all racks. The caller sends requests on
 * any links of a set, and then waits for all answers with links_wait().
 *
 * A link never reconnects: a server that has restarted may be empty, and a repair must not mistake
 * that for deleted keys.
 *
 * Threads:   one; link_open() and links_wait() block.
 * Ownership: a link belongs to its set, and is freed with it.
 * Errors:    a failure of one link fails the whole set. The set's `why` keeps the first reason. No
 *            callback is called after that.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_LINK_H
#define TWINRING_AGENT_CTL_REPAIR_LINK_H

#include "common/base/list.h"
#include "common/client/server_conn.h"

enum { LINK_WHY_MAX = 400 };

struct links {
	struct io_loop loop;
	LIST_HEAD(, store_link) all;
	uint64_t bytes_per_s;	/* 0: no limit */
	uint64_t paid_until_us; /* the rate limit requires a pause until this time */
	/* Called after each iteration of the event loop, or NULL. */
	void (*on_turn)(void *ctx);
	void *ctx;
	char why[LINK_WHY_MAX]; /* the first failure; empty if there is none */
};

struct store_link {
	LIST_ENTRY(store_link) next;
	struct links *set;
	struct server_conn *conn;
	char *name;   /* for messages */
	bool is_open; /* has connected; a later disconnect is a failure of the whole set */
	/* The link is connected to a proxy, which relays all requests to the server behind it
	 * (store_access.h). */
	bool is_proxy;
	bool is_filling; /* at link_open(), that proxy refused reads: its server lacked keys */
	char why[LINK_WHY_MAX];
};

void links_init(struct links *set);
void links_fini(struct links *set);

/* Connect to `peer`. If `words` is not NULL, it is sent as the first request;
 * common/proto/store_access.h defines these requests. A link is returned even if the connection
 * fails. In that case `is_open` is false and link->why has the reason, but the set remains
 * usable. */
struct store_link *link_open(struct links *set, const char *name, const struct server_peer *peer,
			     const char *words);
void link_close(struct store_link *l);

/* Send a request. The callback `fn` must call link_got() before it uses the answer. */
void link_ask(struct store_link *l, enum server_answer_kind kind, struct slice request,
	      server_answer_fn fn, void *ctx);
/* As link_ask(), for a key dump of memcached. No other request may be open. */
void link_ask_dump(struct store_link *l, struct slice request, server_answer_fn fn, void *ctx);
/* As link_ask(), for a Redis command of `count` words. */
void link_ask_redis(struct store_link *l, const struct slice *words, size_t count,
		    server_answer_fn fn, void *ctx);
/* Counts the answer against the rate limit. False if there is no answer, or the set has failed. */
bool link_got(struct store_link *l, const struct server_answer *a);
/* Record a failure of the set: the server gave an unusable answer to `command`. */
void link_refused(struct store_link *l, const char *command, struct slice answer);

void links_fail(struct links *set, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Wait for the answers to all requests. Returns false if the set has failed. */
bool links_wait(struct links *set);

static inline bool links_failed(const struct links *set)
{
	return set->why[0] != '\0';
}

#endif
