/* size_settings.h - compares some settings of a new server with those of a pool's old servers.
 * These settings decide whether a server accepts a large value, and how much memory each key takes.
 *
 * A server's settings are a JSON object that maps names to strings. They come from
 * size_settings_read_line() for memcached, and from redis_settings_read() for Redis. The memory
 * limit of a Redis has its own check: view/peaks.h.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the objects are the caller's.
 * Errors:    a setting is compared only if both servers report it.
 */
#ifndef TWINRING_AGENT_SERVER_SIZE_SETTINGS_H
#define TWINRING_AGENT_SERVER_SIZE_SETTINGS_H

#include <jansson.h>

#include "common/base/scratch.h"

/* Adds a line of memcached's `stats settings` to `settings`, if that setting is compared. */
void size_settings_read_line(json_t *settings, struct slice line);

/* Adds to the object `worse` each setting that is worse in `settings` than in `old`. `settings` and
 * `old` may be NULL. */
void size_settings_compare(const json_t *settings, const json_t *old, json_t *worse);

/* Appends a description of the worse settings, with the new and the old values. The text is meant
 * to follow the server's name. Appends nothing if `worse` is empty. */
void size_settings_put_worse(const json_t *worse, struct scratch *out);

#endif
