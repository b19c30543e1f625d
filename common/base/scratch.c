#include "common/base/scratch.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/base/utf8.h"

char *scratch_reserve(struct scratch *s, size_t more)
{
	if (s->cap - s->n < more) {
		size_t cap = s->cap ? s->cap : 256;
		while (cap - s->n < more) cap *= 2;
		s->p = xrealloc(s->p, cap);
		s->cap = cap;
	}
	return s->p + s->n;
}

void scratch_put(struct scratch *s, const void *p, size_t n)
{
	if (n == 0) return;
	memcpy(scratch_reserve(s, n), p, n);
	s->n += n;
}

void scratch_printf(struct scratch *s, const char *format, ...)
{
	va_list args, again;
	va_start(args, format);
	va_copy(again, args);
	char *p = scratch_reserve(s, 128);
	int n = vsnprintf(p, s->cap - s->n, format, args);
	if (n > 0 && (size_t)n >= s->cap - s->n) {
		p = scratch_reserve(s, (size_t)n + 1);
		vsnprintf(p, s->cap - s->n, format, again);
	}
	if (n > 0) s->n += (size_t)n;
	va_end(again);
	va_end(args);
}

void scratch_put_u64(struct scratch *s, uint64_t v)
{
	char digits[20];
	size_t at = sizeof(digits);
	do digits[--at] = (char)('0' + v % 10);
	while ((v /= 10) != 0);
	scratch_put(s, digits + at, sizeof(digits) - at);
}

bool slice_number(struct slice digits, uint64_t *number_out)
{
	uint64_t v = 0;
	for (size_t i = 0; i < digits.n; i++) {
		unsigned digit = (unsigned char)digits.p[i] - (unsigned)'0';
		if (digit > 9 || ckd_mul(&v, v, 10) || ckd_add(&v, v, digit)) return false;
	}
	*number_out = v;
	return digits.n > 0;
}

bool slice_number_after(struct slice text, const char *name, uint64_t *number_out)
{
	const char *at = text.n ? memmem(text.p, text.n, name, strlen(name)) : NULL;
	if (!at) return false;
	struct slice digits = { at + strlen(name), 0 };
	const char *end = text.p + text.n;
	while (digits.p + digits.n < end && isdigit((unsigned char)digits.p[digits.n])) digits.n++;
	return slice_number(digits, number_out);
}

static bool is_printable(char c)
{
	return c >= ' ' && c <= '~';
}

void scratch_put_printable(struct scratch *s, struct slice bytes, size_t max)
{
	size_t end = s->n + max;
	for (size_t i = 0; i < bytes.n && s->n < end; i++) {
		char c = bytes.p[i];
		if (is_printable(c) && c != '\\') scratch_put(s, &c, 1);
		else scratch_printf(s, "\\x%02x", (unsigned char)c);
	}
}

void text_make_printable(char *text)
{
	for (; *text; text++)
		if (!is_printable(*text)) *text = '?';
}

void text_make_valid(char *text)
{
	for (size_t at = 0, n = strlen(text); at < n;) {
		const size_t bytes = utf8_decode((struct slice){ text + at, n - at }).bytes;
		if (bytes == 0) text[at++] = '?';
		else at += bytes;
	}
}

void scratch_trim(struct scratch *s, size_t keep)
{
	if (s->cap <= keep) return;
	free(s->p);
	*s = (struct scratch){ 0 };
}

void scratch_fini(struct scratch *s)
{
	free(s->p);
	*s = (struct scratch){ 0 };
}

/* jansson asks for about a KiB at a time. */
static size_t json_text_feed(void *to, size_t room, void *from)
{
	struct slice *left = from;
	size_t n = left->n < room ? left->n : room;
	memcpy(to, left->p, n);
	left->p += n;
	left->n -= n;
	if (left->n > 0) give_way(); /* a short message costs nothing */
	return n;
}

json_t *json_text_read(struct slice text, size_t flags, json_error_t *e_out)
{
	return json_load_callback(json_text_feed, &text, flags, e_out);
}

struct json_sink {
	struct scratch *out;
	uint64_t tokens;
};

static int json_text_put(const char *bytes, size_t n, void *to)
{
	struct json_sink *sink = to;
	scratch_put(sink->out, bytes, n);
	give_way_each(1024, sink->tokens++);
	return 0;
}

void json_text_write(const json_t *value, size_t flags, struct scratch *out)
{
	struct json_sink sink = { .out = out };
	if (json_dump_callback(value, json_text_put, &sink, flags)) abort();
}

char *json_text_take(json_t *value, size_t flags)
{
	char *text = json_dumps(value, flags);
	if (!text) abort();
	json_decref(value);
	return text;
}

static char fold(char c, enum glob_case letters)
{
	return (char)(letters == GLOB_ANY_CASE && c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c);
}

/* Is `c` in the set that begins at *p, such as [a-z]? *p moves behind the set. If it has no ']', it
 * ends with the pattern. */
static bool set_matches(struct slice pattern, size_t *p, char c, enum glob_case letters)
{
	size_t i = *p + 1;
	bool invert = i < pattern.n && pattern.p[i] == '^', found = false;
	if (invert) i++;
	for (; i < pattern.n && pattern.p[i] != ']'; i++) {
		if (pattern.p[i] == '\\' && i + 1 < pattern.n) i++;
		char from = fold(pattern.p[i], letters), to = from;
		if (i + 2 < pattern.n && pattern.p[i + 1] == '-') {
			to = fold(pattern.p[i + 2], letters);
			i += 2;
		}
		found |= (c >= from && c <= to) || (c >= to && c <= from);
	}
	*p = i < pattern.n ? i + 1 : pattern.n;
	return found != invert;
}

/* Does `c` fit the part of the pattern at *p: a set, a '?' or a letter? *p moves behind that part.
 */
static bool one_matches(struct slice pattern, size_t *p, char c, enum glob_case letters)
{
	char want = pattern.p[*p];
	if (want == '[') return set_matches(pattern, p, c, letters);
	const bool any = want == '?';
	if (want == '\\' && *p + 1 < pattern.n) want = pattern.p[++*p];
	++*p;
	return any || fold(want, letters) == c;
}

/* A mismatch goes back to the last '*' only, so the time is at most the product of the lengths.
 * fnmatch(3) may take exponential time, and clients write these patterns. */
bool glob_matches(struct slice pattern, struct slice text, enum glob_case letters)
{
	size_t p = 0, star = SIZE_MAX, t = 0, again = 0;
	while (t < text.n) {
		if (p < pattern.n && pattern.p[p] == '*') {
			star = ++p;
			again = t;
			continue;
		}
		if (p < pattern.n && one_matches(pattern, &p, fold(text.p[t], letters), letters)) {
			t++;
			continue;
		}
		if (star == SIZE_MAX) return false;
		p = star;
		t = ++again;
	}
	while (p < pattern.n && pattern.p[p] == '*') p++;
	return p == pattern.n;
}
