/* tracking_state.h - the state of a client that uses CLIENT TRACKING, or that gets another client's
 * invalidations through REDIRECT.
 *
 * A link is an extra connection on which a server tells the proxy of changed keys
 * (server/tracking/report_link.h). A report is an invalidation that a server sends on a link.
 *
 * Threads:   the worker's own.
 * Ownership: the client owns its state until it disconnects.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_TRACKING_STATE_H
#define TWINRING_PROXY_REDIS_TRACKING_TRACKING_STATE_H

#include "proxy/redis/tracking/key_servers.h"

/* An invalidation normally waits for the replies to the client's earlier commands
 * (invalidations.h). If those replies are slow, the proxy also sends a copy of the invalidation
 * ahead of them, once in each TRACKING_TICK_US. Lost links are checked at the same interval. */
enum { TRACKING_TICK_US = 250000 };
/* While a command waits for links to open, the proxy checks them at this interval. */
enum { TRACKING_RECHECK_US = 2000 };

enum redirect_check { CHECK_NONE, CHECK_ASKED, CHECK_FOUND, CHECK_MISSING };

enum foresight_step { FORESIGHT_NONE, FORESIGHT_ASKED, FORESIGHT_KNOWN, FORESIGHT_BEGUN };

/* With NOLOOP, a client wants no invalidation for its own writes, but a report does not say who has
 * written. So before a write such as INCR, the proxy gets a prediction of the key's next state and
 * of the write's reply. If both predictions turn out right, the client gets no invalidation
 * (foreseen_writes.h). This struct holds the prediction for the client's latest write. */
struct foresight {
	enum foresight_step step;
	uint8_t prefix_bytes;
	uint64_t number; /* identifies the prediction in flight */
	uint64_t due_us;
	uint64_t state, reply; /* digests of the predicted state and reply */
	struct scratch key;
};

struct tracking {
	struct tracking_mode mode; /* must be first: client_conn.tracking points to it */
	struct client_conn *client;
	uint32_t id; /* the client's id */
	UT_hash_handle hh;
	struct key_prefixes prefixes; /* for BCAST: at least one prefix, which may be empty */
	bool has_chosen;	      /* CLIENT CACHING applies to the next command */
	/* The option `databases` can emulate a database by a key prefix. This field is true if the
	 * client has used a database without a prefix. In such a database, the keys of the emulated
	 * databases are visible too, with their prefixes. So with BCAST, the client also needs
	 * invalidations under those prefixed names. */
	bool knows_whole_keys;
	/* The client has used SELECT to switch between the server's real databases. NOLOOP is then
	 * ignored: a report names no database, so the proxy could not tell whether the report is
	 * about the client's own write. */
	bool has_changed_database;
	bool is_target;		   /* the client is the target of a REDIRECT */
	bool is_waiting;	   /* the client's next command is waiting for servers */
	enum redirect_check check; /* whether the target of a requested REDIRECT exists */
	uint64_t checked;	   /* the id of that target */
	/* CLIENT TRACKING ON waits for links to open until this time; 0 if it is not waiting. */
	uint64_t links_due_us;
	uint64_t script_due_us; /* a script waits for its links until this time */
	struct io_timer wake;
	struct key_digests digests;
	uint64_t *metrics; /* the metrics of the client's pool, while tracking is on */
	uint64_t used_us;  /* when the client's last command with keys began */

	/* The client's queued invalidations, and related fields of invalidations.c. */
	struct scratch invalidations;
	size_t placed_bytes; /* how much of `invalidations` invalidations_place() has processed */
	size_t unread_bytes; /* at most this many bytes of the client's output are invalidations */
	struct scratch after_wait; /* keys to invalidate when a blocking command ends, in RESP */
	/* keys whose invalidations other clients have redirected to this client, in RESP */
	struct scratch redirected;
	bool must_tell_broken; /* the client must get the message tracking-redir-broken */
	bool is_due;
	LIST_ENTRY(tracking) due;
	uint64_t generation; /* starts at 1; rises with each invalidation for all keys */

	struct read_key *keys; /* the keys that servers track for the client (read_keys.c) */
	/* The keys that the client may have cached, least recently read first. */
	TAILQ_HEAD(cached_keys, read_key) cached;
	uint64_t key_count;
	struct own_write *own_writes; /* the client's recent writes, for NOLOOP (own_writes.c) */
	uint32_t open_checks;	      /* the reads in flight that check those writes */
	struct foresight foresight;
	/* The links from which the client gets all reports that match its prefixes
	 * (broadcast.c). */
	LIST_HEAD(, listening) listenings;
};

enum { SCRIPT_VERDICTS = 256 };

struct script_verdict {
	uint64_t hash; /* of the script's text or SHA1; 0 if this entry is free */
	bool reads_only_named_keys;
};

struct worker_tracking {
	struct tracking *by_id;
	LIST_HEAD(, tracking) due; /* clients that have invalidations to send */
	struct io_timer due_timer;
	TAILQ_HEAD(, read_key) keys; /* the keys of all clients, least recently read first */
	uint64_t key_bytes;
	struct broadcast *broadcasts;
	struct scratch name; /* working memory of read_keys.c */
	struct parser parser;
	/* Cached results of script_reads.c, which checks which keys a script reads. */
	struct script_verdict script_verdicts[SCRIPT_VERDICTS];
};

static inline struct tracking *tracking_of(const struct client_conn *c)
{
	return (struct tracking *)c->tracking;
}

static inline uint64_t tracking_now(const struct tracking *t)
{
	return core_now(&t->client->worker->core);
}

/* Returns the key without the prefix of its database. The option `databases` can map a database to
 * such a prefix. */
static inline struct slice key_behind(struct slice key, size_t prefix_bytes)
{
	return (struct slice){ key.p + prefix_bytes, key.n - prefix_bytes };
}

/* Returns the client's state, and creates it first if necessary. */
struct tracking *tracking_get(struct client_conn *c);
/* Returns the state of the client with this id, or NULL if the client has none or has
 * disconnected. */
struct tracking *tracking_find(const struct worker *w, uint32_t client);
/* Frees the state. Tracking must be off. */
void tracking_free(struct tracking *t);
/* Gauges count the tracking clients and their keys. This function subtracts the client's share from
 * the gauges in t->metrics. Unless `metrics` is NULL, it adds that share to the gauges in
 * `metrics`. */
void tracking_count_at(struct tracking *t, uint64_t *metrics);
/* Check this client's invalidations at the end of this loop iteration. */
void tracking_mark_due(struct tracking *t);
void worker_tracking_free(struct worker *w);

#endif
