/* subscriptions.h - the channels and patterns of one client of a Sentinel listener.
 *
 * Threads:   main only.
 * Ownership: names are copied. Zero the struct to begin.
 * Errors:    are replies.
 */
#ifndef TWINRING_PROXY_SENTINEL_SUBSCRIPTIONS_H
#define TWINRING_PROXY_SENTINEL_SUBSCRIPTIONS_H

#include "proxy/redis/reply.h"

struct event_subscription {
	struct scratch name;
	bool is_pattern;
};

struct subscriptions {
	struct event_subscription *items;
	uint32_t count;
};

/* Answer SUBSCRIBE or PSUBSCRIBE. */
void subscriptions_add(struct subscriptions *s, struct local_reply *a);
/* Answer UNSUBSCRIBE or PUNSUBSCRIBE. */
void subscriptions_remove(struct subscriptions *s, struct local_reply *a);
/* Append the message once for each subscription that matches. `resp` is 2 or 3. */
void subscriptions_deliver(const struct subscriptions *s, uint8_t resp, struct slice channel,
			   struct slice message, struct scratch *out);
/* Append the commands that make these subscriptions. Returns their number. */
uint8_t subscriptions_put_commands(const struct subscriptions *s, struct scratch *out);
void subscriptions_fini(struct subscriptions *s);

#endif
