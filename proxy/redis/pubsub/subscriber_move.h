/* subscriber_move.h - a subscriber goes to a new process, and gets each message exactly once.
 *
 * The two processes talk on a channel of the servers that only this subscriber's move uses:
 *
 * 1. The old process subscribes to that channel, and hands the client over. It keeps the client's
 *    subscriptions, and records their messages.
 * 2. The new process subscribes to everything. Then it publishes CUT on every server; in a
 *    Redis Cluster on one, which passes it on.
 * 3. A server sends both processes its messages in the same order. Those before its CUT are the old
 *    process's to record. The new process keeps those behind it.
 * 4. When every server has sent CUT, the old process publishes its record as REST. The client gets
 *    REST, then what the new process has kept, and then messages as they come.
 *
 * Threads:   the worker's own.
 * Ownership: the subscriber's, until subscriber_move_free().
 * Errors:    pubsub.c closes a subscriber whose move fails or takes too long.
 */
#ifndef TWINRING_PROXY_REDIS_PUBSUB_SUBSCRIBER_MOVE_H
#define TWINRING_PROXY_REDIS_PUBSUB_SUBSCRIBER_MOVE_H

#include "proxy/session/client_state.h"

#define MOVE_CUT  "cut"
#define MOVE_REST "rest"
enum { MOVE_US = 10000000, MOVE_CHANNEL_BYTES = 48 };

enum move_step {
	MOVE_PREPARES,	 /* old process: the client is still here */
	MOVE_RECORDS,	 /* old process: the client has gone */
	MOVE_SUBSCRIBES, /* new process */
	MOVE_AWAITS,	 /* new process: CUT is published */
};

struct subscriber_move {
	uint64_t token;
	char channel[MOVE_CHANNEL_BYTES];
	enum move_step step;
	bool has_rest;
	uint64_t *cut; /* [cut_count]: the feeds that have brought CUT */
	uint32_t cut_count;
	struct scratch rest, kept; /* messages, each behind its length */
	struct io_timer timer;	   /* the owner's */
};

/* `token`: 0 in the old process, which generates one. */
struct subscriber_move *subscriber_move_new(uint64_t token);
void subscriber_move_free(struct subscriber_move *m);

bool subscriber_move_is_cut(const struct subscriber_move *m, uint64_t feed);
/* A message on the move's own channel has come by this feed. */
void subscriber_move_on_word(struct subscriber_move *m, uint64_t feed, struct slice text);
/* A message for the subscriber has come. Keeps it if it is this process's. False: too much. */
bool subscriber_move_keep(struct subscriber_move *m, uint64_t feed, struct slice message);
/* Old process: publish REST at `d`. A worker that is told to stop waits for the answer. */
void subscriber_move_send_rest(const struct subscriber_move *m, struct dest *d);
/* New process: publish CUT at `d`. `on_failure` is called if the old process has not heard it. */
typedef void move_failure_fn(struct worker *w, const char *channel);
void subscriber_move_send_cut(const struct subscriber_move *m, struct dest *d,
			      move_failure_fn *on_failure);
/* New process: give the client all that was recorded and kept. That may close it. */
void subscriber_move_deliver(const struct subscriber_move *m, struct client_conn *c);

#endif
