/* primary_search.h - find out which address of a server is its primary, and keep that up to date.
 *
 * The search polls the Sentinels and every address of every instance, over connections that stay
 * open. It normally polls once every `interval_ms`. After a failure, and as long as no primary
 * answers, it polls every SEARCH_HURRY_MS.
 *
 * A "master" is any instance that reports this role. The primary is the one master that we choose.
 * The "label" is a Redis key that the coordinator writes on the primary. The label holds the
 * primary's run_id, and a term: a number that grows with each promotion. Which master is the
 * primary depends on `promoted_by`:
 *
 *   agent, operator  the master whose label has the highest term and names that master's run_id
 *   sentinel         the address with the highest config-epoch at any Sentinel, if it is a master
 *   other            the only master; if there are several, the present primary stays
 *
 * The search never goes back to a lower term. It goes back to a lower config-epoch only if the
 * Sentinels seem to have been set up anew (sentinel_choice.h). If the primary stops answering, the
 * search keeps reporting it until a new primary is found.
 *
 * A network partition may leave this host and the primary alone on one side. The host then cannot
 * see whether a replica was promoted on the other side. The host's agent may still reach the tree
 * (the fleet's shared state). The search drops a primary once the tree names another one, which
 * took over in a later term. The search also reports no primary while all of these conditions hold:
 * - the primary requires a replica (min-replicas-to-write) and has none, so it refuses writes
 *   anyway;
 * - no other instance answers;
 * - the host's agent cannot reach the tree.
 *
 * Threads:   the loop's. `on_change` is called from a timer; it must not free the search.
 * Ownership: all settings are copied. Results are valid until the loop runs again.
 * Errors:    without a primary, `why` has the reason.
 */
#ifndef TWINRING_COMMON_CLIENT_PRIMARY_SEARCH_H
#define TWINRING_COMMON_CLIENT_PRIMARY_SEARCH_H

#include "common/client/replica_probe.h"
#include "common/net/resolver.h"

enum { SEARCH_HURRY_MS = 100, SEARCH_INTERVAL_MS = 1000, SEARCH_LOST_MS = 10000 };

enum found_role {
	FOUND_AWAY,    /* it does not answer, or does not replicate the primary */
	FOUND_SYNCING, /* a replica that is not in sync */
	FOUND_REPLICA, /* in sync: it may be read */
	FOUND_PRIMARY,
};

/* One address of an instance. A DNS name may have several. */
struct found_instance {
	struct replica_spec spec; /* as configured, or as a Sentinel names it */
	struct net_addr addr;
	enum found_role role;
	uint64_t lag_bytes;	    /* FOUND_SYNCING and FOUND_REPLICA */
	struct replica_probe probe; /* has the instance's run_id, and whether it answers */
	struct found_instance *next;
};

struct search_result {
	/* Every address has answered, failed or timed out once. Until then, `primary` is NULL. */
	bool is_settled;
	/* The pool lists replicas, and no instance has answered for SEARCH_LOST_MS. */
	bool is_lost;
	bool is_guess;				/* see search_options.may_guess */
	const struct found_instance *primary;	/* NULL: there is none */
	const struct found_instance *instances; /* a list that includes the primary */
	uint64_t term;				/* the highest seen; 0 with `promoted_by: other` */
	char why[2 * PROBE_WHY_MAX];
};

struct search_options {
	struct io_loop *loop;
	struct resolver *resolver; /* borrowed; NULL: the search makes its own */
	uint32_t interval_ms;	   /* 0: SEARCH_INTERVAL_MS */
	/* For reports only. While no Sentinel names a master, running proxies keep their primary. A
	 * new search does not know that primary, and takes the only instance that is a master. */
	bool may_guess;
	/* Called after each round of answers. `has_changed` is true if any of these has changed:
	 * `is_settled`, `is_lost`, the primary, the term, or an instance's role or run_id. */
	void (*on_change)(void *ctx, bool has_changed);
	void *ctx;
};

/* The primary that the tree names. */
struct tree_primary {
	/* Its run_id. NULL: not known, so the search keeps what it heard last. */
	const char *process;
	json_int_t since;   /* the term in which it took over; 0: not known */
	bool is_unverified; /* the record may come from a backup */
};

struct primary_search;

#define SEARCH_ANY_CLUSTER "*" /* as `cluster`: accept the labels of any fleet */

/* `cluster`: the fleet's id (lineage). Labels of another fleet, pool or server are ignored. */
struct primary_search *primary_search_new(const struct search_options *options, const char *cluster,
					  const struct pool_spec *pool,
					  const struct server_spec *server);
/* Apply new settings for the same server: its instances, credentials or Sentinels. The results so
 * far stay valid. */
void primary_search_update(struct primary_search *s, const struct pool_spec *pool,
			   const struct server_spec *server);
/* Call this function after a failure. The search then polls at once, and for a while keeps polling
 * every SEARCH_HURRY_MS. */
void primary_search_recheck(struct primary_search *s);
/* Tell the search what the host's agent knows. `is_cut_off` is true if the agent has lost its
 * session with the tree (the fleet's shared state). */
void primary_search_hear_agent(struct primary_search *s, bool is_cut_off,
			       struct tree_primary named);
const struct search_result *primary_search_result(const struct primary_search *s);

/* Export the term and the primary, so that a search in another process can continue from here.
 * Returns a new reference. The other process passes the document to primary_search_recall() right
 * after primary_search_new(). */
json_t *primary_search_memory(const struct primary_search *s);
void primary_search_recall(struct primary_search *s, const json_t *memory);

/* "away", "syncing", "replica" or "primary". */
const char *found_role_name(enum found_role role);

/* Sets *s to NULL; does nothing for NULL. */
void primary_search_free(struct primary_search **s);

#endif
