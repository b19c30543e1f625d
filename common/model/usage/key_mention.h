/* key_mention.h - names a client's key in a message, so that the web page can hide the name.
 *
 * A mention has the form: key "NAME". NAME is printable ASCII, and has no quotation mark.
 *
 * Threads:   any; there is no state.
 * Ownership: the caller keeps all arguments.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_KEY_MENTION_H
#define TWINRING_COMMON_MODEL_USAGE_KEY_MENTION_H

#include <jansson.h>

#include "common/base/scratch.h"

/* Appends a mention. It has at most about `max` characters of the name. */
void key_mention_put(struct scratch *out, struct slice key, size_t max);

/* Replaces each mention in the strings of `doc` with: key (hidden). That includes a mention whose
 * end was cut off. The value of each member "key" is hidden too. */
void key_mentions_hide(json_t *doc);

#endif
