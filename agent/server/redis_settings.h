/* redis_settings.h - finds the settings in which a new Redis server differs from the pool's
 * existing servers.
 *
 * Clients may have changed any setting of the existing servers with CONFIG SET, and a new server
 * would not have that change. So all settings are compared, except these:
 * - settings that depend on the host, or belong to replication;
 * - settings that only one of the two Redis versions has.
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

/* Parse a reply to `CONFIG GET *`. Returns an object that maps the names of the compared settings
 * to their values. */
json_t *redis_settings_read(struct slice reply);

/* Adds to the object `names` each setting whose value differs between `a` and `b`. */
void redis_settings_compare(json_t *a, const json_t *b, json_t *names);

/* Appends the names in alphabetical order: "hz, maxmemory". The values are left out, because they
 * may be secret. */
void redis_settings_put_names(json_t *names, struct scratch *out);

#endif
