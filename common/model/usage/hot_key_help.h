/* hot_key_help.h - says whether the option `local_cache` would take a hot key off its server.
 *
 * The proxy records facts in its report. The reader of the report makes the advice from them. So
 * operators are never shown a command that somebody could have written into the fleet's shared
 * state.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    as figure.h.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_HOT_KEY_HELP_H
#define TWINRING_COMMON_MODEL_USAGE_HOT_KEY_HELP_H

#include "common/model/pool/diagnosis.h"

/* A hot key that clients mostly read. */
struct hot_read {
	const struct pool_spec *pool;
	enum diagnosis_source source;
	struct slice key;
	bool is_cut; /* `key` is truncated */
};

/* Add "local_cache", "protocol" and "is_in_tree" to the key's entry in the list "hot", unless the
 * pool cannot use the option. */
void hot_key_help_note(const struct hot_read *hot, json_t *entry);
/* The advice for such an entry: a new reference. NULL: there is none. */
json_t *hot_key_help(const json_t *entry);

#endif
