#include "common/model/document/yaml.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

#include "common/base/memory.h"
#include "common/model/document/json_reader.h"
#include "common/model/document/lookalike.h"
#include "common/model/document/node.h"
#include "common/model/document/yaml_hint.h"

/* The tree under construction. */
struct yaml_build {
	struct report *report;
	yaml_parser_t parser;
	struct node *root;
	struct node *open; /* innermost unclosed list or map                         */
	uint32_t count;	   /* nodes made */
	unsigned depth;	   /* of `open`, 0 when none                                 */
	char *key;	   /* of the map entry whose value comes next, owned, or NULL */
	yaml_mark_t key_mark;
	unsigned skip; /* containers open inside a complex key, whose content is ignored */
	bool stop;     /* nothing after this can be understood                          */
};

/* libyaml counts from 0. */
static void yaml_error_at(struct yaml_build *b, yaml_mark_t at, const char *why)
{
	report_error_line(b->report, (uint32_t)at.line + 1, (uint32_t)at.column + 1, "%s", why);
}

static struct node *yaml_add(struct yaml_build *b, enum node_kind kind, const char *text,
			     yaml_mark_t at)
{
	if (++b->count > YAML_NODES_MAX) {
		yaml_error_at(b, at, "more values in one file than we read");
		b->stop = true;
		return NULL;
	}
	struct node *n = node_new(b->open, kind, b->key, text);
	n->line = (uint32_t)at.line + 1;
	n->column = (uint32_t)at.column + 1;
	n->key_line = (uint32_t)b->key_mark.line + 1;
	n->key_column = (uint32_t)b->key_mark.column + 1;
	free(b->key);
	b->key = NULL;
	if (b->open == NULL) b->root = n;
	return n;
}

static bool yaml_wants_key(const struct yaml_build *b)
{
	return b->open != NULL && b->open->kind == NODE_MAP && b->key == NULL;
}

static void yaml_take_key(struct yaml_build *b, const char *text, yaml_mark_t at)
{
	b->key = xstrdup(text);
	b->key_mark = at;
}

/* False, with the reason reported, when the node uses what we refuse. */
static bool yaml_is_simple(struct yaml_build *b, const unsigned char *anchor,
			   const unsigned char *tag, yaml_mark_t at)
{
	if (anchor != NULL)
		yaml_error_at(b, at, "anchors ('&name') are not supported: write the value out");
	if (tag != NULL)
		yaml_error_at(b, at, "tags ('!name') are not supported: write the value without");
	return anchor == NULL && tag == NULL;
}

static void yaml_on_scalar(struct yaml_build *b, const yaml_event_t *e)
{
	const char *text = (const char *)e->data.scalar.value;
	/* "!" alone marks a scalar as a string, as quotes do: still a tag */
	bool good = yaml_is_simple(b, e->data.scalar.anchor, e->data.scalar.tag, e->start_mark);

	if (strlen(text) != e->data.scalar.length) {
		yaml_error_at(b, e->start_mark, "the text holds a NUL character");
		good = false;
	}
	if (yaml_wants_key(b)) {
		yaml_take_key(b, text, e->start_mark);
		return;
	}
	enum node_kind kind = NODE_STRING;
	if (e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE) kind = node_kind_of_plain(text);
	yaml_add(b, good ? kind : NODE_BAD, text, e->start_mark);
}

static void yaml_on_alias(struct yaml_build *b, const yaml_event_t *e)
{
	yaml_error_at(b, e->start_mark, "aliases ('*name') are not supported: write the value out");
	if (yaml_wants_key(b)) yaml_take_key(b, "*", e->start_mark);
	else yaml_add(b, NODE_BAD, NULL, e->start_mark);
}

/* Nothing of the rest is read: libyaml's own time grows with the square of the depth. */
static void yaml_too_deep(struct yaml_build *b, yaml_mark_t at)
{
	yaml_error_at(b, at, "nested deeper than 64 levels");
	b->stop = true;
}

static void yaml_on_open(struct yaml_build *b, enum node_kind kind, const yaml_event_t *e)
{
	const unsigned char *anchor, *tag;
	if (kind == NODE_MAP) {
		anchor = e->data.mapping_start.anchor;
		tag = e->data.mapping_start.tag;
	} else {
		anchor = e->data.sequence_start.anchor;
		tag = e->data.sequence_start.tag;
	}
	if (yaml_wants_key(b)) {
		yaml_error_at(b, e->start_mark,
			      kind == NODE_MAP
				  ? "a key must be plain text, not a list or mapping"
				  : "a key must be plain text, not a list or mapping; YAML takes "
				    "an IPv6 address without quotes for such a key");
		b->skip = 1;
		return;
	}
	if (b->depth == NODE_DEPTH_MAX) {
		yaml_too_deep(b, e->start_mark);
		return;
	}
	yaml_is_simple(b, anchor, tag, e->start_mark);
	struct node *n = yaml_add(b, kind, NULL, e->start_mark);
	if (n == NULL) return;
	b->open = n;
	b->depth++;
}

static void yaml_on_close(struct yaml_build *b)
{
	b->open = b->open->parent;
	b->depth--;
}

static void yaml_on_document(struct yaml_build *b, const yaml_event_t *e)
{
	if (b->root == NULL) return;
	yaml_error_at(b, e->start_mark, "a second document starts here: only one is allowed");
	b->stop = true;
}

/* Inside a complex key only the nesting matters; at its end a placeholder key stands for it. */
static void yaml_skip(struct yaml_build *b, const yaml_event_t *e)
{
	if (e->type == YAML_MAPPING_START_EVENT || e->type == YAML_SEQUENCE_START_EVENT) b->skip++;
	if (e->type == YAML_MAPPING_END_EVENT || e->type == YAML_SEQUENCE_END_EVENT) b->skip--;
	if (b->depth + b->skip > NODE_DEPTH_MAX) yaml_too_deep(b, e->start_mark);
	if (b->skip == 0) yaml_take_key(b, "?", e->start_mark);
}

static void yaml_on_event(struct yaml_build *b, const yaml_event_t *e)
{
	if (b->skip > 0) {
		yaml_skip(b, e);
		return;
	}
	switch (e->type) {
	case YAML_NO_EVENT:
	case YAML_STREAM_START_EVENT:
	case YAML_DOCUMENT_END_EVENT: break;
	case YAML_STREAM_END_EVENT: b->stop = true; break;
	case YAML_DOCUMENT_START_EVENT: yaml_on_document(b, e); break;
	case YAML_ALIAS_EVENT: yaml_on_alias(b, e); break;
	case YAML_SCALAR_EVENT: yaml_on_scalar(b, e); break;
	case YAML_SEQUENCE_START_EVENT: yaml_on_open(b, NODE_LIST, e); break;
	case YAML_MAPPING_START_EVENT: yaml_on_open(b, NODE_MAP, e); break;
	case YAML_SEQUENCE_END_EVENT:
	case YAML_MAPPING_END_EVENT: yaml_on_close(b); break;
	}
}

/* The reader knows only the offset of the byte. In UTF-8 that gives its line. */
static void yaml_encoding_error(struct yaml_build *b, struct slice text, const char *problem)
{
	const size_t offset = b->parser.problem_offset;
	const bool counts = b->parser.encoding == YAML_UTF8_ENCODING;
	uint32_t line = 1, column = 1;
	for (size_t i = 0; counts && i < offset && i < text.n; i++) {
		line += text.p[i] == '\n';
		column = text.p[i] == '\n' ? 1 : column + 1;
	}
	report_error_line(b->report, line, column,
			  "%s (byte %zu of the file): the file must be plain text in UTF-8",
			  problem, offset);
}

static void yaml_syntax_error(struct yaml_build *b, struct slice text)
{
	const yaml_parser_t *p = &b->parser;
	const char *problem = p->problem != NULL ? p->problem : "the text cannot be read";
	switch (p->error) {
	case YAML_MEMORY_ERROR: abort();
	case YAML_READER_ERROR: yaml_encoding_error(b, text, problem); return;
	case YAML_NO_ERROR:
	case YAML_SCANNER_ERROR:
	case YAML_PARSER_ERROR:
	case YAML_COMPOSER_ERROR:
	case YAML_WRITER_ERROR:
	case YAML_EMITTER_ERROR: break;
	}
	char hint[120];
	const uint32_t line = (uint32_t)p->problem_mark.line + 1;
	const uint32_t context_line = p->context != NULL ? (uint32_t)p->context_mark.line + 1 : 0;
	const bool hinted = yaml_hint(text, line, context_line, hint, sizeof(hint));
	report_error_line(b->report, line, (uint32_t)p->problem_mark.column + 1, "%s%s%s%s%s",
			  problem, p->context != NULL ? " " : "",
			  p->context != NULL ? p->context : "", hinted ? ": " : "",
			  hinted ? hint : "");
}

/* False when the text cannot be read to its end. */
static bool yaml_build_tree(struct yaml_build *b, struct slice text)
{
	yaml_event_t event;
	while (!b->stop) {
		if (!yaml_parser_parse(&b->parser, &event)) {
			yaml_syntax_error(b, text);
			return false;
		}
		bool end = event.type == YAML_STREAM_END_EVENT;
		yaml_on_event(b, &event);
		yaml_event_delete(&event);
		if (end) return true;
	}
	return false;
}

struct node *yaml_parse(const char *text, size_t n, struct report *r)
{
	struct yaml_build b = { .report = r };
	if (n > YAML_TEXT_MAX) {
		report_error(r, NULL, AT_VALUE, "the file is larger than 16 MiB");
		return NULL;
	}
	/* libyaml refuses or misreads some valid JSON, and earlier releases have stored such texts.
	 */
	struct node *json = json_read_nodes(text, n, YAML_NODES_MAX);
	if (json != NULL) {
		lookalike_warn(json, r);
		return json;
	}
	if (!yaml_parser_initialize(&b.parser)) abort();
	/* An empty text may have no bytes at all, which libyaml does not take. */
	yaml_parser_set_input_string(&b.parser, (const unsigned char *)(n ? text : ""), n);
	bool whole = yaml_build_tree(&b, (struct slice){ text, n });
	yaml_parser_delete(&b.parser);
	free(b.key);
	if (whole && b.root == NULL) report_error(r, NULL, AT_VALUE, "the file is empty");
	if (!whole) node_free(&b.root);
	if (b.root != NULL) lookalike_warn(b.root, r);
	return b.root;
}

/* libyaml's emitter cannot replace the writer below:
 * - It never indents a list below its key, as the manual and the users' specs do.
 * - It does not quote texts such as `no` or `123`, so emit_is_plain() would have to stay.
 * - Its escapes, such as \e and \U0001F600, would break a spec in JSON that twinringctl edits. */

enum { EMIT_STEP = 2 };

static const char plain_bytes[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
				  "_./:- ";

/* YAML 1.1 takes these for booleans or null, our own reader and YAML 1.2 do not. */
static bool emit_is_word(const char *text)
{
	static const char *const words[] = { "y",   "n",    "yes",   "no",  "on",
					     "off", "true", "false", "null" };
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (strcasecmp(text, words[i]) == 0) return true;
	return false;
}

/* YAML 1.1 takes "2024-01-31 10:00:00" and "2024-01-31T10:00:00Z" for a time. */
static bool emit_is_timestamp(const char *text)
{
	const size_t date = strspn(text, "0123456789-");
	return date >= 8 && text[4] == '-' && text[date] != '\0' &&
	       strchr("Tt ", text[date]) != NULL && isdigit((unsigned char)text[date + 1]);
}

/* Nobody may take it for a number, a date, a key or a comment. */
static bool emit_is_plain(const char *text, size_t n)
{
	if (n == 0 || strspn(text, plain_bytes) != n) return false;
	if (!isalnum((unsigned char)text[0]) && text[0] != '/') return false;
	if (text[n - 1] == ' ' || text[n - 1] == ':') return false;
	if (strstr(text, ": ") != NULL || strstr(text, "  ") != NULL) return false;
	if (isdigit((unsigned char)text[0]) &&
	    text[strspn(text, "0123456789abcdefABCDEFxXoO_.:-")] == '\0')
		return false;
	return !emit_is_word(text) && !emit_is_timestamp(text) &&
	       node_kind_of_plain(text) == NODE_STRING;
}

/* --- in quotes ----------------------------------------------------------------------------- */

/* Characters that YAML takes for breaks, or refuses, unless escaped: 0 when `s` begins none, else
 * its length. The code is in *code_out. */
static size_t emit_escape(const unsigned char *s, unsigned *code_out)
{
	*code_out = s[0];
	if (s[0] < 0x20 || s[0] == 0x7f || s[0] == '"' || s[0] == '\\') return 1;
	*code_out = s[1];
	if (s[0] == 0xc2 && s[1] < 0xa0) return 2;
	if (s[0] == 0xe2 && s[1] == 0x80 && (s[2] == 0xa8 || s[2] == 0xa9)) {
		*code_out = 0x2000u | (s[2] & 0x3fu);
		return 3;
	}
	if (s[0] == 0xef && s[1] == 0xbf && s[2] >= 0xbe) {
		*code_out = 0xffc0u | (s[2] & 0x3fu);
		return 3;
	}
	*code_out = 0xfeff;
	return s[0] == 0xef && s[1] == 0xbb && s[2] == 0xbf ? 3 : 0;
}

/* Valid UTF-8, as all texts in JSON are; a NUL within ends it. */
static void emit_quoted(const char *text, struct scratch *out)
{
	scratch_put(out, "\"", 1);
	for (const char *s = text; *s != '\0';) {
		unsigned code;
		size_t n = emit_escape((const unsigned char *)s, &code);
		if (n == 0) scratch_put(out, s, 1);
		else if (code == '"' || code == '\\') scratch_printf(out, "\\%c", (int)code);
		else scratch_printf(out, "\\u%04x", code);
		s += n == 0 ? 1 : n;
	}
	scratch_put(out, "\"", 1);
}

char *yaml_json_take(json_t *value, size_t flags)
{
	struct scratch out = { 0 };
	char *plain = json_text_take(value, flags);
	for (const char *s = plain; *s != '\0';) {
		unsigned code;
		size_t n =
		    (unsigned char)*s < 0x7f ? 0 : emit_escape((const unsigned char *)s, &code);
		if (n == 0) scratch_put(&out, s, 1);
		else scratch_printf(&out, "\\u%04x", code);
		s += n == 0 ? 1 : n;
	}
	free(plain);
	char *text = xstrndup(out.p, out.n);
	scratch_fini(&out);
	return text;
}

static void emit_flow(const json_t *value, struct scratch *out)
{
	size_t i;
	const char *key, *comma = "";
	json_t *child;
	if (json_is_object(value)) {
		scratch_put(out, "{", 1);
		json_object_foreach ((json_t *)(uintptr_t)value, key, child) {
			scratch_printf(out, "%s", comma);
			emit_quoted(key, out);
			scratch_put(out, ": ", 2);
			emit_flow(child, out);
			comma = ", ";
		}
		scratch_put(out, "}", 1);
	} else if (json_is_array(value)) {
		scratch_put(out, "[", 1);
		json_array_foreach (value, i, child) {
			scratch_printf(out, "%s", comma);
			emit_flow(child, out);
			comma = ", ";
		}
		scratch_put(out, "]", 1);
	} else if (json_is_string(value)) emit_quoted(json_string_value(value), out);
	else {
		size_t n = json_dumpb(value, NULL, 0, JSON_ENCODE_ANY);
		json_dumpb(value, scratch_reserve(out, n), n, JSON_ENCODE_ANY);
		out->n += n;
	}
}

/* --- one line ------------------------------------------------------------------------------ */

static void emit_text(const char *text, enum yaml_style style, struct scratch *out)
{
	if (style == YAML_BLOCK && emit_is_plain(text, strlen(text)))
		scratch_put(out, text, strlen(text));
	else emit_quoted(text, out);
}

void yaml_emit_inline(const json_t *value, enum yaml_style style, struct scratch *out)
{
	if (json_is_string(value)) emit_text(json_string_value(value), style, out);
	else emit_flow(value, out);
}

void yaml_emit_key(const char *key, enum yaml_style style, struct scratch *out)
{
	emit_text(key, style, out);
}

static void emit_list(const json_t *list, unsigned indent, struct scratch *out)
{
	size_t i;
	const json_t *item;
	json_array_foreach (list, i, item) {
		scratch_printf(out, "%*s- ", (int)indent, "");
		yaml_emit_inline(item, YAML_BLOCK, out);
		scratch_put(out, "\n", 1);
	}
}

void yaml_emit(const json_t *doc, unsigned indent, struct scratch *out)
{
	const char *key;
	json_t *value;
	json_object_foreach ((json_t *)(uintptr_t)doc, key, value) {
		scratch_printf(out, "%*s", (int)indent, "");
		yaml_emit_key(key, YAML_BLOCK, out);
		if (json_object_size(value) > 0) {
			scratch_put(out, ":\n", 2);
			yaml_emit(value, indent + EMIT_STEP, out);
		} else if (json_array_size(value) > 0) {
			scratch_put(out, ":\n", 2);
			emit_list(value, indent + EMIT_STEP, out);
		} else {
			scratch_put(out, ": ", 2);
			yaml_emit_inline(value, YAML_BLOCK, out);
			scratch_put(out, "\n", 1);
		}
	}
}
