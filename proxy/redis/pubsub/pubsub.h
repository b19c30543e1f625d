/* pubsub.h - Redis clients that subscribe to channels, and messages for them.
 *
 * Each worker has one connection to each server of a pool for this (a feed), whatever the number of
 * its subscribers, and subscribes to every channel on every server. So a message reaches them
 * whichever server it was published on: nobody misses one because the ring changes, or because
 * another proxy still has the old one. A message is published on one server only, and that is the
 * same for all messages of a channel while it is up, so they keep their order. In a Redis Cluster
 * each channel has one node instead: see channel_home.h.
 *
 * A subscriber gets every message, or is closed, as with one Redis. It is closed when a feed
 * breaks, and when a feed begins at a server that may have taken messages already.
 *
 * Threads:   the worker's own.
 * Ownership: a hub (one for each pool with subscribers) is the worker's; a subscriber, the
 * client's. Errors:    are replies. A client that reads too slowly is closed, as Redis does.
 */
#ifndef TWINRING_PROXY_REDIS_PUBSUB_PUBSUB_H
#define TWINRING_PROXY_REDIS_PUBSUB_PUBSUB_H

#include "proxy/session/client_state.h"

/* SUBSCRIBE, UNSUBSCRIBE and their like. The answer comes when each server that can be reached has
 * confirmed. Until then the client has HOLD_SUBSCRIBING, and the new channels' messages are kept.
 */
void client_subscribe(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* For a client with HOLD_SUBSCRIBING. True if `cmd` is another such command, and may start now.
 * Clients such as Celery subscribe without waiting for the answer, and then expect a message. */
bool client_may_add_change(struct client_conn *c, const struct command *cmd);

/* PUBLISH, SPUBLISH and PUBSUB: to one server. */
void client_publish(struct client_conn *c, const struct route *entry, const struct command *cmd);

/* A client with subscriptions that speaks RESP2 may only change them, or leave, as it could not
 * tell a message from a reply. True: the command is answered. */
bool client_answer_subscribed(struct client_conn *c, const struct command *cmd);

bool client_has_channel(const struct client_conn *c, struct slice name);

/* Forget all its subscriptions. */
void client_end_subscriptions(struct client_conn *c);

/* For a client that goes on in another process: append the commands that subscribe it again, and
 * return how many they are. */
uint8_t client_put_subscriptions(const struct client_conn *c, struct scratch *out);

/* For subscriber_move.h. All three accept a client that is no subscriber. */
/* The old process asks in each turn, until the servers are ready for the move. */
bool subscriber_may_leave(struct client_conn *c);
/* The client goes now. Returns the token for the new process; 0: there is none. */
uint64_t subscriber_leave(struct client_conn *c);
/* The new process calls this before it reads the commands of client_put_subscriptions(). */
void subscriber_arrive(struct client_conn *c, uint64_t token);

/* The worker has another snapshot: connect to new servers, leave those that are gone. `old` is the
 * view before. */
void pubsub_adopt(struct worker *w, struct snapshot_view *old);
/* The worker ends, and has no clients any more. */
void pubsub_close(struct worker *w);

#endif
