/* link.h - connections to the servers of all racks, for a caller that asks and then waits.
 *
 * A link never reconnects: a server that has restarted may be empty, and a repair must not mistake
 * that for deleted keys.
 *
 * Threads:   one; link_open() and links_wait() block.
 * Ownership: a link belongs to its set, and is freed with it.
 * Errors:    the first failure of any link is kept in `why`. No callback is called after that.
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
	uint64_t paid_until_us; /* the bytes sent so far use up the rate limit until this time */
	/* Called after each iteration of the event loop, or NULL. */
	void (*on_turn)(void *ctx);
	void *ctx;
	char why[LINK_WHY_MAX]; /* empty: nothing has failed */
};

struct store_link {
	LIST_ENTRY(store_link) next;
	struct links *set;
	struct server_conn *conn;
	char *name;	 /* for messages */
	bool is_open;	 /* from now on a disconnect fails the whole set */
	bool is_proxy;	 /* the link goes through a proxy with `store_access` */
	bool is_filling; /* that proxy was refusing reads when the link was opened */
	char why[LINK_WHY_MAX];
};

void links_init(struct links *set);
void links_fini(struct links *set);

/* Connects, and sends `words` of common/proto/store_access.h, unless they are NULL. Always returns
 * a link; if it is not open, link->why has the reason, and the set has not failed. */
struct store_link *link_open(struct links *set, const char *name, const struct server_peer *peer,
			     const char *words);
void link_close(struct store_link *l);

/* `fn` must begin with link_got(). */
void link_ask(struct store_link *l, enum server_answer_kind kind, struct slice request,
	      server_answer_fn fn, void *ctx);
/* A Redis command of `count` words. */
void link_ask_redis(struct store_link *l, const struct slice *words, size_t count,
		    server_answer_fn fn, void *ctx);
/* Counts the answer against the rate limit. False if there is no answer, or the set has failed. */
bool link_got(struct store_link *l, const struct server_answer *a);
/* Fail the set because the server gave an unusable answer to `command`. */
void link_refused(struct store_link *l, const char *command, struct slice answer);

void links_fail(struct links *set, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Waits for the answers to all requests. False: the set has failed. */
bool links_wait(struct links *set);

static inline bool links_failed(const struct links *set)
{
	return set->why[0] != '\0';
}

#endif
