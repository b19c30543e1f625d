#include "common/proto/redis/resp_value.h"

#include <stdckdint.h>

bool resp_integer(struct slice reply, int64_t *value_out)
{
	size_t at = resp_attribute_bytes(reply);
	if (at >= reply.n || reply.p[at] != ':') return false;
	const char *p = reply.p + at + 1;
	bool negative = *p == '-';
	int64_t v = 0;
	for (p += negative; *p >= '0' && *p <= '9'; p++)
		if (ckd_mul(&v, v, 10) || ckd_add(&v, v, *p - '0')) return false;
	*value_out = negative ? -v : v;
	return true;
}

struct slice resp_text(struct slice reply)
{
	const char *line = reply.n && reply.p[0] == '$' ? memchr(reply.p, '\n', reply.n) : NULL;
	if (!line || resp_is_nil(reply)) return (struct slice){ 0 };
	return (struct slice){ line + 1, reply.n - (size_t)(line + 1 - reply.p) - 2 };
}

struct slice resp_next_value(struct slice *rest)
{
	struct slice v = resp_value(rest->p, rest->n);
	if (v.n > 0) *rest = (struct slice){ rest->p + v.n, rest->n - v.n };
	return v;
}

bool resp_enter(struct slice array, struct resp_cursor *out)
{
	size_t head = 0;
	uint64_t count = 0;
	*out = (struct resp_cursor){ 0 };
	if (!resp_array(array, &head, &count)) return false;
	*out = (struct resp_cursor){ { array.p + head, array.n - head }, count };
	return true;
}

struct slice resp_next(struct resp_cursor *c)
{
	if (c->left == 0) return (struct slice){ 0 };
	c->left--;
	return resp_next_value(&c->bytes);
}

bool resp_has_only_texts(struct resp_cursor c)
{
	while (c.left > 0)
		if (resp_text(resp_next(&c)).p == NULL) return false;
	return true;
}

struct slice resp_elements(struct slice array)
{
	struct resp_cursor all;
	resp_enter(array, &all);
	return all.bytes;
}

struct slice resp_element(struct slice array, uint64_t i)
{
	struct resp_cursor rest;
	if (!resp_enter(array, &rest) || i >= rest.left) return (struct slice){ 0 };
	for (; i > 0; i--) resp_next(&rest);
	return resp_next(&rest);
}

struct slice resp_contents(struct slice aggregate)
{
	if (aggregate.n == 0 || (aggregate.p[0] != '~' && aggregate.p[0] != '%'))
		return resp_elements(aggregate);
	const char *newline = memchr(aggregate.p, '\n', aggregate.n);
	if (newline == NULL) return (struct slice){ 0 };
	return (struct slice){ newline + 1, aggregate.n - (size_t)(newline + 1 - aggregate.p) };
}

struct slice resp_member(struct slice pairs, struct slice name)
{
	struct slice rest = resp_contents(pairs);
	for (struct slice key; rest.n > 0 && (key = resp_next_value(&rest)).n > 0;) {
		const struct slice value = resp_next_value(&rest);
		if (slice_eq(resp_text(key), name)) return value;
	}
	return (struct slice){ 0 };
}

enum { HEAD_BYTES_MAX = 23 }; /* a type, 20 digits and a line end */

/* Returns the end of what it has written. */
static inline char *write_head(char *p, char type, uint64_t n)
{
	char *end = p + 2;
	for (uint64_t rest = n; rest >= 10; rest /= 10) end++;
	*p = type;
	for (char *digit = end - 1; digit > p; digit--, n /= 10) *digit = (char)('0' + n % 10);
	return mempcpy(end, "\r\n", 2);
}

void resp_put_head(struct scratch *out, char type, uint64_t n)
{
	const char *end = write_head(scratch_reserve(out, HEAD_BYTES_MAX), type, n);
	out->n = (size_t)(end - out->p);
}

void resp_put_bulk(struct scratch *out, struct slice s)
{
	char *end = write_head(scratch_reserve(out, HEAD_BYTES_MAX + s.n + 2), '$', s.n);
	if (s.n > 0) end = mempcpy(end, s.p, s.n);
	end = mempcpy(end, "\r\n", 2);
	out->n = (size_t)(end - out->p);
}

void resp_put_command(struct scratch *out, const struct slice *words, size_t count)
{
	resp_put_head(out, '*', count);
	for (size_t i = 0; i < count; i++) resp_put_bulk(out, words[i]);
}

void resp_put_strings(struct scratch *out, const char *const *words)
{
	size_t count = 0;
	while (words[count] != NULL) count++;
	resp_put_head(out, '*', count);
	for (size_t i = 0; i < count; i++) resp_put_bulk(out, slice_of(words[i]));
}
