/* notification.h - keyspace notifications, as servers send them and as clients know them.
 *
 * A server names its own number of the pool's database, and whole keys. Clients know that database
 * by another number, and the keys of a prefix as a database of their own.
 *
 * Threads:   any.
 * Ownership: a struct notification borrows from the message.
 * Errors:    none; a message of another form is not a notification.
 */
#ifndef TWINRING_PROXY_REDIS_PUBSUB_NOTIFICATION_H
#define TWINRING_PROXY_REDIS_PUBSUB_NOTIFICATION_H

#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

/* Matches the channels of all notifications. */
#define NOTIFICATION_PATTERN "__*key*@*__:*"

struct notification {
	struct slice channel, text;
	struct slice key, event; /* inside those two; both may continue after the name */
	struct slice digits;	 /* of the database, inside the channel */
	uint64_t database;
};

/* False: the message is not a notification. Those about a hash's fields came with Redis 8.8. */
bool notification_read(struct slice channel, struct slice text, struct notification *out);

/* True if clients of this pool know some notification in another form than servers send it. */
static inline bool notifications_differ(const struct pool_spec *pool)
{
	return pool->redis_db != 0 || pool->database_count > 0;
}

struct notification_form {
	uint32_t database;
	struct scratch channel, text;
};

struct notification_forms {
	struct notification_form *at; /* the most specific first */
	uint32_t count;
};

/* All forms in which clients of `home` may ask for `n`, which a server of database `number` has
 * sent: 0 for a server of `home` itself. */
struct notification_forms notification_forms_new(const struct notification *n,
						 const struct pool_spec *home, uint32_t number);
void notification_forms_free(struct notification_forms *forms);

#endif
