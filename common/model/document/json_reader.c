#include "common/model/document/json_reader.h"

#include <string.h>

#include "common/base/hex.h"
#include "common/base/scratch.h"
#include "common/base/utf8.h"

enum { REPLACEMENT = 0xfffd, HIGH_SURROGATE = 0xd800, LOW_SURROGATE = 0xdc00, SURROGATES = 0x400 };

struct json_place {
	uint32_t line, column;
};

struct json_reader {
	const char *p, *end;
	struct json_place place; /* the line and column of `p` */
	uint32_t nodes_left;
	struct node *root;
	/* the last key and the last value that were read; each ends in a NUL */
	struct scratch key, text;
	struct json_place key_place;
};

/* The next byte, or -1 at the end. */
static int peek(const struct json_reader *j)
{
	return j->p < j->end ? (unsigned char)*j->p : -1;
}

static void advance(struct json_reader *j)
{
	const int c = (unsigned char)*j->p++;
	if (c == '\n' || (c == '\r' && peek(j) != '\n')) {
		j->place.line++;
		j->place.column = 1;
	} else if ((c & 0xc0) != 0x80) {
		j->place.column++;
	}
}

static bool take(struct json_reader *j, int c)
{
	if (peek(j) != c) return false;
	advance(j);
	return true;
}

static bool next_is_among(const struct json_reader *j, const char *bytes)
{
	return peek(j) > 0 && strchr(bytes, peek(j));
}

static void skip_blanks(struct json_reader *j)
{
	while (next_is_among(j, " \t\r\n")) advance(j);
}

/* --- strings --------------------------------------------------------------------------------- */

static void put_utf8(struct scratch *out, uint32_t code)
{
	static const unsigned char marks[] = { 0, 0xc0, 0xe0, 0xf0 };
	const unsigned more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
	unsigned char bytes[4];
	for (unsigned i = more; i > 0; i--, code >>= 6) bytes[i] = 0x80 | (code & 0x3f);
	bytes[0] = (unsigned char)(marks[more] | code);
	scratch_put(out, bytes, more + 1);
}

static bool is_surrogate(uint32_t code)
{
	return code >= HIGH_SURROGATE && code < LOW_SURROGATE + SURROGATES;
}

/* Returns the code of the escape "\uXXXX" at the current position, without advancing. Returns 0 if
 * there is no such escape. */
static uint32_t peek_code(const struct json_reader *j)
{
	unsigned char code[2];
	if (j->end - j->p < 6 || j->p[0] != '\\' || j->p[1] != 'u') return 0;
	return hex_decode((struct slice){ j->p + 2, 4 }, code) ? code[0] * 256u + code[1] : 0;
}

static void skip_code(struct json_reader *j)
{
	for (int i = 0; i < 6; i++) advance(j);
}

/* The character that the escape stands for. 0: the escape is invalid, or stands for NUL. */
static uint32_t read_escape(struct json_reader *j)
{
	static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
	const uint32_t code = peek_code(j);
	if (code == 0) {
		advance(j);
		const char *letter = peek(j) > 0 ? strchr(letters, peek(j)) : NULL;
		if (!letter) return 0;
		advance(j);
		return (uint32_t)meanings[letter - letters];
	}
	skip_code(j);
	if (!is_surrogate(code)) return code;
	const uint32_t low = peek_code(j);
	if (code >= LOW_SURROGATE || low < LOW_SURROGATE || !is_surrogate(low)) return REPLACEMENT;
	skip_code(j);
	return 0x10000 + (code - HIGH_SURROGATE) * SURROGATES + (low - LOW_SURROGATE);
}

/* Read one UTF-8 character. Returns 0 for a control character or invalid UTF-8. */
static uint32_t read_character(struct json_reader *j)
{
	const struct utf8_char c = utf8_decode((struct slice){ j->p, (size_t)(j->end - j->p) });
	if (c.code < ' ' && c.code != '\t') return 0;
	for (uint32_t i = 0; i < c.bytes; i++) advance(j);
	return c.code;
}

static bool read_string(struct json_reader *j, struct scratch *out)
{
	out->n = 0;
	if (!take(j, '"')) return false;
	while (!take(j, '"')) {
		const uint32_t code = peek(j) == '\\' ? read_escape(j) : read_character(j);
		if (code == 0) return false;
		put_utf8(out, code);
	}
	scratch_put(out, "", 1);
	return true;
}

/* --- values ---------------------------------------------------------------------------------- */

/* Read a number, true, false or null. Returns NODE_BAD for anything else. */
static enum node_kind read_plain(struct json_reader *j)
{
	const char *start = j->p;
	while (next_is_among(j, "0123456789+-.Eaeflnrstu")) advance(j);
	if (j->p == start) return NODE_BAD;
	j->text.n = 0;
	scratch_put(&j->text, start, (size_t)(j->p - start));
	scratch_put(&j->text, "", 1);
	const enum node_kind kind = node_kind_of_plain(j->text.p);
	return kind == NODE_STRING ? NODE_BAD : kind;
}

static bool read_key(struct json_reader *j)
{
	j->key_place = j->place;
	if (!read_string(j, &j->key)) return false;
	skip_blanks(j);
	return take(j, ':');
}

static bool read_value(struct json_reader *j, struct node *parent, unsigned depth);

static bool read_members(struct json_reader *j, struct node *n, unsigned depth)
{
	const int close = n->kind == NODE_MAP ? '}' : ']';
	do {
		skip_blanks(j);
		if (peek(j) == close) break;
		if (n->kind == NODE_MAP && !read_key(j)) return false;
		if (!read_value(j, n, depth)) return false;
		skip_blanks(j);
	} while (take(j, ','));
	return take(j, close);
}

/* `depth`: the number of objects and arrays around the value. */
static bool read_value(struct json_reader *j, struct node *parent, unsigned depth)
{
	skip_blanks(j);
	const struct json_place place = j->place;
	enum node_kind kind;
	if (take(j, '{')) kind = NODE_MAP;
	else if (take(j, '[')) kind = NODE_LIST;
	else if (peek(j) == '"') kind = read_string(j, &j->text) ? NODE_STRING : NODE_BAD;
	else kind = read_plain(j);
	const bool has_members = kind == NODE_MAP || kind == NODE_LIST;
	if (kind == NODE_BAD || j->nodes_left == 0 || (has_members && depth == NODE_DEPTH_MAX))
		return false;
	j->nodes_left--;
	const bool has_key = parent && parent->kind == NODE_MAP;
	struct node *n =
	    node_new(parent, kind, has_key ? j->key.p : NULL, has_members ? NULL : j->text.p);
	n->line = place.line;
	n->column = place.column;
	n->key_line = has_key ? j->key_place.line : place.line;
	n->key_column = has_key ? j->key_place.column : place.column;
	if (!parent) j->root = n;
	return !has_members || read_members(j, n, depth + 1);
}

struct node *json_read_nodes(const char *text, size_t n, uint32_t nodes_max)
{
	if (n == 0) return NULL;
	struct json_reader j = { .p = text + json_mark_bytes(text, n),
				 .end = text + n,
				 .place = { 1, 1 },
				 .nodes_left = nodes_max };
	skip_blanks(&j);
	const bool is_read = next_is_among(&j, "{[") && read_value(&j, NULL, 0);
	skip_blanks(&j);
	if (!is_read || j.p != j.end) node_free(&j.root);
	scratch_fini(&j.key);
	scratch_fini(&j.text);
	return j.root;
}

size_t json_mark_bytes(const char *text, size_t n)
{
	return n >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

void json_replace_nuls(char *text, size_t n)
{
	for (size_t i = 0; i + 6 <= n; i++) {
		if (text[i] != '\\') continue;
		i++;
		if (memcmp(text + i, "u0000", 5) == 0) memcpy(text + i, "ufffd", 5);
	}
}
