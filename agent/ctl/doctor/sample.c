#include "agent/ctl/doctor/sample.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/pool/own_names.h"

/* Besides `wanted_count`, two more limits end the listing. The total size of the key names is
 * limited, because Redis keys can be very long. The number of Twinring's internal keys is limited,
 * because most of a server's keys may be internal. */
enum { NAMES_MAX_BYTES = 64 << 20, OWN_PER_WANTED_MAX = 10 };

bool sample_is_full(const struct server_sample *s)
{
	return s->key_count >= s->wanted_count || s->names.n >= NAMES_MAX_BYTES ||
	       s->own_count / OWN_PER_WANTED_MAX >= s->wanted_count;
}

void sample_add_key(struct server_sample *s, struct slice key)
{
	if (sample_is_full(s)) return;
	if (slice_begins(key, SLICE(RESP_OWN_PREFIX))) {
		s->own_count++;
		return;
	}
	if (s->ends == NULL) s->ends = xcalloc(s->wanted_count, sizeof(*s->ends));
	scratch_reserve(&s->names, 1); /* so that an empty key has a valid pointer */
	scratch_puts(&s->names, key);
	s->ends[s->key_count++] = (uint32_t)s->names.n;
}

struct slice sample_key(const struct server_sample *s, uint32_t index)
{
	const uint32_t begin = index > 0 ? s->ends[index - 1] : 0;
	return (struct slice){ s->names.p + begin, s->ends[index] - begin };
}

void sample_fail(struct server_sample *s, const char *format, ...)
{
	va_list ap;
	if (sample_has_failed(s)) return;
	va_start(ap, format);
	vsnprintf(s->why, sizeof(s->why), format, ap);
	va_end(ap);
	text_make_printable(s->why);
}

void sample_rule_out(struct server_sample *s, const char *feature, const char *format, ...)
{
	char why[512];
	va_list ap;
	va_start(ap, format);
	vsnprintf(why, sizeof(why), format, ap);
	va_end(ap);
	text_make_printable(why);
	if (s->limits == NULL) s->limits = json_array();
	json_array_append_new(s->limits, json_pack("{s:s, s:s}", "feature", feature, "why", why));
}

void sample_set_version(struct server_sample *s, const char *program, struct slice number)
{
	if (number.n == 0) return;
	snprintf(s->version, sizeof(s->version), "%s %.*s", program, (int)number.n, number.p);
	text_make_printable(s->version);
}

bool sample_is_older(const struct server_sample *s, unsigned major, unsigned minor)
{
	const char *number = strchr(s->version, ' ');
	char *end = NULL;
	if (number == NULL) return false;
	const unsigned long first = strtoul(number, &end, 10);
	if (*end != '.') return false;
	return first < major || (first == major && strtoul(end + 1, NULL, 10) < minor);
}

bool sample_is_same_store(const struct server_sample *a, const struct server_sample *b)
{
	return a == b || (a->identity[0] != '\0' && strcmp(a->identity, b->identity) == 0 &&
			  a->peer.login.db == b->peer.login.db);
}

void sample_fini(struct server_sample *s)
{
	json_decref(s->limits);
	scratch_fini(&s->names);
	free(s->ends);
}
