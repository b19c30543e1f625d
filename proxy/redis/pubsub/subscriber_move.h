/* subscriber_move.h - hands a subscribed client over to a new proxy process, for example in an
 * upgrade. The client gets each message exactly once.
 *
 * One such handover is called a move. For each move, the two processes talk on a separate pub/sub
 * channel, the move's channel. A feed is a connection on which one server delivers messages.
 *
 * - Step 1: the old process subscribes to the move's channel, and hands the client over. The old
 *   process stays subscribed to the client's channels, and records their messages.
 * - Step 2: the new process subscribes to the move's channel and to all the client's channels. Then
 *   it publishes the marker CUT to the move's channel, on every server. In a Redis Cluster it
 *   publishes on only one node, which passes CUT on to the others.
 * - Step 3: a server sends its messages to both processes in the same order. So CUT divides that
 *   server's messages: the old process records those that come before CUT, and the new process
 *   keeps those that come after CUT.
 * - Step 4: when every server has delivered CUT, the old process publishes its recorded messages in
 *   one message, called REST. The new process gives the client first the messages from REST, then
 *   the messages that it has kept itself, and then new messages as they come.
 *
 * Threads:   the worker's own.
 * Ownership: the subscriber owns its struct subscriber_move, until subscriber_move_free().
 * Errors:    pubsub.c closes a subscriber whose move fails or takes too long.
 */
#ifndef TWINRING_PROXY_REDIS_PUBSUB_SUBSCRIBER_MOVE_H
#define TWINRING_PROXY_REDIS_PUBSUB_SUBSCRIBER_MOVE_H

#include "proxy/session/client_state.h"

#define MOVE_CUT  "cut"
#define MOVE_REST "rest"
enum { MOVE_US = 10000000, MOVE_CHANNEL_BYTES = 48 };

enum move_step {
	MOVE_PREPARES,	 /* old process: it still has the client */
	MOVE_RECORDS,	 /* old process: it has handed the client over, and records messages */
	MOVE_SUBSCRIBES, /* new process: it is subscribing */
	MOVE_AWAITS,	 /* new process: it has published CUT, and waits for REST */
};

struct subscriber_move {
	uint64_t token;
	char channel[MOVE_CHANNEL_BYTES];
	enum move_step step;
	bool has_rest;
	uint64_t *cut; /* the ids of the feeds that have delivered CUT; `cut_count` entries */
	uint32_t cut_count;
	/* `rest` has the messages that came in REST. `kept` has the messages that this process has
	 * recorded or kept itself. Both are lists of kept_messages.h. */
	struct scratch rest, kept;
	struct io_timer timer; /* for the use of pubsub.c */
};

/* `token` identifies the move, and is part of its channel's name. The old process passes 0, and
 * this function then generates a token. The new process passes the token that the old process has
 * generated. */
struct subscriber_move *subscriber_move_new(uint64_t token);
void subscriber_move_free(struct subscriber_move *m);

bool subscriber_move_is_cut(const struct subscriber_move *m, uint64_t feed);
/* Handle CUT or REST, which the feed `feed` has delivered on the move's own channel. */
void subscriber_move_on_word(struct subscriber_move *m, uint64_t feed, struct slice text);
/* Handle a message for the subscriber. The old process keeps a message that comes before the feed's
 * CUT. The new process keeps a message that comes after that CUT. Returns false if the kept
 * messages would exceed their limit. */
bool subscriber_move_keep(struct subscriber_move *m, uint64_t feed, struct slice message);
/* Old process: publish REST on the server `d`. The worker does not exit before the server has
 * answered. */
void subscriber_move_send_rest(const struct subscriber_move *m, struct dest *d);
/* New process: publish CUT on the server `d`. `on_failure` is called if the PUBLISH fails, or does
 * not reach both processes. */
typedef void move_failure_fn(struct worker *w, const char *channel);
void subscriber_move_send_cut(const struct subscriber_move *m, struct dest *d,
			      move_failure_fn *on_failure);
/* New process: give the client all recorded and kept messages. That may close the client. */
void subscriber_move_deliver(const struct subscriber_move *m, struct client_conn *c);

#endif
