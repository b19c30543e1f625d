/* resolver.h - finds the addresses of server names, off the path of requests, again and again.
 *
 * getaddrinfo() blocks, so a few threads call it; they start with the first name that needs them.
 * An address stays in use until an answer comes without it. "No such name" leaves only the
 * address of open connections (open_names.h), and must end none of them: getaddrinfo() also says so
 * when one zone fails. A DNS that does not answer, and answers in another order, change nothing.
 * libevent's evdns cannot take the threads' place: it reads /etc/hosts and /etc/resolv.conf only
 * once, knows no other source of nsswitch.conf, and fails where an answer needs TCP.
 *
 * Threads:   all calls, and the callback, on the thread that runs the base.
 * Ownership: borrows base and ctx. resolver_free() does not wait for a lookup that hangs.
 * Errors:    are logged, once for each name; the name has no address then, or keeps its last one.
 */
#ifndef TWINRING_COMMON_NET_RESOLVER_H
#define TWINRING_COMMON_NET_RESOLVER_H

#include "common/net/address_list.h"

struct event_base;
struct resolver;

enum {
	RESOLVER_REFRESH_MS = 30000, /* getaddrinfo() does not tell the TTL */
	RESOLVER_RETRY_MS = 5000,    /* after a failure                     */
	RESOLVER_THREADS = 4,	     /* so that one dead zone does not hold up the others */
	RESOLVER_PAUSE_MS = 20,	     /* at least, between two lookups of a name */
	/* DNS may learn of a move later than we do. So a refresh is followed by more lookups: after
	 * this time, and then after twice as long each time. */
	RESOLVER_FOLLOW_UP_MS = 500,
	/* After a lost connection the next one waits so long for a lookup. Then it takes the last
	 * address. */
	RESOLVER_PATIENCE_MS = 2000,
};

enum lookup_outcome {
	LOOKUP_FOUND,
	LOOKUP_NO_NAME,	  /* DNS says that the name does not exist, or has no address */
	LOOKUP_NO_ANSWER, /* DNS does not answer, or cannot be asked */
};

/* Add the addresses to the empty list, or say why there are none in *why_out (static). May block;
 * called on helper threads. */
typedef enum lookup_outcome (*resolver_lookup_fn)(const char *host, uint16_t port,
						  struct address_list *list_out,
						  const char **why_out);

/* What is known of a name. */
struct resolver_answer {
	struct address_list addresses; /* empty: not known yet, or the name does not exist */
	uint64_t asked_us;	     /* clock_now_us() when the last finished lookup began; or 0 */
	enum lookup_outcome outcome; /* of that lookup */
	const char *why;	     /* static; why that lookup found nothing, or NULL */
	bool is_gone;		     /* the name had an address, and does not exist any more */
};

struct resolver_config {
	/* A lookup has ended. `has_moved`: the name has its first address, another one, or none any
	 * more. Not called from within other calls of the resolver. The callback may watch and
	 * unwatch. May be NULL. */
	void (*on_answer)(void *ctx, uint32_t id, bool has_moved);
	void *ctx;
	uint32_t refresh_ms, retry_ms; /* 0: the defaults above */
	resolver_lookup_fn lookup;     /* NULL: getaddrinfo()   */
};

struct resolver *resolver_new(struct event_base *base, const struct resolver_config *config);

/* Keep an eye on host:port (port 0: the path of a unix socket). What is numeric has its address
 * when this returns and never changes. Ids are never 0, and are used again after unwatch. */
uint32_t resolver_watch(struct resolver *r, const char *host, uint16_t port);
void resolver_unwatch(struct resolver *r, uint32_t id);
/* The address in use; NULL: there is none. Good until the next call of any of these or the loop. */
const struct net_addr *resolver_addr(const struct resolver *r, uint32_t id);
/* All that is known of a watched name. Good for as long as the result of resolver_addr(). */
const struct resolver_answer *resolver_answer(const struct resolver *r, uint32_t id);
/* When the first lookup began that has not found the name, or is still under way: clock_now_us().
 * 0: the latest one has found it. */
uint64_t resolver_unfound_since(const struct resolver *r, uint32_t id);

/* Make sure that a lookup begins at `since_us` or later, which is not in the future. True:
 * on_answer will tell its result. False: that lookup has ended already, or the host is numeric. */
bool resolver_refresh(struct resolver *r, uint32_t id, uint64_t since_us);
/* A connection to this address has worked: put it first, if the name has it. */
void resolver_prefer(struct resolver *r, uint32_t id, const struct net_addr *addr);

/* Sets *r to NULL; NULL is a no-op. */
void resolver_free(struct resolver **r);

#endif
