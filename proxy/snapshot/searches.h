/* searches.h - keeps track of the primary of each Redis server that has replicas.
 *
 * A search (common/client/primary_search.h) polls the instances of one server to find its primary.
 * A search has settled when every instance has answered or failed once.
 *
 * A search survives reloads and new topologies, so it remembers the highest term that it has seen.
 *
 * Threads:   main only. Workers find the results in their snapshots: server_replicas.h.
 * Ownership: borrows the loop and `ctx` until searches_free().
 * Errors:    a server without a primary is logged with the reason.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_SEARCHES_H
#define TWINRING_PROXY_SNAPSHOT_SEARCHES_H

#include "common/client/primary_search.h"

struct searches;

/* What is known of one server. */
struct search_state {
	uint64_t id;	  /* identifies the search in searches_recheck(); never reused */
	uint64_t changes; /* how often the primary's address has changed */
	/* Counts the primaries that were found. One that is found again after a time without a
	 * primary counts anew. */
	uint32_t tenure;
	const struct search_result *result;
};

/* `on_change` is called soon after a change that needs a new snapshot, once for a burst of changes.
 * DNS names are looked up every `refresh_ms`. `memory` is the result of searches_memory() in the
 * previous process, or NULL. */
struct searches *searches_new(struct io_loop *loop, uint32_t refresh_ms, const json_t *memory,
			      void (*on_change)(void *ctx), void *ctx);
/* Start or update a search for each server of `t` that has replicas. `before` is the current
 * topology, or NULL. */
void searches_want(struct searches *all, const struct topology *t, const struct topology *before);
/* End the searches for servers that were not in the topology of the last searches_want(). */
void searches_prune(struct searches *all);

/* Returns the state of the server's search, or NULL if the server is to be treated as one without
 * replicas. When a server gets its first replica, the result stays NULL until the new search has
 * settled. So requests keep going to the server's old address meanwhile. */
const struct search_state *searches_find(const struct searches *all, const struct pool_spec *pool,
					 const struct server_spec *server);
/* True if, since `since_us`, a search of this pool has found something that needs a new
 * snapshot. */
bool searches_have_news(const struct searches *all, const char *pool, uint64_t since_us);
/* Handles a worker's message MAIN_DOUBT: the search with this id checks its server again. */
void searches_recheck(struct searches *all, uint64_t id);
/* Passes the agent's knowledge to each search. With that knowledge, a search can detect that
 * another primary may have been promoted on the far side of a network partition (primary_search.h).
 * `is_cut_off` means that the agent has lost contact with the fleet. `terms` and `primaries`
 * describe the primaries that the tree names, as in the method `agent.state`. If they have another
 * form, no primary counts as known. */
void searches_hear_agent(struct searches *all, bool is_cut_off, const json_t *terms,
			 const json_t *primaries);
/* True when every search has settled, and `on_change` has been called. */
bool searches_are_settled(const struct searches *all);

/* Returns what the searches know, to be passed to searches_new() in the next process. The result is
 * a new JSON list with one object for each search. */
json_t *searches_memory(const struct searches *all);

/* Sets *all to NULL; does nothing for NULL. */
void searches_free(struct searches **all);

#endif
