/* subscriber_move.h - hands a subscriber over to a new proxy process, so that it gets each message
 * exactly once.
 *
 * The two processes talk on a pub/sub channel that is used only for this subscriber's move. A feed
 * is a connection on which one server delivers messages.
 *
 * - Step 1: the old process subscribes to that channel, and hands the client over. It keeps the
 *   client's subscriptions, and records their messages.
 * - Step 2: the new process subscribes to everything. Then it publishes the word CUT on every
 *   server. In a Redis Cluster it uses one node, which passes the word on.
 * - Step 3: a server sends its messages to both processes in the same order. The old process
 *   records the messages before that server's CUT, and the new process keeps those after it.
 * - Step 4: when every server has delivered CUT, the old process publishes its recorded messages as
 *   REST. The client gets REST, then the messages that the new process has kept, and then new
 *   messages as they come.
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
	uint64_t *cut; /* the `cut_count` feeds that have delivered CUT */
	uint32_t cut_count;
	struct scratch rest, kept; /* messages, each preceded by its length */
	struct io_timer timer;	   /* for the use of pubsub.c */
};

/* `token` is 0 in the old process, which generates one. */
struct subscriber_move *subscriber_move_new(uint64_t token);
void subscriber_move_free(struct subscriber_move *m);

bool subscriber_move_is_cut(const struct subscriber_move *m, uint64_t feed);
/* Handle a message that this feed has delivered on the move's own channel. */
void subscriber_move_on_word(struct subscriber_move *m, uint64_t feed, struct slice text);
/* Handle a message for the subscriber. Keeps it if this process is responsible for it. Returns
 * false if too many bytes are kept. */
bool subscriber_move_keep(struct subscriber_move *m, uint64_t feed, struct slice message);
/* Old process: publish REST at `d`. A worker that is told to stop waits for the answer. */
void subscriber_move_send_rest(const struct subscriber_move *m, struct dest *d);
/* New process: publish CUT at `d`. `on_failure` is called if the old process has not received
 * it. */
typedef void move_failure_fn(struct worker *w, const char *channel);
void subscriber_move_send_cut(const struct subscriber_move *m, struct dest *d,
			      move_failure_fn *on_failure);
/* New process: give the client all recorded and kept messages. That may close the client. */
void subscriber_move_deliver(const struct subscriber_move *m, struct client_conn *c);

#endif
