/* heavy.h - the heaviest load on a pool in the last minute: its busiest clients, its largest
 * values, and the slowest request of each command.
 *
 * Threads:   any. Each pool's struct heavy has a mutex. A worker locks it only for a request that
 *            is sampled, is slow, or is among the largest in the current second.
 * Ownership: part of struct stats_pool, so that it outlives a reload.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_PROXY_STATS_HEAVY_H
#define TWINRING_PROXY_STATS_HEAVY_H

#include "proxy/stats/notable.h"

enum { HEAVY_LARGE = 16, HEAVY_SLOWEST = 16, HEAVY_CLIENTS = 2 * TALLY_PLACES };

/* A large request or a large reply. */
struct large_value {
	uint64_t at_ms; /* Unix time */
	uint64_t bytes;
	bool is_reply;
	const struct op_info *info; /* the command; this pointer stays valid forever */
	uint32_t key_count;
	struct noted_key key;		 /* the request's first key */
	char server[NOTABLE_NAME_BYTES]; /* the server's name, or "" if it is not known */
	struct notable_client client;
};

/* Which connections count as one client. */
enum client_kind {
	CLIENT_ONE_CONNECTION, /* one connection, or one process on a Unix socket */
	CLIENT_SAME_NAME,      /* all connections from one IP address that have the same name */
	/* All connections from one IP address, except those that are listed as one of the two kinds
	 * above. */
	CLIENT_REST,
};

struct busy_client {
	struct notable_client client;
	enum client_kind kind;
	uint32_t samples;
	double per_s;
};

struct heavy;

struct heavy *heavy_new(void);
/* Sets *h to NULL; NULL is a no-op. */
void heavy_free(struct heavy **h);

/* Each `now_us` is monotonic. The functions that fill `out` return the number of entries. */

/* Count one sample, which stands for `weight` requests of the client. */
void heavy_add_client(struct heavy *h, const struct notable_client *client, uint64_t weight,
		      uint64_t now_us);
/* Lists the clients that have sent at least 1 % of the requests. *all_per_s_out is the rate of all
 * requests. */
uint32_t heavy_clients(struct heavy *h, uint64_t now_us, struct busy_client out[HEAVY_CLIENTS],
		       double *all_per_s_out);

/* Record a large value. One client gets four entries at most, so that its values do not displace
 * those of other clients. */
void heavy_add_large(struct heavy *h, const struct large_value *v, uint64_t now_us);
/* Call it when `server` has answered a large request for this key. Adds the server's name to the
 * entries that record such a request. */
void heavy_set_server(struct heavy *h, const struct noted_key *key, const char *server);
uint32_t heavy_large(struct heavy *h, uint64_t now_us, struct large_value out[HEAVY_LARGE]);

void heavy_add_slow(struct heavy *h, const struct slow_request *r, uint64_t now_us);
uint32_t heavy_slowest(struct heavy *h, uint64_t now_us, struct slow_request out[HEAVY_SLOWEST]);

#endif
