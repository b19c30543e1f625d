/* redis_version.h - the version of a Redis server as one number, which is larger for newer
 * versions.
 *
 * The number encodes the field redis_version of INFO. 0 means that the version is not known.
 *
 * Threads:   any; the functions are pure.
 * Errors:    the result is 0 if the reply cannot be parsed.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_VERSION_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_VERSION_H

#include <stdint.h>

#include "common/base/slice.h"

enum { REDIS_VERSION_BYTES = 16 };

/* `reply` must be complete and valid. */
uint32_t redis_version_of_hello(struct slice reply);
uint32_t redis_version_of_info(struct slice reply);
/* True if the minor version of `text`, such as "8.14.0", is later than the one that
 * resp_commands.def describes. For Valkey, `text` is Valkey's own version. */
bool redis_version_is_newer_than_table(struct slice text, bool is_valkey);
/* Format the version as in "8.8.0". */
void redis_version_text(uint32_t version, char out[REDIS_VERSION_BYTES]);

#endif
