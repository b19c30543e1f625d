/* script_text.h - analyzes a Lua script's text, to find out whether the script reads only the keys
 * in KEYS.
 *
 * The answer is yes only if all of this is true:
 * - Each Redis call names its command by a string literal.
 * - Each key of a read command is written as KEYS[...].
 * - Nothing changes KEYS.
 *
 * Threads:   any; the function is pure.
 * Errors:    a script that cannot be analyzed is assumed to read other keys too.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_SCRIPT_TEXT_H
#define TWINRING_PROXY_REDIS_TRACKING_SCRIPT_TEXT_H

#include "common/base/slice.h"

bool script_text_reads_only_named_keys(struct slice text);

#endif
