/* size_settings.h - the settings that decide whether a key fits on a server, and how large it is.
 *
 * Settings are objects from names to texts: see size_settings_read_line() for memcached, and
 * redis_settings_read() for Redis. The memory of a Redis has its own check: view/peaks.h.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the objects are the caller's.
 * Errors:    a setting that one of two servers does not report is not compared.
 */
#ifndef TWINRING_AGENT_SERVER_SIZE_SETTINGS_H
#define TWINRING_AGENT_SERVER_SIZE_SETTINGS_H

#include <jansson.h>

#include "common/base/scratch.h"

/* Adds a line of memcached's `stats settings` to `settings`, if that setting is compared. */
void size_settings_read_line(json_t *settings, struct slice line);

/* Adds to the object `worse` each setting that is worse in `settings` than in `old`. Both may be
 * NULL. */
void size_settings_compare(const json_t *settings, const json_t *old, json_t *worse);

/* Appends a text that follows the server's name, with the values of both sides. Appends nothing if
 * `worse` is empty. */
void size_settings_put_worse(const json_t *worse, struct scratch *out);

#endif
