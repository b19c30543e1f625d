/* script_text.h - finds out from its text whether a Lua script reads only the keys in KEYS.
 *
 * It recognizes only one form of script: each Redis call names its command by a literal, each key
 * of a read is written as KEYS[...], and nothing changes KEYS.
 *
 * Threads:   any; the function is pure.
 * Errors:    any other text counts as a script that may read other keys.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_SCRIPT_TEXT_H
#define TWINRING_PROXY_REDIS_TRACKING_SCRIPT_TEXT_H

#include "common/base/slice.h"

bool script_text_reads_only_named_keys(struct slice text);

#endif
