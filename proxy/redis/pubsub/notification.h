/* notification.h - translates keyspace notifications from the server's form to the clients'.
 *
 * A server's notification has its own number for the pool's database, and the whole key. Clients
 * may know that database by another number. And with the option `databases`, they see the keys of a
 * prefix as a separate database, without the prefix.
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
	/* Point into `channel` or `text`; both may extend beyond the name. */
	struct slice key, event;
	struct slice digits; /* the database's number, inside the channel */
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

/* All forms in which clients of the pool `home` may subscribe to `n`. `number` is the clients'
 * number for the database of the server that sent `n`; it is 0 for a server of `home` itself. */
struct notification_forms notification_forms_new(const struct notification *n,
						 const struct pool_spec *home, uint32_t number);
void notification_forms_free(struct notification_forms *forms);

#endif
