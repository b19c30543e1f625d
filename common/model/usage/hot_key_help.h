/* hot_key_help.h - advise the option `local_cache` for a hot key, if that would relieve the key's
 * server.
 *
 * The proxy puts only facts into its report, and the program that displays the report builds the
 * advice from them. This is for security. Reports pass through the fleet's shared state, and the
 * advice contains commands for operators to run. If reports contained the advice, anyone who can
 * write to that state could trick operators into running a harmful command.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none; a member that is missing or has a wrong type counts as empty.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_HOT_KEY_HELP_H
#define TWINRING_COMMON_MODEL_USAGE_HOT_KEY_HELP_H

#include "common/model/pool/diagnosis.h"

/* A hot key that clients mostly read. */
struct hot_read {
	const struct pool_spec *pool;
	enum diagnosis_source source;
	struct slice key;
	bool is_truncated; /* `key` is truncated */
};

/* `entry` is the key's entry in the report's list "hot". Add the facts that the advice needs:
 * "local_cache", "protocol" and "is_in_tree". Adds nothing if the pool cannot have a local
 * cache. */
void hot_key_help_add_facts(const struct hot_read *hot, json_t *entry);
/* Returns the advice for an entry from hot_key_help_add_facts(), as a new reference; or NULL. */
json_t *hot_key_help(const json_t *entry);

#endif
