#include "proxy/shared/owed_pops.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <xxhash.h>

#include "common/base/list.h"
#include "common/base/memory.h"

enum { OWED_BUCKETS = 1024 };

struct owed_key {
	LIST_ENTRY(owed_key) entry;
	uint64_t server_id;
	struct slice name;
};

/* The names of the keys are stored after `keys`. */
struct owed_pop {
	uint32_t key_count;
	struct owed_key keys[];
};

LIST_HEAD(owed_bucket, owed_key);

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct owed_bucket buckets[OWED_BUCKETS];
static uint32_t pop_count; /* atomic */

static struct owed_bucket *bucket_of(uint64_t server_id, struct slice key)
{
	return &buckets[XXH3_64bits_withSeed(key.p, key.n, server_id) % OWED_BUCKETS];
}

struct owed_pop *owed_pop_new(uint64_t server_id, const struct slice *keys, uint32_t key_count)
{
	size_t bytes = sizeof(struct owed_pop) + key_count * sizeof(struct owed_key);
	for (uint32_t i = 0; i < key_count; i++) bytes += keys[i].n;
	struct owed_pop *pop = xcalloc(1, bytes);
	char *text = (char *)(pop->keys + key_count);
	pop->key_count = key_count;
	pthread_mutex_lock(&lock);
	for (uint32_t i = 0; i < key_count; i++) {
		struct owed_key *key = &pop->keys[i];
		struct owed_bucket *bucket = bucket_of(server_id, keys[i]);
		key->server_id = server_id;
		key->name = (struct slice){ text, keys[i].n };
		text = mempcpy(text, keys[i].p, keys[i].n);
		LIST_INSERT_HEAD(bucket, key, entry);
	}
	__atomic_add_fetch(&pop_count, 1, __ATOMIC_RELAXED);
	pthread_mutex_unlock(&lock);
	return pop;
}

void owed_pop_free(struct owed_pop *pop)
{
	if (!pop) return;
	pthread_mutex_lock(&lock);
	for (uint32_t i = 0; i < pop->key_count; i++) LIST_REMOVE(&pop->keys[i], entry);
	__atomic_sub_fetch(&pop_count, 1, __ATOMIC_RELAXED);
	pthread_mutex_unlock(&lock);
	free(pop);
}

bool owed_pops_exist(void)
{
	return __atomic_load_n(&pop_count, __ATOMIC_RELAXED) > 0;
}

bool owed_pops_include(uint64_t server_id, const struct slice *keys, uint32_t key_count)
{
	bool found = false;
	pthread_mutex_lock(&lock);
	for (uint32_t i = 0; i < key_count && !found; i++) {
		const struct owed_key *key;
		LIST_FOREACH (key, bucket_of(server_id, keys[i]), entry)
			found |= key->server_id == server_id && slice_eq(key->name, keys[i]);
	}
	pthread_mutex_unlock(&lock);
	return found;
}
