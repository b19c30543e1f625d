/* hidden_channel.h - hides Twinring's internal pub/sub traffic from subscribers.
 *
 * Twinring uses channels of its own. Proxies publish on "twinring:confirm:ID" after writes, and
 * on "twinring:copies" before they send WAIT (server/conn/proof.h, wait_replicas.c). Each script
 * that moves keys between servers announces its start and its end on "twinring:quiet"
 * (REDIS_QUIET_CHANNEL). No client gets these messages, and PUBSUB does not show the channels.
 *
 * Two kinds of keyspace notification are hidden too: those about Twinring's internal keys, and
 * those caused by the scripts that move keys.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    none; a reply of an unexpected form is passed on unchanged.
 */
#ifndef TWINRING_PROXY_REDIS_PUBSUB_HIDDEN_CHANNEL_H
#define TWINRING_PROXY_REDIS_PUBSUB_HIDDEN_CHANNEL_H

#include "common/model/pool/own_names.h"
#include "proxy/core/request.h"

bool channel_is_hidden(struct slice name);

/* True if a subscription to `name` may get keyspace notifications. The proxy must then subscribe to
 * REDIS_QUIET_CHANNEL first. Messages on REDIS_QUIET_CHANNEL show when a script is moving keys, so
 * that the proxy can hide the notifications that the script causes. */
bool channel_may_notify(struct slice name, bool is_pattern);

/* Returns true if clients must not get the message. Call it for each complete message that arrives
 * on a server connection, in order. *is_quiet keeps state between these calls: it is true while a
 * script that moves keys is running. */
bool channel_hides_message(struct slice message, bool *is_quiet);

/* The reply callback for a client's PUBSUB CHANNELS and PUBSUB NUMSUB. It removes the hidden
 * channels from the reply. */
void channel_hide_in_answer(struct frame *f, struct request *req, const struct answer *a);

#endif
