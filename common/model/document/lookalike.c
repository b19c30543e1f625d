#include "common/model/document/lookalike.h"

#include "common/base/utf8.h"

static const struct {
	uint32_t first, last;
	const char *what;
} ranges[] = {
	{ 0x00a0, 0x00a0, "a no-break space" },
	{ 0x00ab, 0x00ab, "a typographic quote" },
	{ 0x00ad, 0x00ad, "a soft hyphen" },
	{ 0x00b4, 0x00b4, "an accent in place of a quote" },
	{ 0x00bb, 0x00bb, "a typographic quote" },
	{ 0x034f, 0x034f, "an invisible character" },
	{ 0x061c, 0x061c, "an invisible character" },
	{ 0x115f, 0x1160, "an invisible character" },
	{ 0x1680, 0x1680, "a typographic space" },
	{ 0x180b, 0x180f, "an invisible character" },
	{ 0x2000, 0x200a, "a typographic space" },
	{ 0x200b, 0x200b, "a zero-width space" },
	{ 0x200c, 0x200f, "an invisible character" },
	{ 0x2010, 0x2015, "a typographic dash" },
	{ 0x2018, 0x201f, "a curly quote" },
	{ 0x2028, 0x202e, "an invisible character" },
	{ 0x202f, 0x202f, "a no-break space" },
	{ 0x2032, 0x2033, "a typographic quote" },
	{ 0x2039, 0x203a, "a typographic quote" },
	{ 0x205f, 0x205f, "a typographic space" },
	{ 0x2060, 0x206f, "an invisible character" },
	{ 0x2212, 0x2212, "a typographic dash" },
	{ 0x2800, 0x2800, "an invisible character" },
	{ 0x3000, 0x3000, "a full-width space" },
	{ 0x3164, 0x3164, "an invisible character" },
	{ 0xfe00, 0xfe0f, "an invisible character" },
	{ 0xfeff, 0xfeff, "a byte order mark" },
	{ 0xff01, 0xff5e, "a full-width form of an ASCII character" },
	{ 0xffa0, 0xffa0, "an invisible character" },
	{ 0xfff9, 0xfffc, "an invisible character" },
	{ 0xfffd, 0xfffd, "the mark of a lost character" },
	{ 0xe0000, 0xe01ef, "an invisible character" },
};

bool lookalike_find(struct slice text, struct lookalike *out)
{
	for (size_t at = 0; at < text.n; at++) {
		const uint32_t code = utf8_decode((struct slice){ text.p + at, text.n - at }).code;
		for (size_t i = 0; code >= 0x80 && i < sizeof(ranges) / sizeof(ranges[0]); i++) {
			if (code < ranges[i].first || code > ranges[i].last) continue;
			*out = (struct lookalike){ code, ranges[i].what };
			return true;
		}
	}
	return false;
}

/* True if the value may be a password. The test searches the value's key and all enclosing keys. It
 * looks for short fragments such as "pass", so it also catches misspelt keys. */
static bool may_be_secret(const struct node *n)
{
	static const char *const words[] = { "pass", "auth", "secret", "token", "user", "url" };
	for (; n != NULL; n = n->parent)
		for (size_t i = 0; n->key != NULL && i < sizeof(words) / sizeof(words[0]); i++)
			if (strstr(n->key, words[i]) != NULL) return true;
	return false;
}

static void warn_of(const struct node *n, enum report_at at, const char *text, struct report *r)
{
	struct lookalike found;
	if (text == NULL || !lookalike_find(slice_of(text), &found)) return;
	if (at == AT_VALUE && may_be_secret(n))
		report_warning(r, n, at, "the value holds %s, which counts as part of it",
			       found.what);
	else
		report_warning(r, n, at, "'%.80s' holds %s (U+%04X), which counts as part of it",
			       text, found.what, found.code);
}

void lookalike_warn(const struct node *doc, struct report *r)
{
	warn_of(doc, AT_KEY, doc->key, r);
	warn_of(doc, AT_VALUE, doc->text, r);
	NODE_FOREACH (child, doc) lookalike_warn(child, r);
}
