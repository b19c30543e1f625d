/* notable.h - what operators ask about first when a pool is slow: its latest slow requests, and the
 * keys that clients ask for most.
 *
 * Slow requests are those that took `slow_ms` or longer. The newest 128 are kept.
 *
 * Hot keys are found by samples, about 20 a second from each worker: core/sample.h, tally.h.
 *
 * Threads:   any. A mutex guards each pool's; no request waits for it unless it was slow, or is
 *            a sample.
 * Ownership: part of struct stats_pool, so that it outlives a reload.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_PROXY_STATS_NOTABLE_H
#define TWINRING_PROXY_STATS_NOTABLE_H

#include "common/net/net.h"
#include "common/proto/codec.h"
#include "proxy/stats/tally.h"

enum {
	NOTABLE_SLOW = 128,
	NOTABLE_HOT = TALLY_PLACES,
	NOTABLE_KEY_BYTES = 64, /* of each key; the rest is cut off */
	NOTABLE_NAME_BYTES = 64,
	NOTABLE_SCRIPT_BYTES = 15, /* of a script's digest, or a function's name */
};

/* The beginning of a key. */
struct noted_key {
	uint32_t bytes; /* of the whole key */
	char text[NOTABLE_KEY_BYTES];
};

struct notable_client {
	struct net_addr address;
	int pid;		       /* the client's process id on a Unix socket; else 0 */
	char name[NOTABLE_NAME_BYTES]; /* the name that the client has set for itself, or "" */
	char user[NOTABLE_NAME_BYTES]; /* a configured user, or "" */
};

struct slow_request {
	uint64_t id;		    /* counts up in its pool: notable_add_slow() */
	uint64_t at_ms;		    /* unix time: when it was answered           */
	uint64_t took_us;	    /* from its arrival to its reply             */
	uint64_t server_us;	    /* of that: from the moment it was sent      */
	const struct op_info *info; /* static, or a learnt command's, which stays */
	enum err err;		    /* the proxy answered with this error        */
	uint32_t key_count;
	struct noted_key key;		 /* the first              */
	char server[NOTABLE_NAME_BYTES]; /* that answered last; "": none */
	struct notable_client client;
	char script[NOTABLE_SCRIPT_BYTES + 1]; /* what EVALSHA or FCALL has called; or "" */
};

struct hot_key {
	uint64_t hash;	/* of the whole key                      */
	uint64_t count; /* the sample stands for so many requests */
	struct noted_key key;
	const char *server; /* the key's, or NULL */
	bool is_pool_read;  /* a read that goes straight to the pool, not through a route */
};

struct notable;

struct notable *notable_new(void);
/* Sets *n to NULL; NULL is a no-op. */
void notable_free(struct notable **n);

struct noted_key noted_key(struct slice key);
bool noted_key_equal(const struct noted_key *a, const struct noted_key *b);
/* The part that is known, and at its end how much is not: "user:1... (20 more bytes)". */
void noted_key_put(const struct noted_key *k, struct scratch *out);

/* Keep a copy, with the next id. */
void notable_add_slow(struct notable *n, const struct slow_request *r);
/* The newest first; returns how many there are. */
uint32_t notable_slow(struct notable *n, struct slow_request out[NOTABLE_SLOW]);
uint32_t notable_slow_count(struct notable *n);
/* Forget them. Ids go on. */
void notable_reset_slow(struct notable *n);

/* `now_us`: monotonic. */
void notable_add_hot(struct notable *n, const struct hot_key *samples, uint32_t sample_count,
		     uint64_t now_us);
/* This server has answered for the key. */
void notable_set_server(struct notable *n, const struct noted_key *key, const char *server);

struct hot_share {
	struct noted_key key;
	double percent; /* of all keys that the pool was asked for */
	double per_s;
	uint32_t samples;
	char server[NOTABLE_NAME_BYTES]; /* "": not known */
	bool is_mostly_read;		 /* by `is_pool_read` of its latest samples */
};

/* Keys with 1 % or more, the hottest first; returns how many. */
uint32_t notable_hot(struct notable *n, uint64_t now_us, struct hot_share out[NOTABLE_HOT]);
/* How many keys the pool is asked for, by the same samples. */
double notable_keys_per_s(struct notable *n, uint64_t now_us);

#endif
