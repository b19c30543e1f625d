/* database_set.h - the Redis databases that a user may use: the rule `db=`.
 *
 * Threads:   constant once read.
 * Ownership: database_set_fini() frees the numbers. A zeroed set has all databases.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_DATABASE_SET_H
#define TWINRING_COMMON_MODEL_POOL_DATABASE_SET_H

#include <stdint.h>

struct database_set {
	bool is_confined;  /* false: all databases */
	bool lists_others; /* the set has all databases but `numbers` */
	uint32_t count;
	uint64_t *numbers;
};

/* Replaces the set by a list such as "1,2". False: the text is no such list. */
bool database_set_read(struct database_set *set, const char *list);
struct database_set database_set_copy(const struct database_set *set);
void database_set_fini(struct database_set *set);

bool database_set_has(const struct database_set *set, uint64_t number);

#endif
