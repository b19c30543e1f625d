#include "common/proto/redis/redis_replies.h"

#include <stdio.h>

/* --- errors -------------------------------------------------------------------------------- */

bool redis_refuses_command(struct slice reply)
{
	static const char *const signs[] = { "noperm",	    "unknown command", "unknown subcommand",
					     "not allowed", "disabled",	       "not supported",
					     "unsupported", "no permission" };
	char text[200];
	if (!resp_is_error(reply) || slice_begins(reply, SLICE("-OOM ")) ||
	    redis_must_ask_again(reply))
		return false;
	snprintf(text, sizeof(text), "%.*s", (int)(reply.n < sizeof(text) ? reply.n : sizeof(text)),
		 reply.p);
	for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
		if (strcasestr(text, signs[i])) return true;
	return false;
}

bool redis_must_ask_again(struct slice reply)
{
	static const char *const states[] = { "-BUSY ",	       "-LOADING",
					      "-MASTERDOWN ",  "-TRYAGAIN ",
					      "-CLUSTERDOWN ", "-NOAUTH ",
					      "-DENIED ",      "-ERR max number of clients" };
	for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++)
		if (slice_begins(reply, slice_of(states[i]))) return true;
	return false;
}

/* --- lines and fields ---------------------------------------------------------------------- */

static struct slice skip(struct slice s, size_t bytes)
{
	return (struct slice){ s.p + bytes, s.n - bytes };
}

/* Returns the bytes before the first `mark`, or all bytes if there is none. Removes them and the
 * mark from *rest. */
static struct slice take_until(struct slice *rest, char mark)
{
	if (rest->n == 0) return *rest;
	const char *end = memchr(rest->p, mark, rest->n);
	const struct slice part = { rest->p, end != NULL ? (size_t)(end - rest->p) : rest->n };
	*rest = skip(*rest, part.n + (end != NULL));
	return part;
}

static struct slice take_line(struct slice *rest)
{
	return slice_trim_newline(take_until(rest, '\n'));
}

/* Find a line that starts with `begin` and the byte `mark`. Returns everything after the mark, up
 * to the end of `text`. */
static struct slice find_line(struct slice text, struct slice begin, char mark)
{
	for (struct slice rest = text; begin.n > 0 && rest.n > begin.n;) {
		const char *at = memmem(rest.p, rest.n - 1, begin.p, begin.n);
		if (at == NULL) break;
		rest = skip(rest, (size_t)(at - rest.p));
		if ((at == text.p || at[-1] == '\n') && at[begin.n] == mark)
			return skip(rest, begin.n + 1);
		rest = skip(rest, 1);
	}
	return (struct slice){ 0 };
}

/* The value of "name=value" in a list of such pairs. */
static struct slice find_pair(struct slice pairs, char separator, const char *name)
{
	const struct slice wanted = slice_of(name);
	while (pairs.n > 0) {
		const struct slice pair = take_until(&pairs, separator);
		if (pair.n > wanted.n && pair.p[wanted.n] == '=' && slice_begins(pair, wanted))
			return skip(pair, wanted.n + 1);
	}
	return (struct slice){ 0 };
}

/* --- INFO ---------------------------------------------------------------------------------- */

struct slice redis_info_text(struct slice reply)
{
	const size_t format_bytes = strlen("txt:");
	if (reply.n == 0 || reply.p[0] != '=') return resp_text(reply);
	take_line(&reply);
	if (reply.n < format_bytes + 2) return (struct slice){ 0 };
	return (struct slice){ reply.p + format_bytes, reply.n - format_bytes - 2 };
}

struct slice redis_info_section(struct slice info, const char *title)
{
	char head[64];
	snprintf(head, sizeof(head), "# %s\r", title);
	const struct slice below = find_line(info, slice_of(head), '\n');
	struct slice rest = below;
	while (rest.n > 0 && rest.p[0] != '#') take_line(&rest);
	return (struct slice){ below.p, below.n - rest.n };
}

bool redis_info_next(struct slice *rest, struct info_line *out)
{
	while (rest->n > 0) {
		const struct slice line = take_line(rest);
		out->value = line;
		out->name = take_until(&out->value, ':');
		if (out->name.n < line.n) return true;
	}
	return false;
}

struct slice redis_info_field(struct slice info, struct slice name)
{
	struct slice rest = find_line(info, name, ':');
	return take_line(&rest);
}

uint64_t redis_info_number(struct slice info, const char *name)
{
	uint64_t number = 0;
	return slice_number(redis_info_field(info, slice_of(name)), &number) ? number : 0;
}

bool redis_info_is(struct slice info, const char *name, const char *value)
{
	const struct slice found = redis_info_field(info, slice_of(name));
	return found.p != NULL && slice_eq(found, slice_of(value));
}

bool redis_info_copy(struct slice info, const char *name, char *out, size_t size)
{
	const struct slice value = redis_info_field(info, slice_of(name));
	if (value.p == NULL) return false;
	snprintf(out, size, "%.*s", (int)(value.n < size ? value.n : size - 1), value.p);
	return true;
}

bool redis_info_shows_snapshot(struct slice info)
{
	static const char *const counts[] = { "rdb_saves", "rdb_last_load_keys_loaded" };
	char count[24];
	for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++)
		if (redis_info_copy(info, counts[i], count, sizeof(count)) && count[0] != '0')
			return true;
	return redis_info_copy(info, "rdb_last_bgsave_time_sec", count, sizeof(count)) &&
	       count[0] != '-';
}

uint64_t redis_info_part(struct slice value, const char *name)
{
	uint64_t number = 0;
	return slice_number(find_pair(value, ',', name), &number) ? number : 0;
}

/* True if `name` is `word` and a number, such as "db0". */
static bool is_numbered(struct slice name, struct slice word, uint64_t *number_out)
{
	return slice_begins(name, word) && slice_number(skip(name, word.n), number_out);
}

bool redis_info_database(const struct info_line *line, struct info_database *out)
{
	if (!is_numbered(line->name, SLICE("db"), &out->number)) return false;
	out->keys = redis_info_part(line->value, "keys");
	out->expires = redis_info_part(line->value, "expires");
	out->avg_ttl_ms = redis_info_part(line->value, "avg_ttl");
	return true;
}

bool redis_info_next_database(struct slice *rest, struct info_database *out)
{
	for (struct info_line line; redis_info_next(rest, &line);)
		if (redis_info_database(&line, out)) return true;
	return false;
}

bool redis_info_replica(const struct info_line *line, struct info_replica *out)
{
	uint64_t number = 0;
	if (!is_numbered(line->name, SLICE("slave"), &number)) return false;
	*out = (struct info_replica){
		.ip = find_pair(line->value, ',', "ip"),
		.port = redis_info_part(line->value, "port"),
		.offset = redis_info_part(line->value, "offset"),
		.is_online = slice_eq(find_pair(line->value, ',', "state"), SLICE("online")),
	};
	out->has_lag = slice_number(find_pair(line->value, ',', "lag"), &out->lag_s);
	return true;
}

/* --- SCAN ---------------------------------------------------------------------------------- */

bool redis_scan_read(struct slice reply, struct scan_page *out)
{
	struct resp_cursor parts;
	const bool is_page = resp_enter(reply, &parts) && parts.left == 2 &&
			     slice_number(resp_text(resp_next(&parts)), &out->cursor) &&
			     resp_enter(parts.bytes, &out->elements);
	if (!is_page) *out = (struct scan_page){ 0 };
	return is_page;
}

/* --- CLIENT LIST --------------------------------------------------------------------------- */

bool client_list_next(struct slice *rest, struct listed_client *out)
{
	while (rest->n > 0) {
		out->line = take_line(rest);
		if (slice_number(client_list_field(out->line, "id"), &out->id)) return true;
	}
	return false;
}

struct slice client_list_field(struct slice line, const char *name)
{
	return find_pair(slice_trim_newline(line), ' ', name);
}
