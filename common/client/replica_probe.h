/* replica_probe.h - poll one address of a Redis server for its replication role and its label.
 *
 * The label is a key in which the coordinator records which instance is the primary.
 *
 * Threads:   the loop's. `on_news` must not free the probe.
 * Ownership: the probe owns its connection. The probe must not move in memory.
 * Errors:    an instance that does not answer has `is_answering` false, and the reason in `why`.
 */
#ifndef TWINRING_COMMON_CLIENT_REPLICA_PROBE_H
#define TWINRING_COMMON_CLIENT_REPLICA_PROBE_H

#include "common/client/redis_role.h"
#include "common/client/server_conn.h"

enum { PROBE_WHY_MAX = 160 };

struct replica_facts {
	struct redis_role role;
	/* Zeroed if the instance has none, or `reads_label` is false. But if a script or an
	 * eviction deletes a master's label, the last one stays here while it remains the master.
	 */
	struct label label;
};

struct replica_probe {
	struct replica_facts facts; /* from the last complete answer */
	uint64_t facts_us;	    /* when the query for `facts` was sent */
	bool is_tried;		    /* the instance has answered or failed at least once */
	bool is_answering;
	bool is_refused; /* the last attempt to connect got ECONNREFUSED */
	char why[PROBE_WHY_MAX];

	/* Private. */
	struct server_conn *conn;
	struct replica_facts coming;
	uint64_t asked_us; /* 0: no query is in flight */
	uint32_t timeout_ms;
	bool reads_label;
	bool is_label_missing; /* in this round */
	bool is_reconnecting;
	bool is_busy; /* an answer of this round was -BUSY or -LOADING */
	void (*on_news)(void *ctx, bool has_lost_connection);
	void *ctx;
};

/* Connect, and ask as soon as the connection is open. Zero `probe` before its first use. If the
 * probe is already open, it gets a new connection, and keeps its `facts`. */
void replica_probe_open(struct replica_probe *probe, struct io_loop *loop,
			const struct server_peer *peer, bool reads_label,
			void (*on_news)(void *ctx, bool has_lost_connection), void *ctx);
/* Ask now, unless a query is in flight. Without a connection, try to connect now. */
void replica_probe_ask(struct replica_probe *probe);
/* True if the instance sends any reply at all, even an error. */
bool replica_probe_is_alive(const struct replica_probe *probe);
void replica_probe_fini(struct replica_probe *probe);

#endif
