#include "proxy/redis/tracking/script_text.h"

#include <ctype.h>

#include "common/proto/redis/resp_commands.h"

/* Splits Lua 5.1 source into tokens: words, quoted strings and punctuation. */
struct lua_reader {
	struct slice token; /* the current token; empty at the end of the text */
	struct slice rest;
	/* The text has a long string or long comment, which this reader cannot parse. */
	bool is_lost;
};

static bool is_word_byte(char c)
{
	return isalnum((unsigned char)c) || c == '_';
}

static bool is_quote(char c)
{
	return c == '"' || c == '\'';
}

static bool begins_long_bracket(struct slice text)
{
	return slice_begins(text, SLICE("[[")) || slice_begins(text, SLICE("[="));
}

static struct slice take_bytes(struct lua_reader *r, size_t n)
{
	const struct slice taken = { r->rest.p, n < r->rest.n ? n : r->rest.n };
	r->rest = (struct slice){ r->rest.p + taken.n, r->rest.n - taken.n };
	return taken;
}

static void skip_blanks_and_comments(struct lua_reader *r)
{
	for (;;) {
		while (r->rest.n > 0 && isspace((unsigned char)r->rest.p[0])) take_bytes(r, 1);
		if (!slice_begins(r->rest, SLICE("--"))) return;
		take_bytes(r, 2);
		r->is_lost |= begins_long_bracket(r->rest);
		while (r->rest.n > 0 && r->rest.p[0] != '\n' && r->rest.p[0] != '\r')
			take_bytes(r, 1);
	}
}

static void advance(struct lua_reader *r)
{
	skip_blanks_and_comments(r);
	const struct slice text = r->rest;
	size_t n = slice_begins(text, SLICE("==")) ? 2 : 1;
	r->is_lost |= begins_long_bracket(text);
	if (text.n > 0 && is_word_byte(text.p[0])) {
		while (n < text.n && is_word_byte(text.p[n])) n++;
	} else if (text.n > 0 && is_quote(text.p[0])) {
		while (n < text.n && text.p[n] != text.p[0]) n += text.p[n] == '\\' ? 2 : 1;
		n++;
	}
	r->token = take_bytes(r, n);
}

static bool is_at(const struct lua_reader *r, const char *token)
{
	return slice_eq(r->token, slice_of(token));
}

static bool take(struct lua_reader *r, const char *token)
{
	if (!is_at(r, token)) return false;
	advance(r);
	return true;
}

/* Consumes an expression such as KEYS[1] or KEYS[i]. Returns false if there is none. */
static bool take_named_key(struct lua_reader *r)
{
	if (!take(r, "KEYS") || !take(r, "[") || r->token.n == 0 || !is_word_byte(r->token.p[0]))
		return false;
	advance(r);
	return take(r, "]");
}

/* Consumes the arguments of a Redis call, up to the last key. Returns false if the call may read a
 * key that is not in KEYS. The keys of a write do not matter, because Redis does not track them. */
static bool take_call(struct lua_reader *r)
{
	if (!take(r, "(") || r->token.n < 3 || !is_quote(r->token.p[0])) return false;
	const struct resp_command *row =
	    resp_command_find((struct slice){ r->token.p + 1, r->token.n - 2 });
	uint32_t key_count = 0;
	advance(r);
	if (!row) return false;
	const bool has_one_key =
	    (row->rule == RULE_RANGE || row->rule == RULE_XX) && row->first == 1 && row->last == 1;
	const bool is_read =
	    row->op.access != OP_WRITE && row->op.id != RESP_TIME && row->op.id != RESP_PUBLISH;
	while (take(r, ",")) {
		if (!is_at(r, "KEYS")) return !is_read || (has_one_key && key_count > 0);
		if (!take_named_key(r)) return false;
		key_count++;
	}
	return is_at(r, ")");
}

/* True if the current token is a name such as `_G` or `loadstring`. With these, a script can call
 * the server or replace KEYS in ways that this parser would miss. */
static bool is_at_indirection(const struct lua_reader *r)
{
	static const char *const names[] = { "_G",	   "getfenv", "setfenv", "load",
					     "loadstring", "debug",   "require" };
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (is_at(r, names[i])) return true;
	return false;
}

/* Consumes at least one token. Returns false if the script may read keys that are not in KEYS. */
static bool take_phrase(struct lua_reader *r)
{
	/* In Valkey, `server` is another name for `redis`. */
	if (take(r, "redis") || take(r, "server")) {
		if (!take(r, ".")) return false;
		return !(take(r, "call") || take(r, "pcall")) || take_call(r);
	}
	if (take(r, "#")) {
		take(r, "KEYS");
		return true;
	}
	/* If a comma or an equals sign follows KEYS[...], reject the script: it may be assigning to
	 * KEYS. */
	if (is_at(r, "KEYS")) return take_named_key(r) && !is_at(r, "=") && !is_at(r, ",");
	if (is_at_indirection(r)) return false;
	advance(r);
	return true;
}

bool script_text_reads_only_named_keys(struct slice text)
{
	struct lua_reader r = { .rest = text };
	for (advance(&r); r.token.n > 0;)
		if (!take_phrase(&r)) return false;
	return !r.is_lost;
}
