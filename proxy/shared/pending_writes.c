#include "proxy/shared/pending_writes.h"

#include <pthread.h>
#include <stdlib.h>

#include "common/base/list.h"
#include "common/base/memory.h"

enum { PENDING_BUCKETS = 4096 };

struct pending_key {
	LIST_ENTRY(pending_key) entry;
	uint64_t digest, client, came_us, server;
	bool may_be_dropped;
};

struct pending_write {
	uint32_t key_count;
	struct pending_key keys[];
};

LIST_HEAD(pending_bucket, pending_key);

uint32_t pending_write_count;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct pending_bucket buckets[PENDING_BUCKETS];

struct pending_write *pending_write_new(const struct write_ticket *write)
{
	struct pending_write *pending =
	    xmalloc(sizeof(*pending) + write->key_count * sizeof(pending->keys[0]));
	pending->key_count = write->key_count;
	pthread_mutex_lock(&lock);
	for (uint32_t i = 0; i < write->key_count; i++) {
		struct pending_key *key = &pending->keys[i];
		*key = (struct pending_key){ .digest = write->keys[i],
					     .came_us = write->came_us,
					     .server = write->server,
					     .client = write->client,
					     .may_be_dropped = write->may_be_dropped };
		LIST_INSERT_HEAD(&buckets[key->digest % PENDING_BUCKETS], key, entry);
	}
	__atomic_add_fetch(&pending_write_count, 1, __ATOMIC_RELAXED);
	pthread_mutex_unlock(&lock);
	return pending;
}

void pending_write_free(struct pending_write **pending)
{
	if (*pending == NULL) return;
	pthread_mutex_lock(&lock);
	for (uint32_t i = 0; i < (*pending)->key_count; i++)
		LIST_REMOVE(&(*pending)->keys[i], entry);
	__atomic_sub_fetch(&pending_write_count, 1, __ATOMIC_RELAXED);
	pthread_mutex_unlock(&lock);
	free(*pending);
	*pending = NULL;
}

static bool key_is_preceded(uint64_t digest, const struct write_ticket *write)
{
	const struct pending_key *key = NULL;
	LIST_FOREACH (key, &buckets[digest % PENDING_BUCKETS], entry)
		if (key->digest == digest && key->came_us < write->came_us &&
		    (key->server == ANY_SERVER || key->server == write->server) &&
		    key->client != write->client && !(key->may_be_dropped && write->may_be_dropped))
			return true;
	return false;
}

bool pending_writes_precede(const struct write_ticket *write)
{
	bool is_preceded = false;
	pthread_mutex_lock(&lock);
	for (uint32_t i = 0; i < write->key_count && !is_preceded; i++)
		is_preceded = key_is_preceded(write->keys[i], write);
	pthread_mutex_unlock(&lock);
	return is_preceded;
}
