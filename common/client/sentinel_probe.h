/* sentinel_probe.h - ask one Redis Sentinel for the address of one master, repeatedly.
 *
 * Threads:   the loop's. `on_news` must not free the probe.
 * Ownership: the probe owns its connection and its texts. The probe must not move in memory.
 * Errors:    without an answer `master.host` is NULL, and `why` has the reason.
 */
#ifndef TWINRING_COMMON_CLIENT_SENTINEL_PROBE_H
#define TWINRING_COMMON_CLIENT_SENTINEL_PROBE_H

#include "common/client/replica_probe.h"

/* Only a proxy's Sentinel listener has this field in its reply to SENTINEL MASTER. */
#define SENTINEL_POOL_FIELD "twinring-pool"

struct sentinel_probe {
	struct endpoint master; /* the address in the Sentinel's last answer */
	uint64_t epoch;		/* the config-epoch of that address */
	bool is_tried;		/* the Sentinel has answered or failed at least once */
	char why[PROBE_WHY_MAX];

	/* Private. */
	struct server_conn *conn;
	char *name;
	uint64_t coming_epoch;
	bool has_epoch;
	void (*on_news)(void *ctx, bool has_lost_connection);
	void *ctx;
};

/* Connect, and ask for the master `name` as soon as the connection is open. `probe` must be
 * zeroed. */
void sentinel_probe_open(struct sentinel_probe *probe, struct io_loop *loop,
			 const struct server_peer *peer, const char *name,
			 void (*on_news)(void *ctx, bool has_lost_connection), void *ctx);
/* Ask now, unless a query is in flight. Without a connection, try to connect now. */
void sentinel_probe_ask(struct sentinel_probe *probe);
void sentinel_probe_fini(struct sentinel_probe *probe);

/* Parse the reply to SENTINEL MASTER, which must be valid RESP. Returns false if it has no
 * config-epoch. */
bool sentinel_parse_epoch(struct slice reply, uint64_t *epoch_out);
/* Parse the reply to SENTINEL GET-MASTER-ADDR-BY-NAME, which must be valid RESP. The caller frees
 * *out with endpoint_fini(). */
bool sentinel_parse_address(struct slice reply, struct endpoint *out);

#endif
