/* found_keys.h - were the sampled keys of one pool found on the servers where the proxy's
 * configuration file expects them?
 *
 * A "place" is the index of a server in the pool. Servers that are really the same process and
 * database share one place. A key is "in place" if it was found where the proxy would look for it.
 *
 * Threads:   one.
 * Ownership: the keys point into the samples of the `struct checkup`.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_FOUND_KEYS_H
#define TWINRING_AGENT_CTL_DOCTOR_FOUND_KEYS_H

#include "agent/ctl/doctor/checkup.h"

enum key_class {
	KEY_IN_PLACE,
	KEY_OF_OTHER_POOL, /* another pool in the file expects the key on this server */
	KEY_LEFTOVER,	   /* written while a server was out of the ring (leftovers.h) */
	KEY_UNEXPLAINED,
	KEY_CLASS_MAX
};

/* `place` is where the key was found. `owner` is the place where the ring puts it. */
struct found_key {
	struct slice name;
	uint32_t place, owner;
	enum key_class class;
	bool is_routed; /* the file's routes can send the key to this pool */
	bool is_shared; /* another pool, with a different ring, expects the key on this server */
};

static inline bool found_key_is_misplaced(const struct found_key *k)
{
	return k->class == KEY_LEFTOVER || k->class == KEY_UNEXPLAINED;
}

/* True if the proxy would look for the key on a server of this pool. */
static inline bool found_key_has_owner(const struct found_key *k)
{
	return k->is_routed && k->owner != RING_NONE;
}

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

/* Returns the place where `ring` puts the key, or RING_NONE. `ring` must be built from the pool's
 * servers. */
uint32_t found_keys_place(const struct found_keys *keys, const struct ring *ring, struct slice key);

/* Select keys for which the callback `takes` returns true: at most a few thousand, spread over all
 * servers. That is enough to compare rings. The caller frees the result with found_keys_fini(). */
struct found_keys found_keys_select(const struct found_keys *keys,
				    bool (*takes)(const struct found_key *key));

/* True if fewer than two servers of the pool were sampled. */
bool found_keys_show_one_server(const struct found_keys *keys);
/* A ring "finds" a key if it maps the key to the server on which the key was sampled. True if
 * `ring` "fits" the keys, that is, if it finds clearly more keys than an unrelated ring would find
 * by chance. */
bool found_keys_fit(const struct found_keys *keys, const struct ring *ring);

#endif
