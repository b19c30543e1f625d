/* hidden_channel.h - hides our own channels, our own keys and the moves of keys from subscribers.
 *
 * Proxies publish on "twinring:copies" before they send WAIT (server/conn/conn_confirm.h,
 * wait_replicas.c). Scripts that move keys publish on "twinring:quiet" when they begin and end. No
 * client gets these messages, and PUBSUB does not show the channels. Nor does a client get the
 * keyspace notifications of our own keys, or those that such a script causes.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    none; a reply of another form passes as it is.
 */
#ifndef TWINRING_PROXY_REDIS_PUBSUB_HIDDEN_CHANNEL_H
#define TWINRING_PROXY_REDIS_PUBSUB_HIDDEN_CHANNEL_H

#include "common/model/pool/own_names.h"
#include "proxy/core/request.h"

bool channel_is_hidden(struct slice name);

/* True if a subscription to `name` may get keyspace notifications. Its connection then has to
 * subscribe to REDIS_QUIET_CHANNEL first. */
bool channel_may_notify(struct slice name, bool is_pattern);

/* Returns true if clients must not get the message. Call it for each whole message of a connection,
 * in order. It keeps in *is_quiet whether a script that moves keys is running. */
bool channel_hides_message(struct slice message, bool *is_quiet);

/* The reply callback for a client's PUBSUB CHANNELS and PUBSUB NUMSUB. */
void channel_hide_in_answer(struct frame *f, struct request *req, const struct answer *a);

#endif
