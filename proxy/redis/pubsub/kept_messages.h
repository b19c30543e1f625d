/* kept_messages.h - messages that a subscriber cannot get yet, in the order of their arrival.
 *
 * Each message is preceded by its length, in native byte order: the list stays on one host.
 *
 * Ownership: the list is a scratch of the caller.
 */
#ifndef TWINRING_PROXY_REDIS_PUBSUB_KEPT_MESSAGES_H
#define TWINRING_PROXY_REDIS_PUBSUB_KEPT_MESSAGES_H

#include "common/base/scratch.h"

enum { KEPT_BYTES_MAX = 8 * 1024 * 1024 }; /* Redis' soft limit for a subscriber's output */

static inline void kept_messages_add(struct scratch *list, struct slice message)
{
	const uint32_t n = (uint32_t)message.n;
	scratch_put(list, (const char *)&n, sizeof(n));
	scratch_puts(list, message);
}

/* Returns the message at the offset *at, and advances *at. The result is empty at the end of the
 * list, and if the list is damaged. */
static inline struct slice kept_messages_next(struct slice list, size_t *at)
{
	uint32_t n = 0;
	if (list.n - *at <= sizeof(n)) return (struct slice){ 0 };
	memcpy(&n, list.p + *at, sizeof(n));
	if (n > list.n - *at - sizeof(n)) return (struct slice){ 0 };
	*at += sizeof(n) + n;
	return (struct slice){ list.p + *at - n, n };
}

#endif
