#include "common/model/document/yaml_hint.h"

#include <ctype.h>
#include <stdio.h>

#include "common/model/document/lookalike.h"

/* Returns line number `line`, without its comment and newline. The result is empty if the text has
 * fewer lines. */
static struct slice line_at(struct slice text, uint32_t line)
{
	size_t start = 0, end;
	if (slice_begins(text, SLICE("\xef\xbb\xbf"))) start = 3;
	for (; line > 1 && start < text.n; start++) line -= text.p[start] == '\n';
	for (end = start; end < text.n && text.p[end] != '\n'; end++)
		if (text.p[end] == '#' && (end == start || text.p[end - 1] == ' ')) break;
	return (struct slice){ text.p + start, end - start };
}

static bool is_among(char c, const char *set)
{
	return c != '\0' && strchr(set, c) != NULL;
}

static size_t skip(struct slice line, size_t at, const char *set)
{
	while (at < line.n && is_among(line.p[at], set)) at++;
	return at;
}

/* True if, outside quotes, the line has "::" or an IPv6 address in brackets. */
static bool has_bare_ipv6(struct slice line)
{
	char quote = 0;
	for (size_t i = 0; i + 1 < line.n; i++) {
		const char c = line.p[i];
		if (quote != 0) {
			if (c == quote) quote = 0;
		} else if (c == '"' || c == '\'') {
			quote = c;
		} else if (c == ':' && line.p[i + 1] == ':') {
			return true;
		} else if (c == '[') {
			const size_t end = skip(line, i + 1, "0123456789abcdefABCDEF:");
			if (end < line.n && line.p[end] == ']' && memchr(line.p + i, ':', end - i))
				return true;
		}
	}
	return false;
}

/* True for a line like "timeout:400". */
static bool lacks_space_after_key(struct slice line)
{
	const size_t start = skip(line, 0, " ");
	const size_t end = skip(line, start, "abcdefghijklmnopqrstuvwxyz_");
	return end > start && end + 1 < line.n && line.p[end] == ':' &&
	       isgraph((unsigned char)line.p[end + 1]);
}

static const char *ascii_hint(struct slice line)
{
	if (line.n == 0) return NULL;
	if (memchr(line.p, '\t', skip(line, 0, " \t-")) != NULL)
		return "is indented with a tab; YAML needs spaces";
	if (slice_begins(line, SLICE("```"))) return "is a fence of Markdown; remove it";
	if (has_bare_ipv6(line))
		return "has an IPv6 address without quotes; write it like \"[::1]:11211\"";
	if (lacks_space_after_key(line)) return "needs a space after the colon";
	if (memmem(line.p, line.n, " *:", 3) != NULL)
		return "has an address that begins with '*'; put it in quotes";
	return NULL;
}

/* Find a lookalike character outside quotes. Inside quotes it cannot cause a syntax error. */
static bool find_bare_lookalike(struct slice line, struct lookalike *out)
{
	for (size_t at = 0; at < line.n;) {
		size_t end = at;
		while (end < line.n && !is_among(line.p[end], "\"'")) end++;
		if (lookalike_find((struct slice){ line.p + at, end - at }, out)) return true;
		if (end == line.n) break;
		const char *close = memchr(line.p + end + 1, line.p[end], line.n - end - 1);
		at = close != NULL ? (size_t)(close - line.p) + 1 : end + 1;
	}
	return false;
}

/* The last line before `line` that is neither empty nor a comment; 0: there is none near it. */
static uint32_t line_before(struct slice text, uint32_t line)
{
	enum { BACK_MAX = 32 }; /* limits the cost: line_at() scans the text from its start */
	for (uint32_t back = 1; back < line && back <= BACK_MAX; back++) {
		const struct slice typed = line_at(text, line - back);
		if (skip(typed, 0, " \r") < typed.n) return line - back;
	}
	return 0;
}

bool yaml_hint(struct slice text, uint32_t line, uint32_t context_line, char *out, size_t cap)
{
	if (text.n == 0) return false;
	/* libyaml often notices a mistake one line too late, so also check the previous line. */
	const uint32_t lines[] = { line, line_before(text, line), context_line };
	enum { LINES = sizeof(lines) / sizeof(lines[0]) };
	/* Check for lookalikes first, because users cannot see them. Also, ascii_hint() can give a
	 * false alarm that would hide the real mistake. For example, it blames the unquoted IPv6
	 * address in zk:[::1]:2181, although that value is valid YAML. */
	for (size_t i = 0; i < LINES; i++) {
		struct lookalike found;
		if (lines[i] == 0 || !find_bare_lookalike(line_at(text, lines[i]), &found))
			continue;
		snprintf(out, cap, "line %u holds %s (U+%04X): type it again", lines[i], found.what,
			 found.code);
		return true;
	}
	for (size_t i = 0; i < LINES; i++) {
		const char *hint = lines[i] != 0 ? ascii_hint(line_at(text, lines[i])) : NULL;
		if (hint == NULL) continue;
		snprintf(out, cap, "line %u %s", lines[i], hint);
		return true;
	}
	return false;
}
