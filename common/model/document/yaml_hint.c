#include "common/model/document/yaml_hint.h"

#include <ctype.h>
#include <stdio.h>

#include "common/model/document/lookalike.h"

/* The line without its comment and its line end; empty if the text has fewer lines. */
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

/* "::", or a bracket with the beginning of an IPv6 address, outside quotes. */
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

/* "timeout:400" */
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

bool yaml_hint(struct slice text, uint32_t line, char *out, size_t cap)
{
	struct lookalike found;
	if (text.n == 0) return false;
	const struct slice typed = line_at(text, line);
	const char *hint = ascii_hint(typed);
	if (hint != NULL) snprintf(out, cap, "line %u %s", line, hint);
	else if (lookalike_find(typed, &found))
		snprintf(out, cap, "line %u holds %s (U+%04X)", line, found.what, found.code);
	else return false;
	return true;
}
