/* slice.h - slices of bytes, and quick ways to copy and clear a few bytes.
 *
 * Threads:   none shared.
 * Ownership: a slice borrows its bytes. The function that returns one says how long they last.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_BASE_SLICE_H
#define TWINRING_COMMON_BASE_SLICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct slice {
	const char *p;
	size_t n; /* bytes */
};

/* A slice of a string literal. */
#define SLICE(lit) ((struct slice){ "" lit, sizeof(lit) - 1 })

static inline struct slice slice_of(const char *s)
{
	return (struct slice){ s, strlen(s) };
}

/* memset(p, 0, n) for small structs that are cleared for every request; `n` is a constant below
 * 320. For one large memset() compilers use "rep stos", which starts slowly; many small ones
 * become plain stores. */
static inline void zero_in_pieces(void *p, size_t n)
{
	char *at = (char *)p + n % 64;
	memset(p, 0, n % 64);
	if (n >= 64) memset(at, 0, 64);
	if (n >= 128) memset(at + 64, 0, 64);
	if (n >= 192) memset(at + 128, 0, 64);
	if (n >= 256) memset(at + 192, 0, 64);
}

/* memcpy() for bytes that are nearly always few: some copies of fixed sizes, which may overlap.
 * They cost less than a call of memcpy(): 7 % of the user time at pipeline 16. */
static inline void copy_short(void *to, const void *from, size_t n)
{
	char *t = to;
	const char *f = from;
	if (n > 96) {
		memcpy(t, f, n);
	} else if (n > 32) {
		memcpy(t, f, 32);
		if (n > 64) memcpy(t + 32, f + 32, 32);
		memcpy(t + n - 32, f + n - 32, 32);
	} else if (n > 16) {
		memcpy(t, f, 16);
		memcpy(t + n - 16, f + n - 16, 16);
	} else if (n >= 8) {
		memcpy(t, f, 8);
		memcpy(t + n - 8, f + n - 8, 8);
	} else if (n >= 4) {
		memcpy(t, f, 4);
		memcpy(t + n - 4, f + n - 4, 4);
	} else {
		for (size_t i = 0; i < n; i++) t[i] = f[i];
	}
}

static inline bool slice_eq(struct slice a, struct slice b)
{
	return a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

static inline bool slice_begins(struct slice s, struct slice with)
{
	return s.n >= with.n && memcmp(s.p, with.p, with.n) == 0;
}

/* `s` without the CR and LF at its end. */
static inline struct slice slice_trim_newline(struct slice s)
{
	while (s.n > 0 && (s.p[s.n - 1] == '\n' || s.p[s.n - 1] == '\r')) s.n--;
	return s;
}

#endif
