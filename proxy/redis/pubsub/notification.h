/* notification.h - translates keyspace notifications into the form that clients expect.
 *
 * A server's notification names the server's real database, and the whole key. Clients may know
 * that database by another number (option `redis_db`). And the option `databases` can map a
 * database number to a key prefix. For example, if database 1 has the prefix "a:", clients know the
 * server's key "a:x" as "x" in database 1. `databases` can also map a database number to another
 * pool, which clients then reach with SELECT.
 *
 * Threads:   any.
 * Ownership: a struct notification borrows from the message.
 * Errors:    none; a message that cannot be parsed does not count as a notification.
 */
#ifndef TWINRING_PROXY_REDIS_PUBSUB_NOTIFICATION_H
#define TWINRING_PROXY_REDIS_PUBSUB_NOTIFICATION_H

#include "common/base/scratch.h"
#include "proxy/core/server_pool.h"

/* Matches the channels of all notifications. */
#define NOTIFICATION_PATTERN "__*key*@*__:*"

struct notification {
	struct slice channel, text;
	/* These point into `channel` or `text`. Normally `key` is just the key's name, and `event`
	 * is just the event's name. In a notification about the fields of a hash, more text may
	 * follow either name: for example, `key` may be "KEY|FIELDS". */
	struct slice key, event;
	struct slice digits; /* the database's number as text, inside `channel` */
	uint64_t database;
};

/* Parses a message. Returns false if it is not a keyspace notification. This function also parses
 * the notifications about the fields of a hash (__subkey...), which came with Redis 8.8. */
bool notification_read(struct slice channel, struct slice text, struct notification *out);

/* True if notifications may need translating for the clients of this pool. */
bool notifications_differ(const struct snapshot_view *view, const struct pool_spec *home);

struct notification_form {
	uint32_t database; /* as the channel names it */
	uint32_t selected; /* the number by which SELECT leads to the key */
	struct scratch channel, text;
};

struct notification_forms {
	struct notification_form *at; /* the most specific first */
	uint32_t count;
};

/* Returns all forms in which clients may expect the notification `n`. A form is a channel name and
 * a message text. `home` is the pool that the clients connect to. If `n` comes from a server of
 * `home`, `number` is 0. If `n` comes from another pool, `number` is the database that clients
 * SELECT to reach that pool. */
struct notification_forms notification_forms_new(const struct notification *n,
						 const struct pool_spec *home, uint32_t number);
void notification_forms_free(struct notification_forms *forms);

#endif
