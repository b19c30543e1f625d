/* hidden_channel.h - keep the proxy's own channel from clients.
 *
 * Proxies publish on "twinring:copies" before they send WAIT (server/conn_confirm.h,
 * wait_replicas.c). No client gets these messages, and PUBSUB does not show the channel. Nor does
 * a client get the keyspace notifications of our own keys: each batch of writes causes one.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    none; a reply of another form passes as it is.
 */
#ifndef TWINRING_PROXY_REDIS_HIDDEN_CHANNEL_H
#define TWINRING_PROXY_REDIS_HIDDEN_CHANNEL_H

#include "proxy/core/request.h"

bool channel_is_hidden(struct slice name);

/* `message`: a whole "message" or "pmessage" of a server. */
bool channel_hides_message(struct slice message);

/* True if `message` is a keyspace notification about a key of ours. */
bool channel_hides_notification(struct slice message);

/* The bottom frame's function for a client's PUBSUB CHANNELS and PUBSUB NUMSUB. */
void channel_hide_in_answer(struct frame *f, struct request *req, const struct answer *a);

#endif
