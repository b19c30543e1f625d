/* scratch.h - a byte buffer that grows, and text, numbers and JSON in it.
 *
 * Threads:   one owner.
 * Ownership: a zeroed struct scratch is an empty buffer; scratch_fini() frees its memory.
 * Errors:    none; out of memory aborts. Callers limit how much they write.
 */
#ifndef TWINRING_COMMON_BASE_SCRATCH_H
#define TWINRING_COMMON_BASE_SCRATCH_H

#include <jansson.h>

#include "common/base/slice.h"

struct scratch {
	char *p;
	size_t n;   /* bytes written   */
	size_t cap; /* bytes allocated */
};

static inline void scratch_clear(struct scratch *s)
{
	s->n = 0;
}

/* Make room for `more` bytes and return their place. The caller writes there and adds to s->n.
 * Pointers into the buffer from before the call are invalid. */
char *scratch_reserve(struct scratch *s, size_t more);
void scratch_put(struct scratch *s, const void *p, size_t n);
void scratch_printf(struct scratch *s, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Decimal digits without printf's cost. */
void scratch_put_u64(struct scratch *s, uint64_t v);
/* Read a number: `digits` are decimal digits and nothing else. False: they are not, or the number
 * needs more than 64 bits. */
bool slice_number(struct slice digits, uint64_t *number_out);
/* The number that follows the first `name` in `text`, as in "STAT pid 17". False: there is none. */
bool slice_number_after(struct slice text, const char *name, uint64_t *number_out);

/* Patterns as Redis has them: * ? [a-z] [^a] \x. */
enum glob_case { GLOB_EXACT, GLOB_ANY_CASE };
bool glob_matches(struct slice pattern, struct slice text, enum glob_case letters);

/* Append bytes as printable ASCII, with \xNN for all others; at most about `max` characters. */
void scratch_put_printable(struct scratch *s, struct slice bytes, size_t max);
/* Replace each byte that is not printable ASCII by '?'. For text from servers and scripts, before
 * it goes to a log, a terminal or JSON. */
void text_make_printable(char *text);
/* Replace only what is no valid UTF-8, as when a name was cut in the middle of a letter: JSON
 * cannot have it, and jansson returns NULL for the whole document. */
void text_make_valid(char *text);
/* Free the memory if it is larger than `keep` bytes. */
void scratch_trim(struct scratch *s, size_t keep);
void scratch_fini(struct scratch *s);

static inline void scratch_puts(struct scratch *s, struct slice v)
{
	scratch_put(s, v.p, v.n);
}

static inline struct slice scratch_slice(const struct scratch *s)
{
	return (struct slice){ s->p, s->n };
}

/* --- long JSON, read and written beside threads that serve --------------------------------- */

/* Like json_loadb() and json_dumps() of jansson, but other threads can run meanwhile (give_way() in
 * clock.h).
 */

/* NULL: *e_out says why. The caller owns the value. */
json_t *json_text_read(struct slice text, size_t flags, json_error_t *e_out);
/* Append `value` to `out`. */
void json_text_write(const json_t *value, size_t flags, struct scratch *out);
/* The text of `value`, which is released. The caller frees the text. Aborts when `value` is NULL,
 * as json_pack() returns for a text that is not UTF-8. */
char *json_text_take(json_t *value, size_t flags);

#endif
