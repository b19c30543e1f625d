/* found_keys.h - the sampled keys of one pool: where each is, and where the file expects it.
 *
 * Threads:   one.
 * Ownership: the keys borrow from the checkup.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_FOUND_KEYS_H
#define TWINRING_AGENT_CTL_DOCTOR_FOUND_KEYS_H

#include "agent/ctl/doctor/checkup.h"

enum key_class {
	KEY_IN_PLACE,
	KEY_OF_OTHER_POOL, /* another pool of the file expects it on this server */
	KEY_LEFTOVER,	   /* see leftovers.h */
	KEY_UNEXPLAINED,
	KEY_CLASS_MAX
};

/* `place`: the server that has the key. `owner`: the server where the ring puts it. Both are values
 * of checked_pool.places. */
struct found_key {
	struct slice name;
	uint32_t place, owner;
	enum key_class class;
	bool is_routed; /* the file's routes can lead it to this pool */
	bool is_shared; /* it is in place for a pool with another ring, too */
};

struct found_keys {
	const struct checked_pool *pool;
	struct found_key *items;
	size_t count;
};

/* Classify the sampled keys. The class KEY_LEFTOVER is set only later, by leftovers_mark(). The
 * pool must have a ring. */
void found_keys_init(struct found_keys *keys, const struct checkup *c,
		     const struct checked_pool *pool);
void found_keys_fini(struct found_keys *keys);

/* Where a ring of the pool's servers puts the key; RING_NONE: nowhere. */
uint32_t found_keys_place(const struct found_keys *keys, const struct ring *ring, struct slice key);

/* Up to a few thousand of the keys that `takes` accepts, from all servers: enough to compare rings.
 * The caller frees the result with found_keys_fini(). */
struct found_keys found_keys_select(const struct found_keys *keys,
				    bool (*takes)(const struct found_key *key));

/* True if fewer than two servers of the pool were sampled. */
bool found_keys_show_one_server(const struct found_keys *keys);
/* True if `ring` puts clearly more keys on their actual servers than an unrelated ring would by
 * chance. */
bool found_keys_fit(const struct found_keys *keys, const struct ring *ring);

#endif
