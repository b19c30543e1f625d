#include "common/model/routes/route_spec.h"

bool route_spec_has_type(const struct route_spec *s, enum route_type type)
{
	bool has = s->type == type;
	for (uint32_t i = 0; i < s->count && !has; i++)
		has = route_spec_has_type(s->children[i].route, type);
	return has;
}

uint32_t route_child_by_prefix(const struct route_spec *s, struct slice key)
{
	uint32_t best = s->count;
	size_t longest = 0;
	for (uint32_t i = 0; i < s->count; i++) {
		const struct slice prefix =
		    slice_of(s->children[i].when ? s->children[i].when : "");
		if (!slice_begins(key, prefix) || (best < s->count && prefix.n <= longest))
			continue;
		best = i;
		longest = prefix.n;
	}
	return best;
}

uint32_t route_child_by_word(const struct route_spec *s, const char *word)
{
	uint32_t other = s->count;
	for (uint32_t i = 0; i < s->count; i++) {
		if (!s->children[i].when) other = i;
		else if (strcmp(s->children[i].when, word) == 0) return i;
	}
	return other;
}

bool route_has_migrated(const struct route_spec *s, struct slice hashed_key, uint64_t now_s)
{
	const uint64_t start = s->options.migrate.start_s, interval = s->options.migrate.interval_s;
	return now_s >= start + interval + hash_spooky32(hashed_key, 0) % interval;
}

void route_modify_key(const struct route_spec *s, struct slice key, struct scratch *out)
{
	const struct slice replaced =
			       slice_of(s->options.key.replaced ? s->options.key.replaced : ""),
			   wanted = slice_of(s->options.key.prefix ? s->options.key.prefix : "");
	size_t cut = slice_begins(key, replaced) ? replaced.n : 0;
	if (cut > 0 || !slice_begins(key, wanted)) {
		scratch_puts(out, wanted);
		if (cut == 0 && s->options.key.in_place && key.n >= wanted.n) cut = wanted.n;
	}
	scratch_put(out, key.p + cut, key.n - cut);
	if (s->options.key.suffix) scratch_puts(out, slice_of(s->options.key.suffix));
}

bool route_is_region(const char *text)
{
	const char *cluster = text[0] == '/' ? strchr(text + 1, '/') : NULL;
	const char *end = cluster ? strchr(cluster + 1, '/') : NULL;
	return end && end[1] == '\0' && cluster > text + 1 && end > cluster + 1 &&
	       !strchr(text, '*');
}
