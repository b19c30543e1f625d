/* redis_settings.h - the settings in which a new Redis server differs from those of its pool.
 *
 * Nobody knows which settings clients have changed with CONFIG SET. So all are compared, with two
 * exceptions: settings of the host or of replication, and settings that only one of the two Redis
 * versions has.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller releases what redis_settings_read() returns.
 * Errors:    NULL stands for settings that are not known. A comparison with NULL finds no
 *            difference.
 */
#ifndef TWINRING_AGENT_SERVER_REDIS_SETTINGS_H
#define TWINRING_AGENT_SERVER_REDIS_SETTINGS_H

#include <jansson.h>

#include "common/base/scratch.h"

#define REDIS_EVENTS_SETTING "notify-keyspace-events"

enum { REDIS_SETTINGS_SAMPLES = 8 }; /* this many of the pool's servers are asked */

/* `reply`: to `CONFIG GET *`. Returns an object from names to values. */
json_t *redis_settings_read(struct slice reply);

/* Adds to the object `names` each setting that has another value in `a` than in `b`. */
void redis_settings_compare(json_t *a, const json_t *b, json_t *names);

/* Appends the names in alphabetical order: "hz, maxmemory". It leaves out the values, because they
 * may be secret. */
void redis_settings_put_names(json_t *names, struct scratch *out);

#endif
