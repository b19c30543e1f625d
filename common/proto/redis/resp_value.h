/* resp_value.h - read the values inside a Redis reply or request; write values and commands.
 *
 * The input of the reading functions must be empty, or be complete RESP that the codec has
 * validated.
 *
 * Threads:   any; the functions are pure.
 * Ownership: results point into the bytes that were given.
 * Errors:    a value of another type gives false, or an empty slice.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_RESP_VALUE_H
#define TWINRING_COMMON_PROTO_REDIS_RESP_VALUE_H

#include "common/base/scratch.h"
#include "common/proto/redis/codec_resp_reply.h"

/* --- one value ----------------------------------------------------------------------------- */

/* How many bytes the RESP3 attributes in front of the value take. */
static inline size_t resp_attribute_bytes(struct slice value)
{
	return value.n > 0 && value.p[0] == '|' ? resp_skip_attributes(value.p, value.n) : 0;
}

/* An empty slice counts as an error. */
static inline bool resp_is_error(struct slice value)
{
	return value.n == 0 || value.p[0] == '-' || value.p[0] == '!';
}

/* $-1, *-1 or _ */
static inline bool resp_is_nil(struct slice value)
{
	const size_t at = resp_attribute_bytes(value);
	if (at + 2 >= value.n) return false;
	return value.p[at] == '_' ||
	       ((value.p[at] == '$' || value.p[at] == '*') && value.p[at + 1] == '-');
}

/* A line of the form ":123\r\n"; false when it is something else or out of range. */
bool resp_integer(struct slice reply, int64_t *value_out);

/* What is inside "$3\r\nabc\r\n"; p is NULL for nil, and for anything but a bulk string. */
struct slice resp_text(struct slice reply);

/* --- several values ------------------------------------------------------------------------ */

/* Take the first value from *rest. */
struct slice resp_next_value(struct slice *rest);

/* The elements of an array that have not been read yet. */
struct resp_cursor {
	struct slice bytes;
	uint64_t left;
};

/* Start a cursor over an array. Returns false, with an empty cursor, if the value is nil or not an
 * array. */
bool resp_enter(struct slice array, struct resp_cursor *out);
/* Take the next element. Empty: none is left. */
struct slice resp_next(struct resp_cursor *c);
/* True if all elements that are left are bulk strings, and none is nil. */
bool resp_has_only_texts(struct resp_cursor c);
/* All elements of an array, for resp_next_value(). Empty for any other value. */
struct slice resp_elements(struct slice array);
/* Element `i` of an array, counted from 0. Empty: there is none. */
struct slice resp_element(struct slice array, uint64_t i);

/* Returns the elements of an array, a set or a map. Iterate over them with resp_next_value(). In a
 * map, names and values alternate. Empty for any other value. */
struct slice resp_contents(struct slice aggregate);
/* The value after `name` in a map, or in an array of names and values. Empty: there is none. */
struct slice resp_member(struct slice pairs, struct slice name);

/* --- writing ------------------------------------------------------------------------------- */

void resp_put_head(struct scratch *out, char type, uint64_t n); /* "*3\r\n" */
void resp_put_bulk(struct scratch *out, struct slice s);
void resp_put_command(struct scratch *out, const struct slice *words, size_t count);
/* Append a command whose words are C strings. The array ends with NULL. */
void resp_put_strings(struct scratch *out, const char *const *words);

/* Expands a list of slices to the arguments `words, count` of resp_put_command(). Each slice is
 * evaluated once. */
#define RESP_WORDS(...)                        \
	(const struct slice[]){ __VA_ARGS__ }, \
	    sizeof((const struct slice[]){ __VA_ARGS__ }) / sizeof(struct slice)
/* Expands a list of C strings to the argument `words` of resp_put_strings(). */
#define RESP_STRINGS(...) ((const char *const[]){ __VA_ARGS__, NULL })

#endif
