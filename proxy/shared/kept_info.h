/* kept_info.h - caches the INFO replies of a pool's Redis servers for one second.
 *
 * Some applications send INFO for each page that they serve. Without this table, every server of
 * the pool would get each of those commands. Instead one client asks the servers, and the clients
 * of all workers use the result.
 *
 * Threads:   any. Each call takes the table's lock.
 * Ownership: texts are copied in and out.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SHARED_KEPT_INFO_H
#define TWINRING_PROXY_SHARED_KEPT_INFO_H

#include "common/base/scratch.h"

/* An answer is kept for this long. While one client is asking the servers, other clients also wait
 * at most this long for its result. */
enum { KEPT_INFO_US = 1000000 };

struct kept_info;

/* Identifies the answer that one client wants. Pass the same struct to all calls for that client's
 * INFO. */
struct info_claim {
	uint64_t key;	     /* a hash of the servers and the INFO section; the caller sets it */
	uint64_t generation; /* private to kept_info.c */
};

enum kept_info_result {
	KEPT_INFO_FOUND, /* the answer was appended to `out` */
	KEPT_INFO_WAIT,	 /* another client is asking the servers: call again soon */
	KEPT_INFO_ASK,	 /* ask the servers, then call kept_info_put() or kept_info_give_up() */
};

struct kept_info *kept_info_new(void);
/* Sets *table to NULL; does nothing for NULL. */
void kept_info_free(struct kept_info **table);

enum kept_info_result kept_info_find(struct kept_info *table, struct info_claim *claim,
				     uint64_t now_us, struct scratch *out);
void kept_info_put(struct kept_info *table, const struct info_claim *claim, uint64_t now_us,
		   struct slice text);
/* Call it when the client that was asking the servers has disconnected. The next client may then
 * ask. */
void kept_info_give_up(struct kept_info *table, const struct info_claim *claim);

/* Call it when a client has run a command that makes the stored INFO replies outdated, such as
 * FLUSHDB or CONFIG SET. Drops all stored answers. Answers that are still in flight will not be
 * stored. The call affects all pools, because pools can share servers. */
void kept_info_forget(struct kept_info *table);

#endif
