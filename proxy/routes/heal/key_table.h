/* key_table.h - a number for each of many keys, which are known by their digests alone.
 *
 * Threads:   one owner.
 * Ownership: a zeroed table is empty; key_table_fini() frees its memory.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_KEY_TABLE_H
#define TWINRING_PROXY_ROUTES_HEAL_KEY_TABLE_H

#include "common/base/slice.h"

struct key_table {
	struct key_table_slot *slots;
	uint32_t count, capacity;
};

uint64_t key_table_digest(struct slice key);
/* 0: the table has no such key. */
uint32_t key_table_get(const struct key_table *t, uint64_t digest);
/* `number` is not 0. */
void key_table_put(struct key_table *t, uint64_t digest, uint32_t number);
/* Forget the keys whose number is at most `number`. */
void key_table_drop_up_to(struct key_table *t, uint32_t number);
void key_table_fini(struct key_table *t);

#endif
