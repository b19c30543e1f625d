#include "common/model/address/listen_spec.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/un.h>

#include "common/base/memory.h"
#include "common/base/scratch.h"

static bool listen_read(const struct node *value, struct listen_spec *out, char *why, size_t cap)
{
	const char *reason;
	if (value->kind != NODE_STRING) {
		snprintf(why, cap, "must be an address to listen on, not %s",
			 node_kind_name(value));
		return false;
	}
	if (listen_spec_parse(value->text, out, &reason)) return true;
	snprintf(why, cap, "%s: '%.80s'", reason, value->text);
	return false;
}

static bool listen_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct listen_spec parsed;
	if (!listen_read(value, &parsed, why, cap)) return false;
	listen_spec_fini(field);
	*(struct listen_spec *)field = parsed;
	return true;
}

/* The word that switches a default off again. */
static bool listen_set_optional(void *field, const struct node *value, char *why, size_t cap)
{
	if (value->kind != NODE_STRING || strcmp(value->text, "off") != 0)
		return listen_set(field, value, why, cap);
	listen_spec_fini(field);
	return true;
}

static json_t *listen_to_json(const void *field)
{
	const struct listen_spec *l = field;
	if (l->text == NULL) return NULL;
	char *text = listen_spec_text(l);
	json_t *out = json_string(text);
	free(text);
	return out;
}

static void listen_fini(void *field)
{
	listen_spec_fini(field);
}

const struct setting_ops listen_ops = { .set = listen_set,
					.to_json = listen_to_json,
					.fini = listen_fini };
const struct setting_ops optional_listen_ops = { .set = listen_set_optional,
						 .to_json = listen_to_json,
						 .fini = listen_fini };

static bool listen_list_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct listen_spec parsed;
	if (!listen_read(value, &parsed, why, cap)) return false;
	listen_list_add(field, parsed);
	return true;
}

/* One address as a text, as most people write it. */
static json_t *listen_list_to_json(const void *field)
{
	const struct listen_list *l = field;
	if (l->count <= 1) return l->count == 0 ? NULL : listen_to_json(&l->items[0]);
	json_t *out = json_array();
	for (uint32_t i = 0; i < l->count; i++)
		json_array_append_new(out, listen_to_json(&l->items[i]));
	return out;
}

static void listen_list_fini(void *field)
{
	struct listen_list *l = field;
	for (uint32_t i = 0; i < l->count; i++) listen_spec_fini(&l->items[i]);
	free(l->items);
	*l = (struct listen_list){ 0 };
}

static void listen_list_copy(void *field, const void *from)
{
	const struct listen_list *source = from;
	struct listen_list *l = field;
	*l = (struct listen_list){ 0 };
	for (uint32_t i = 0; i < source->count; i++) {
		struct listen_spec item = source->items[i];
		item.text = xstrdup(item.text);
		item.host = xstrdup(item.host);
		listen_list_add(l, item);
	}
}

const struct setting_ops listen_list_ops = { .list = true,
					     .set = listen_list_set,
					     .to_json = listen_list_to_json,
					     .fini = listen_list_fini,
					     .copy = listen_list_copy };

static bool listen_digits(const char *text, const char *digits)
{
	return *text != '\0' && text[strspn(text, digits)] == '\0';
}

static bool listen_parse_port(const char *text, struct listen_spec *out)
{
	if (!listen_digits(text, "0123456789") || strlen(text) > 5) return false;
	unsigned long port = strtoul(text, NULL, 10);
	if (port > 65535) return false;
	out->port = (uint16_t)port;
	out->port_any = port == 0;
	return true;
}

/* "/path" or "/path mode": after a space there must be a mode, so that a path with spaces needs
 * one. */
static const char *listen_parse_path(const char *text, struct listen_spec *out)
{
	const char *space = strrchr(text, ' ');
	size_t n = space != NULL ? (size_t)(space - text) : strlen(text);
	if (n >= sizeof(((struct sockaddr_un *)0)->sun_path))
		return "has a path longer than 107 bytes";
	if (space != NULL) {
		unsigned long mode = strtoul(space + 1, NULL, 8);
		if (!listen_digits(space + 1, "01234567") || strlen(space + 1) > 4 || mode > 0777)
			return "must end in an octal mode from 0 to 0777, as in /path 0770";
		out->mode = (uint32_t)mode;
	}
	out->host = xstrndup(text, n);
	return NULL;
}

static const char *listen_parse_tcp(const char *text, struct listen_spec *out)
{
	const char *colon = strrchr(text, ':');
	if (colon == NULL || strchr(text, ' ') != NULL)
		return "must be host:port, [v6]:port, :port or /path mode";
	if (!listen_parse_port(colon + 1, out)) return "must end in a port from 0 to 65535";

	size_t n = (size_t)(colon - text);
	if (n > 255) return "has a host longer than 255 bytes";
	if (text[0] == '[') {
		if (n < 3 || text[n - 1] != ']') return "must be [v6]:port";
		out->host = xstrndup(text + 1, n - 2);
	} else if (memchr(text, ':', n) != NULL) {
		return "must have an IPv6 address in brackets, as in [::1]:22121";
	} else {
		/* "*" as people write it elsewhere */
		out->host = n == 1 && text[0] == '*' ? xstrdup("") : xstrndup(text, n);
	}
	return NULL;
}

bool listen_spec_parse(const char *text, struct listen_spec *out, const char **why_out)
{
	*out = (struct listen_spec){ 0 };
	for (const unsigned char *p = (const unsigned char *)text; *p != '\0'; p++) {
		if (*p >= 0x20 && *p != 0x7f) continue;
		*why_out = "holds a control character";
		return false;
	}
	*why_out = text[0] == '/' ? listen_parse_path(text, out) : listen_parse_tcp(text, out);
	if (*why_out == NULL) {
		out->text = xstrdup(text);
		return true;
	}
	listen_spec_fini(out);
	return false;
}

void listen_spec_fini(struct listen_spec *l)
{
	free(l->text);
	free(l->host);
	*l = (struct listen_spec){ 0 };
}

char *listen_spec_text(const struct listen_spec *l)
{
	bool path = l->port == 0 && !l->port_any;
	if (path && (l->mode != 0 || strchr(l->host, ' ') != NULL))
		return xasprintf("%s 0%o", l->host, l->mode);
	if (path) return xstrdup(l->host);
	bool v6 = strchr(l->host, ':') != NULL;
	return xasprintf(v6 ? "[%s]:%u" : "%s:%u", l->host, l->port);
}

int listen_spec_compare(const struct listen_spec *a, const struct listen_spec *b)
{
	int c = strcmp(a->host, b->host);
	return c != 0 ? c : (a->port > b->port) - (a->port < b->port);
}

void listen_list_add(struct listen_list *l, struct listen_spec address)
{
	l->items = xreallocarray(l->items, l->count + 1, sizeof(*l->items));
	l->items[l->count++] = address;
}

char *listen_list_text(const struct listen_list *l)
{
	struct scratch out = { 0 };
	for (uint32_t i = 0; i < l->count; i++)
		scratch_printf(&out, "%s%s", i > 0 ? ", " : "", l->items[i].text);
	return out.p;
}
