#include "proxy/spool/spool_line.h"

#include <arpa/inet.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/hex.h"

#define COMMAND "delete "

void kept_delete_init(struct kept_delete *d, const char *pool, const struct server_spec *server,
		      struct slice key)
{
	*d = (struct kept_delete){ .time_s = clock_wall_us() / 1000000,
				   .port = server->endpoint.port,
				   .key_bytes = (uint16_t)key.n };
	memcpy(d->key, key.p, key.n);
	strlcpy(d->host, server->endpoint.host, sizeof(d->host));
	strlcpy(d->pool, pool, sizeof(d->pool));
}

bool kept_delete_is_for(const struct kept_delete *d, const struct server_spec *server)
{
	struct in6_addr a, b;
	if (d->port != server->endpoint.port) return false;
	return strcmp(d->host, server->endpoint.host) == 0 ||
	       (inet_pton(AF_INET6, d->host, &a) == 1 &&
		inet_pton(AF_INET6, server->endpoint.host, &b) == 1 &&
		memcmp(&a, &b, sizeof(a)) == 0);
}

bool key_is_plain(struct slice key)
{
	for (size_t i = 0; i < key.n; i++)
		if ((unsigned char)key.p[i] <= ' ' || key.p[i] == 127) return false;
	return true;
}

/* --- writing ------------------------------------------------------------------------------- */

void spool_line_write(const struct kept_delete *d, enum spool_format format, struct scratch *out)
{
	const struct slice key = { d->key, d->key_bytes };
	json_t *text = key_is_plain(key) ? json_stringn(key.p, key.n) : NULL, *what;
	const bool is_first = format == SPOOL_AS1 && text;
	if (is_first) {
		what = json_pack("[s, i, s++]", d->host, (int)d->port, COMMAND,
				 json_string_value(text), "\r\n");
		json_decref(text);
	} else {
		what = json_pack("{s:o, s:s, s:o}", "h", json_sprintf("[%s]:%u", d->host, d->port),
				 "p", d->pool, text ? "k" : "x", text ? text : hex_json(key));
	}
	json_t *line = json_pack("[s, I, s, o?]", is_first ? "AS1.0" : "AS2.0",
				 (json_int_t)d->time_s, "C", what);
	json_text_write(line, JSON_COMPACT, out);
	scratch_puts(out, SLICE("\n"));
	json_decref(line);
}

/* --- reading ------------------------------------------------------------------------------- */

/* mcrouter writes the bytes of a key as they are, also where they are no UTF-8. Such a line is read
 * as Latin-1, and key_take() turns the letters into bytes again. */
static json_t *load_as_latin1(struct slice line)
{
	struct scratch text = { 0 };
	for (size_t i = 0; i < line.n; i++) {
		const unsigned char c = (unsigned char)line.p[i];
		scratch_printf(&text, c < 128 ? "%c" : "\\u%04x", c);
	}
	json_t *doc = json_loadb(text.p, text.n, JSON_ALLOW_NUL, NULL);
	scratch_fini(&text);
	return doc;
}

static bool key_take(struct kept_delete *d, struct slice text, bool is_latin1)
{
	for (size_t i = 0; i < text.n; i++) {
		unsigned c = (unsigned char)text.p[i];
		if (is_latin1 && c >= 128 && ++i < text.n)
			c = (c & 3) << 6 | ((unsigned char)text.p[i] & 63);
		if (d->key_bytes == MC_KEY_MAX) return false;
		d->key[d->key_bytes++] = (char)c;
	}
	return d->key_bytes > 0;
}

static bool key_take_hex(struct kept_delete *d, const char *hex)
{
	const struct slice digits = slice_of(hex);
	if (digits.n == 0 || digits.n / 2 > MC_KEY_MAX || !hex_decode(digits, d->key)) return false;
	d->key_bytes = digits.n / 2;
	return true;
}

static bool server_take(struct kept_delete *d, struct slice host, uint64_t port)
{
	if (host.n == 0 || host.n >= sizeof(d->host) || port > PORT_MAX) return false;
	memcpy(d->host, host.p, host.n);
	d->port = (uint16_t)port;
	return true;
}

/* "[host]:port"; our earlier files have "host:port" or "/path". */
static bool address_take(struct kept_delete *d, const char *text)
{
	const char *colon = strrchr(text, ':');
	uint64_t port;
	if (*text == '/') return server_take(d, slice_of(text), 0);
	if (!colon || !slice_number(slice_of(colon + 1), &port)) return false;
	struct slice host = { text, (size_t)(colon - text) };
	if (*text == '[' && host.n >= 2) host = (struct slice){ text + 1, host.n - 2 };
	return server_take(d, host, port);
}

static bool read_as1(const json_t *what, bool is_latin1, struct kept_delete *d)
{
	const char *host = json_string_value(json_array_get(what, 0)),
		   *command = json_string_value(json_array_get(what, 2));
	if (!host || !command || !slice_begins(slice_of(command), SLICE(COMMAND))) return false;
	const char *key = command + sizeof(COMMAND) - 1;
	return server_take(d, slice_of(host),
			   (uint64_t)json_integer_value(json_array_get(what, 1))) &&
	       key_take(d, (struct slice){ key, strcspn(key, " \r\n") }, is_latin1);
}

static bool read_as2(const json_t *what, bool is_latin1, struct kept_delete *d)
{
	const json_t *key = json_object_get(what, "k");
	const char *hex = json_string_value(json_object_get(what, "x")),
		   *pool = json_string_value(json_object_get(what, "p")),
		   *server = json_string_value(json_object_get(what, "h"));
	if (!server || !address_take(d, server)) return false;
	if (pool && strlen(pool) < sizeof(d->pool)) strlcpy(d->pool, pool, sizeof(d->pool));
	if (hex) return key_take_hex(d, hex);
	return key_take(d, (struct slice){ json_string_value(key), json_string_length(key) },
			is_latin1);
}

bool spool_line_read(struct slice line, struct kept_delete *out)
{
	json_t *doc = json_loadb(line.p, line.n, JSON_ALLOW_NUL, NULL);
	const bool is_latin1 = !doc && line.n > 0;
	if (is_latin1) doc = load_as_latin1(line);
	const char *format = json_string_value(json_array_get(doc, 0));
	const double time_s = json_number_value(json_array_get(doc, 1));
	const json_t *what = json_array_get(doc, 3);
	bool good = false;
	*out =
	    (struct kept_delete){ .time_s = time_s >= 1 && time_s < 1e15 ? (uint64_t)time_s : 1 };
	if (format && strcmp(format, "AS1.0") == 0) good = read_as1(what, is_latin1, out);
	if (format && strcmp(format, "AS2.0") == 0) good = read_as2(what, is_latin1, out);
	json_decref(doc);
	return good;
}
