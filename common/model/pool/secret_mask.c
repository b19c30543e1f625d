#include "common/model/pool/secret_mask.h"

#include <ctype.h>
#include <string.h>

static const char *const secret_keys[] = { "password", "redis_auth" };
enum { SECRET_KEYS = sizeof(secret_keys) / sizeof(secret_keys[0]) };

void secret_mask_json(json_t *doc)
{
	const char *key;
	json_t *value;
	size_t i;
	if (json_is_array(doc)) {
		json_array_foreach (doc, i, value) secret_mask_json(value);
		return;
	}
	json_object_foreach (doc, key, value) {
		bool secret = false;
		for (int k = 0; k < SECRET_KEYS; k++) secret |= strcmp(key, secret_keys[k]) == 0;
		if (secret && json_is_string(value)) json_string_set(value, SECRET_MASK);
		else secret_mask_json(value);
	}
}

static bool is_word(char c)
{
	return isalnum((unsigned char)c) || c == '_' || c == '-';
}

/* A key of ours at `p`, with its colon: returns where its value begins, else NULL. */
static const char *secret_value(const char *text, const char *p, const char *end)
{
	if (p > text && is_word(p[-1])) return NULL;
	for (int k = 0; k < SECRET_KEYS; k++) {
		size_t n = strlen(secret_keys[k]);
		if ((size_t)(end - p) <= n || memcmp(p, secret_keys[k], n) != 0) continue;
		const char *at = p + n;
		if (*at == '"' || *at == '\'') at++;
		while (at < end && (*at == ' ' || *at == '\t')) at++;
		if (at == end || *at != ':') continue;
		for (at++; at < end && (*at == ' ' || *at == '\t');) at++;
		return at;
	}
	return NULL;
}

/* Where the known password ends, if nothing but layout stands before it; else NULL. */
static const char *secret_known_end(const char *p, const char *end, const char *known)
{
	const size_t n = known ? strlen(known) : 0;
	for (; n > 0 && (size_t)(end - p) >= n; p++) {
		if (memcmp(p, known, n) == 0) return p + n;
		if (!strchr(" \t\r\n|>+-\"'", *p)) break;
	}
	return NULL;
}

/* The same for the longest of the passwords of a pool and its servers. `pool` may be NULL. */
static const char *secret_longest_end(const char *p, const char *end, const struct pool_spec *pool)
{
	const char *longest = pool ? secret_known_end(p, end, pool->auth_password) : NULL;
	const char *sentinel = pool ? secret_known_end(p, end, pool->sentinel_password) : NULL;
	if (sentinel && (!longest || sentinel > longest)) longest = sentinel;
	for (uint32_t i = 0; pool && i < pool->server_count; i++) {
		const char *at = secret_known_end(p, end, pool->servers[i].auth_password);
		if (at && (!longest || at > longest)) longest = at;
	}
	return longest;
}

static const char *secret_end(const char *p, const char *end)
{
	char quote = p < end && (*p == '"' || *p == '\'') ? *p : 0;
	if (!quote) {
		while (p < end && !strchr(",}\r\n", *p) &&
		       !(*p == ' ' && p + 1 < end && p[1] == '#'))
			p++;
		return p;
	}
	for (p++; p < end; p++) {
		bool doubled = quote == '\'' && *p == quote && p + 1 < end && p[1] == quote;
		if (doubled || (quote == '"' && *p == '\\')) p++;
		else if (*p == quote) return p + 1;
	}
	return end;
}

void secret_mask_text(struct slice text, const struct pool_spec *known, struct scratch *out)
{
	const char *end = text.p + text.n, *copied = text.p;
	for (const char *p = text.p; p < end; p++) {
		const char *value = secret_value(text.p, p, end);
		if (!value) continue;
		const char *after = secret_longest_end(value, end, known);
		if (after && after < end && (*after == '"' || *after == '\'')) after++;
		if (!after) after = secret_end(value, end);
		if (after == value) continue; /* `password:` alone */
		scratch_put(out, copied, (size_t)(value - copied));
		if (*value == '\r' || *value == '\n') scratch_puts(out, SLICE(" "));
		scratch_puts(out, SLICE("\"" SECRET_MASK "\""));
		copied = after;
		p = after - 1;
	}
	scratch_put(out, copied, (size_t)(end - copied));
}

void secret_mask_hashes(struct slice text, struct scratch *out)
{
	enum { HASH_CHARS = 64 };
	for (size_t at = 0; at < text.n; at++) {
		scratch_put(out, text.p + at, 1);
		if (text.p[at] != '#') continue;
		size_t n = 0;
		while (at + 1 + n < text.n && isxdigit((unsigned char)text.p[at + 1 + n])) n++;
		if (n < HASH_CHARS) continue;
		scratch_puts(out, SLICE(SECRET_MASK));
		at += n;
	}
}

bool secret_may_be_at(struct slice path)
{
	static const char *const options[] = { "auth", "sentinel_auth", "redis_users",
					       "sasl_users" };
	for (size_t at = 0, end; at < path.n; at = end + 1) {
		for (end = at; end < path.n && is_word(path.p[end]);) end++;
		for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++)
			if (slice_eq((struct slice){ path.p + at, end - at }, slice_of(options[i])))
				return true;
	}
	return false;
}

/* True if the text after "KEY=" shows no value: the value is masked, or the edit removes KEY. */
static bool shows_no_value(const char *value)
{
	if (slice_begins(slice_of(value), SLICE(SECRET_MASK))) value += strlen(SECRET_MASK);
	if (*value != ' ') return *value == '\0';
	for (value++; is_word(*value) || *value == '.';) value++;
	return *value == '=';
}

void secret_mask_change(json_t *entry)
{
	const char *what = json_string_value(json_object_get(entry, "what"));
	for (const char *word = what; word != NULL && *word != '\0';) {
		const struct slice key = { word, strcspn(word, "= ") };
		const char *after = word + key.n;
		if (*after == '=' && secret_may_be_at(key) && !shows_no_value(after + 1)) {
			json_object_set_new(
			    entry, "what",
			    json_sprintf("%.*s=" SECRET_MASK, (int)(after - what), what));
			return;
		}
		word += strcspn(word, " ");
		word += strspn(word, " ");
	}
}
