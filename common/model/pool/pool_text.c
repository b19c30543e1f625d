#include "common/model/pool/pool_text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* --- servers ------------------------------------------------------------------------------- */

void pool_text_address(const struct server_spec *s, struct scratch *out)
{
	bool v6 = s->endpoint.port != 0 && strchr(s->endpoint.host, ':') != NULL;
	scratch_printf(out, v6 ? "[%s]" : "%s", s->endpoint.host);
	if (s->endpoint.port != 0) scratch_printf(out, ":%u", s->endpoint.port);
}

json_t *address_json(const struct server_spec *s)
{
	struct scratch text = { 0 };
	pool_text_address(s, &text);
	json_t *out = json_stringn(text.p, text.n);
	scratch_fini(&text);
	return out;
}

bool pool_text_server(const struct server_spec *s, struct scratch *out)
{
	if (strchr(s->endpoint.host, ' ') != NULL ||
	    (s->endpoint.port == 0 && strchr(s->endpoint.host, ':') != NULL) ||
	    (s->name != NULL && (strchr(s->name, ' ') != NULL || *s->name == '\0')))
		return false;
	pool_text_address(s, out);
	scratch_printf(out, ":%u", s->weight);
	if (s->name != NULL) scratch_printf(out, " %s", s->name);
	return true;
}

/* --- native -------------------------------------------------------------------------------- */

static json_t *native_server(const struct server_spec *s)
{
	struct scratch text = { 0 };
	bool plain = !s->ejected && pool_text_server(s, &text);
	json_t *out = plain ? json_stringn(text.p, text.n) : settings_to_json(&server_settings, s);
	if (!plain && !s->ejected) json_object_del(out, "ejected");
	scratch_fini(&text);
	return out;
}

/* What a pool of this protocol, distribution and so on would have if nothing else were said. */
static json_t *native_defaults(const struct pool_spec *p)
{
	struct report r = { 0 };
	struct pool_spec plain = { 0 };
	struct node at = { .kind = NODE_MAP };
	pool_init(&plain, p->name, &at, SETTING_NATIVE, &r);
	plain.protocol = p->protocol;
	plain.distribution = p->distribution;
	pool_finish(&plain, &at, &r);
	json_t *out = settings_to_json(&pool_settings, &plain);
	/* These three are always written. */
	json_object_del(out, "protocol");
	json_object_del(out, "distribution");
	json_object_del(out, "hash");
	settings_fini(&pool_settings, &plain);
	free(plain.name);
	report_fini(&r);
	return out;
}

json_t *pool_text_native(const struct pool_spec *p)
{
	json_t *out = settings_to_json(&pool_settings, p), *defaults = native_defaults(p);
	json_t *servers = json_array();
	const char *key;
	json_t *value;
	json_object_foreach (defaults, key, value)
		if (json_equal(value, json_object_get(out, key))) json_object_del(out, key);
	for (uint32_t i = 0; i < p->server_count; i++)
		json_array_append_new(servers, native_server(&p->servers[i]));
	json_object_set_new(out, "servers", servers);
	json_decref(defaults);
	return out;
}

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
	const char *at = known ? memmem(p, (size_t)(end - p), known, strlen(known)) : NULL;
	for (const char *s = p; at && s < at; s++)
		if (!strchr(" \t\r\n|>+-\"'", *s)) return NULL;
	return at ? at + strlen(known) : NULL;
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

void secret_mask_text(struct slice text, const char *known, struct scratch *out)
{
	const char *end = text.p + text.n, *copied = text.p;
	for (const char *p = text.p; p < end; p++) {
		const char *value = secret_value(text.p, p, end);
		if (!value) continue;
		const char *after = secret_known_end(value, end, known);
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
