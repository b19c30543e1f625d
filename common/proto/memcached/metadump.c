#include "common/proto/memcached/metadump.h"

#include "common/base/hex.h"
#include "common/base/scratch.h"

/* Decode "a%20b" to "a b". Returns false if the result is not a valid key. */
static bool url_decode(struct slice in, char out[MC_KEY_MAX], size_t *n_out)
{
	size_t n = 0;
	for (size_t i = 0; i < in.n; i++) {
		if (n == MC_KEY_MAX) return false;
		if (in.p[i] != '%') {
			out[n++] = in.p[i];
			continue;
		}
		if (i + 2 >= in.n || !hex_decode((struct slice){ in.p + i + 1, 2 }, &out[n++]))
			return false;
		i += 2;
	}
	*n_out = n;
	return n > 0;
}

static inline void read_field(struct slice field, struct slice name, uint64_t *number_out)
{
	if (!slice_begins(field, name)) return;
	const struct slice value = { field.p + name.n, field.n - name.n };
	slice_number(slice_trim_newline(value), number_out);
}

bool metadump_read(struct slice line, struct metadump_item *out)
{
	if (!metadump_is_item(line)) return false;
	const char *key = line.p + strlen("key="), *end = line.p + line.n;
	const char *blank = memchr(key, ' ', (size_t)(end - key));
	if (blank == NULL ||
	    !url_decode((struct slice){ key, (size_t)(blank - key) }, out->key, &out->key_bytes))
		return false;
	out->expires_s = out->cas = out->size_bytes = 0;
	/* This runs for every key of a server during a ring change. For speed, find all three
	 * numbers in one pass. */
	while (blank != NULL) {
		const char *start = blank + 1;
		blank = memchr(start, ' ', (size_t)(end - start));
		const struct slice field = { start,
					     (size_t)((blank != NULL ? blank : end) - start) };
		/* "exp=-1" does not parse, which leaves 0. */
		read_field(field, SLICE("exp="), &out->expires_s);
		read_field(field, SLICE("cas="), &out->cas);
		read_field(field, SLICE("size="), &out->size_bytes);
	}
	return true;
}

enum metadump_end metadump_end_of(struct slice line)
{
	static const char *const delays[] = {
		"ERROR locked", /* the server is growing its hash table */
		"ERROR an unknown error",
		"ERROR Too many open connections",
		"SERVER_ERROR",
	};
	line = slice_trim_newline(line);
	if (slice_eq(line, SLICE("END")) || slice_begins(line, SLICE("NOTSTARTED")))
		return METADUMP_COMPLETE;
	if (slice_begins(line, SLICE("BUSY"))) return METADUMP_BUSY;
	for (size_t i = 0; i < sizeof(delays) / sizeof(delays[0]); i++)
		if (slice_begins(line, slice_of(delays[i]))) return METADUMP_DELAYED;
	return METADUMP_REFUSED;
}
