/* utf8.h - decodes UTF-8.
 *
 * Threads:   any; the function is pure.
 * Ownership: the text is borrowed.
 * Errors:    see utf8_decode().
 */
#ifndef TWINRING_COMMON_BASE_UTF8_H
#define TWINRING_COMMON_BASE_UTF8_H

#include <stdint.h>

#include "common/base/slice.h"

struct utf8_char {
	uint32_t code;
	uint32_t bytes;
};

/* Returns the first character of `text`. Both members are 0 if `text` is empty, or does not begin
 * with a character that RFC 3629 allows. That excludes truncated and overlong forms, surrogates,
 * and code points above U+10FFFF. */
struct utf8_char utf8_decode(struct slice text);

#endif
