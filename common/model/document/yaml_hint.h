/* yaml_hint.h - name the likely cause of a YAML syntax error.
 *
 * libyaml's error message says what the scanner expected, which seldom tells users what they typed
 * wrong.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_YAML_HINT_H
#define TWINRING_COMMON_MODEL_DOCUMENT_YAML_HINT_H

#include <stdint.h>

#include "common/base/slice.h"

/* Look for common mistakes: a tab, a missing space, an IPv6 address without quotes, or a Unicode
 * character that resembles ASCII. libyaml has failed at `line`, inside a construct that began at
 * `context_line`. Lines count from 1, and 0 means unknown. Returns true if a mistake was found;
 * `out` then has the advice. The advice never quotes a line, because the line may hold a
 * password. */
bool yaml_hint(struct slice text, uint32_t line, uint32_t context_line, char *out, size_t cap);

#endif
