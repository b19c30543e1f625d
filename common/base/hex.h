/* hex.h - converts bytes to hexadecimal digits and back, with OpenSSL.
 *
 * Threads:   any.
 * Ownership: the caller owns all buffers.
 * Errors:    see hex_decode().
 */
#ifndef TWINRING_COMMON_BASE_HEX_H
#define TWINRING_COMMON_BASE_HEX_H

#include "common/base/scratch.h"

/* Writes 2 * n lowercase digits and a NUL. */
void hex_encode(const void *bytes, size_t n, char *digits_out);
/* Appends 2 * n lowercase digits. */
void hex_put(struct scratch *out, const void *bytes, size_t n);
/* Returns the digits as a new JSON string. */
json_t *hex_json(struct slice bytes);
/* Writes digits.n / 2 bytes. Accepts both cases. Returns false if the number of digits is odd, or
 * if `digits` has any other character. */
bool hex_decode(struct slice digits, void *bytes_out);

#endif
