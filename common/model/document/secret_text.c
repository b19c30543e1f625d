#include "common/model/document/secret_text.h"

#include <ctype.h>
#include <stdio.h>

#include "common/base/scratch.h"

#define HIDDEN "..."

/* Fragments of option names such as "password". They are short, so a mistyped name still
 * matches. */
static const char *const secret_words[] = { "pas", "ssw", "word", "pw", "auth", "atuh", "secret" };

/* The offset at which the first of the secret_words in `text` ends; 0: there is none. */
static size_t secret_word_end(struct slice text)
{
	for (size_t at = 0; at < text.n; at++) {
		for (size_t i = 0; i < sizeof(secret_words) / sizeof(secret_words[0]); i++) {
			const size_t n = strlen(secret_words[i]);
			if (n <= text.n - at && strncasecmp(text.p + at, secret_words[i], n) == 0)
				return at + n;
		}
	}
	return 0;
}

static bool is_name_char(char c)
{
	return isalnum((unsigned char)c) || c == '_' || c == '-';
}

static bool is_among(char c, const char *set)
{
	return c != '\0' && strchr(set, c) != NULL;
}

/* Returns the offset of VALUE in a text like "password:VALUE", or text.n for any other text. */
static size_t assigned_at(struct slice text)
{
	for (size_t at = 0, n; (n = secret_word_end((struct slice){ text.p + at, text.n - at }));) {
		for (at += n; at < text.n && is_name_char(text.p[at]);) at++;
		if (at < text.n && !is_among(text.p[at], "./|")) return at + 1;
	}
	return text.n;
}

/* The length of the login before an '@', such as "redis://USER:PASSWORD"; 0: there is no login. The
 * "+@" or "-@" of a Redis ACL rule is not a login. */
static size_t login_length(struct slice text)
{
	const char *at = text.n > 0 ? memrchr(text.p, '@', text.n) : NULL;
	const size_t n = at != NULL ? (size_t)(at - text.p) : 0;
	return n == 1 && is_among(text.p[0], "+-") ? 0 : n;
}

static bool is_secret_key(const char *key)
{
	return key != NULL && secret_word_end(slice_of(key)) > 0;
}

/* True if `map` holds credentials, judging by its key, such as "auth". But a user may also name a
 * pool "auth". So a mapping that contains `servers` counts as a pool, and not as credentials. */
static bool is_credentials(const struct node *map)
{
	/* A mapping with more keys than this cannot be a pool, so it is not searched for `servers`.
	 * The search is slow in a huge mapping, and would be repeated for each error in that
	 * mapping. */
	enum { POOL_KEYS_MAX = 256 };
	return map != NULL && map->kind == NODE_MAP && map->key != NULL &&
	       (is_secret_key(map->key) || node_key_is_among(map, " redis_users sasl_users ")) &&
	       (map->count > POOL_KEYS_MAX || node_get(map, "servers") == NULL);
}

/* True if the parser may have mistaken a part of a password for this key. Inside braces, a comma
 * ends a value. So YAML reads {password: ab,cd} as the password "ab", followed by a key "cd" that
 * has no value. */
static bool is_stray_key(const struct node *n)
{
	enum { SIBLINGS_MAX = 64 };
	if (n->key == NULL || n->kind != NODE_NULL) return false;
	if (assigned_at(slice_of(n->key)) < strlen(n->key))
		return false; /* For a key like "password:x", put_quotation() hides just the "x". */
	if (is_credentials(n->parent))
		return !node_key_is_among(n, " user password password_file password_env ");
	if (n->parent == NULL || n->index > SIBLINGS_MAX) return false;
	for (const struct node *s = n->parent->first; s != n && s != NULL; s = s->next)
		if (s->key_line == n->key_line && is_secret_key(s->key)) return true;
	return false;
}

static bool has_secret_value(const struct node *n)
{
	const struct node *owner = n->key != NULL || n->parent == NULL ? n : n->parent;
	if (owner->key != NULL && strstr(owner->key, "_file") != NULL) return false;
	return is_secret_key(owner->key) || is_credentials(owner->parent);
}

static bool contains(struct slice text, struct slice part)
{
	return part.n > 0 && part.n <= text.n && memmem(text.p, text.n, part.p, part.n) != NULL;
}

/* True if the quotation is from a part of the node that may be a password. */
static bool is_from_secret(struct slice quoted, const struct node *n)
{
	if (n->key != NULL && slice_begins(slice_of(n->key), quoted))
		return is_stray_key(n) && quoted.n > 0;
	if (n->text == NULL) return false;
	const struct slice text = slice_of(n->text);
	if (has_secret_value(n)) return contains(text, quoted);
	if (slice_begins(text, quoted) && (quoted.n == text.n || login_length(text) < quoted.n))
		return false;
	const size_t value_at = assigned_at(text);
	return contains((struct slice){ text.p, login_length(text) }, quoted) ||
	       contains((struct slice){ text.p + value_at, text.n - value_at }, quoted);
}

static void put_quotation(struct slice quoted, const struct node *n, struct scratch *out)
{
	const size_t login = login_length(quoted), value_at = assigned_at(quoted);
	if ((n != NULL && is_from_secret(quoted, n)) || (login > 0 && value_at < quoted.n)) {
		scratch_puts(out, SLICE(HIDDEN));
	} else if (login > 0) {
		scratch_puts(out, SLICE(HIDDEN));
		scratch_put(out, quoted.p + login, quoted.n - login);
	} else {
		scratch_put(out, quoted.p, value_at);
		if (value_at < quoted.n) scratch_puts(out, SLICE(HIDDEN));
	}
}

/* The length of the quotation that begins at `from`. A quotation may contain quotes, and its
 * closing quote may have been cut off. */
static size_t quotation_length(const char *from, const struct node *n)
{
	size_t length = 0;
	while (from[length] != '\0' &&
	       !(from[length] == '\'' && !isalnum((unsigned char)from[length + 1])))
		length++;
	for (size_t at = length + 1; n != NULL && from[at - 1] != '\0'; at++) {
		const struct slice longer = { from, at };
		if (from[at] != '\'' && from[at] != '\0') continue;
		if (!(n->text != NULL && contains(slice_of(n->text), longer)) &&
		    !(n->key != NULL && contains(slice_of(n->key), longer)))
			break;
		length = at;
	}
	return length;
}

void secret_text_hide(char *message, size_t cap, const struct node *n)
{
	struct scratch out = { 0 };
	for (const char *p = message; *p != '\0'; p++) {
		scratch_put(&out, p, 1);
		if (*p != '\'' || (p > message && !is_among(p[-1], " ("))) continue;
		const struct slice quoted = { p + 1, quotation_length(p + 1, n) };
		put_quotation(quoted, n, &out);
		p += quoted.n;
		if (p[1] != '\0') scratch_put(&out, ++p, 1);
	}
	if (out.n > 0) snprintf(message, cap, "%.*s", (int)out.n, out.p);
	scratch_fini(&out);
}

bool secret_text_is_in_key(const struct node *n)
{
	const struct slice key = slice_of(n->key);
	return is_stray_key(n) || login_length(key) > 0 || assigned_at(key) < key.n;
}
