/* snapshot_input.h - what a snapshot is built from, besides the topology.
 *
 * The topology describes all pools and their servers. A snapshot is an immutable form of the
 * topology, which the workers use to route requests. A label is a key on a Redis server that names
 * the server's pool and ring.
 *
 * Threads:   main.
 * Ownership: everything is borrowed while the snapshot is built.
 * Errors:    none; this header has only types.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_SNAPSHOT_INPUT_H
#define TWINRING_PROXY_SNAPSHOT_SNAPSHOT_INPUT_H

#include "common/model/config.h"
#include "common/model/pool/label.h"
#include "proxy/core/route.h"

struct clusters;
struct identities;
struct labelled;
struct searches;

struct snapshot_input {
	/* The current snapshot, or NULL. If a pool's spec is the same object in the old and the new
	 * topology, the new snapshot reuses that pool from `before`. A reused pool does not see
	 * changes of the members `proxy` and `dialect` below. So after changing either member, pass
	 * a deep copy of the topology: its specs are new objects, so no pool is reused. */
	const struct snapshot *before;
	struct stats *stats;
	struct identities *identities;
	struct pending_deletes *pending_deletes; /* NULL: no pool has a gutter */
	const struct proxy_spec *proxy;
	struct dialect dialect;
	/* Indexed by listener number: the pool or route that the listener leads to. An entry whose
	 * names are NULL is not in use. */
	const struct listener_spec *const *listeners;
	uint32_t listener_count;
	/* Ask the servers of Redis pools for their labels. It is set if an agent has sent the
	 * topology, or may send one. */
	bool checks_labels;
	bool asks_first;		  /* ask for all labels now, before clients are served */
	const struct told_labels *labels; /* the labels that servers have reported; or NULL */
	uint64_t label_changes;		  /* counts the changes of `labels` */
	/* The routes from the proxy's own file (an agent sends only pools), or NULL. */
	const json_t *routes;
	json_t *about; /* the answers to `get __mcrouter__.NAME`, or NULL */
	/* The topology may be outdated. A server is then used only if its label confirms the
	 * topology. */
	bool stale;
	bool caches_wait; /* cache pools wait for the agent (process/stop_mark.h) */
	/* The agent has not confirmed the topology yet. In the pools that `labelled` lists, a
	 * server is then used only if it has a label. */
	bool is_unconfirmed;
	const struct labelled *labelled; /* or NULL */
	const struct searches *searches; /* the primaries of servers with replicas, or NULL */
	const struct clusters *clusters; /* NULL: no pool is a Redis Cluster */
	/* Sets server->addr to the network address of `endpoint`. If the endpoint's host is a DNS
	 * name, it also sets server->name. The name is reference-counted, and the snapshot owns the
	 * new reference. */
	void (*resolve)(void *ctx, const struct endpoint *endpoint, struct pool_server *server);
	/* Returns true if the DNS name of some server of the pool has changed its address since
	 * `since_us`. If this callback is NULL, addresses never change. */
	bool (*has_moved)(void *ctx, const struct server_pool *pool, uint64_t since_us);
	void *ctx;
};

#endif
