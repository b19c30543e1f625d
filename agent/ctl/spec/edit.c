#include "agent/ctl/spec/edit.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/document/node.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/secret_mask.h"
#include "common/model/pool/server_text.h"
#include "common/model/pool/spec.h"
#include "common/model/pool/topology.h"
#include "common/model/document/yaml.h"

static bool edit_text(struct slice text, const struct node *root, const struct edit *e,
		      struct scratch *out);

/* --- on the document ----------------------------------------------------------------------- */

static json_t *edit_child(const json_t *parent, const struct edit_step *step)
{
	return step->key != NULL ? json_object_get(parent, step->key)
				 : json_array_get(parent, step->index);
}

static bool edit_is_container(const json_t *j, const struct edit_step *step)
{
	return step->key != NULL ? json_is_object(j)
				 : json_is_array(j) && step->index < json_array_size(j);
}

/* The container that the last step is in; made where maps are missing, when the edit sets. NULL:
 * the way leads through something else, or to nothing. */
static json_t *edit_parent(json_t *doc, const struct edit *e)
{
	json_t *at = doc;
	for (unsigned i = 0; i + 1 < e->depth; i++) {
		json_t *next = edit_child(at, &e->path[i]);
		if ((next == NULL || json_is_null(next)) && e->op != EDIT_REMOVE &&
		    e->path[i].key != NULL && e->path[i + 1].key != NULL) {
			next = json_object();
			json_object_set_new(at, e->path[i].key, next);
		}
		if (next == NULL || !edit_is_container(next, &e->path[i + 1])) return NULL;
		at = next;
	}
	return at;
}

static bool edit_set(json_t *parent, const struct edit_step *step, json_t *value)
{
	if (step->key != NULL) return json_object_set(parent, step->key, value) == 0;
	return json_array_set(parent, step->index, value) == 0;
}

static bool edit_append(json_t *parent, const struct edit_step *step, json_t *value)
{
	json_t *list = edit_child(parent, step);
	if (list != NULL && !json_is_null(list))
		return json_is_array(list) && json_array_append(list, value) == 0;
	list = json_array();
	json_array_append(list, value);
	bool good = edit_set(parent, step, list);
	json_decref(list);
	return good;
}

/* A map that becomes empty goes as well: nothing is left to say in it. */
static void edit_remove(json_t *doc, json_t *parent, const struct edit *e)
{
	const struct edit_step *last = &e->path[e->depth - 1];
	if (last->key == NULL) {
		json_array_remove(parent, last->index);
		return;
	}
	bool removed = json_object_del(parent, last->key) == 0;
	if (!removed || e->depth == 1 || json_object_size(parent) > 0) return;
	struct edit up = *e;
	up.depth--;
	edit_remove(doc, edit_parent(doc, &up), &up);
}

/* jansson makes no value of a text that is not UTF-8, and takes no such key. */
static bool edit_is_utf8(const struct edit *e)
{
	bool good = e->op == EDIT_REMOVE || e->value != NULL;
	for (unsigned i = 0; i < e->depth && good; i++) {
		json_t *key = json_string(e->path[i].key != NULL ? e->path[i].key : "");
		good = key != NULL;
		json_decref(key);
	}
	return good;
}

static bool edit_json(json_t *doc, const struct edit *e)
{
	const struct edit_step *last = &e->path[e->depth - 1];
	json_t *parent = edit_parent(doc, e);
	if (parent == NULL) return e->op == EDIT_REMOVE;
	switch (e->op) {
	case EDIT_SET: return edit_set(parent, last, e->value);
	case EDIT_APPEND: return edit_append(parent, last, e->value);
	case EDIT_REMOVE: edit_remove(doc, parent, e); return true;
	}
	return false;
}

/* --- both ---------------------------------------------------------------------------------- */

/* The text as a document; NULL when it cannot be read. An empty one is an empty map. */
static json_t *edit_read(struct slice text, struct node **root_out, struct report *r)
{
	*root_out = NULL;
	if (text.n == 0) return json_object();
	*root_out = yaml_parse(text.p, text.n, r);
	if (*root_out == NULL || r->error_count > 0) return NULL;
	if ((*root_out)->kind == NODE_NULL) return json_object();
	if ((*root_out)->kind != NODE_MAP) {
		report_error(r, *root_out, AT_VALUE, "this must be a mapping, not %s",
			     node_kind_name(*root_out));
		return NULL;
	}
	report_duplicate_keys_deep(r, *root_out);
	return r->error_count == 0 ? node_to_json(*root_out) : NULL;
}

enum ctl_exit spec_edit_text(struct slice text, const char *label, const struct edit *edits,
			     uint32_t count, struct scratch *text_out)
{
	enum edit_kept kept;
	struct config_issues issues;
	enum err e = edit_apply(text, label, edits, count, text_out, &kept, &issues);
	out_issues(&issues);
	config_issues_fini(&issues);
	if (e == ERR_NONE && kept == EDIT_REWRITTEN)
		out_note("note: the text of %s was rewritten, without its comments and layout",
			 label);
	return e == ERR_NONE ? CTL_OK : CTL_REFUSED;
}

json_t *edit_document(struct slice text)
{
	struct report r = { .label = "" };
	struct node *root;
	json_t *doc = edit_read(text, &root, &r);
	node_free(&root);
	report_fini(&r);
	return doc;
}

static bool edit_reads_as(const struct scratch *text, const json_t *doc)
{
	json_t *got = edit_document(scratch_slice(text));
	bool same = got != NULL && json_equal(got, doc);
	json_decref(got);
	return same;
}

/* As YAML, or as JSON when that is not safe. */
static void edit_rewrite(const json_t *doc, struct scratch *out)
{
	scratch_clear(out);
	yaml_emit(doc, 0, out);
	if (out->n > 0 && edit_reads_as(out, doc)) return;
	scratch_clear(out);
	char *text = yaml_json_take(json_deep_copy(doc), JSON_INDENT(2));
	scratch_printf(out, "%s\n", text);
	free(text);
}

/* One edit of *text, in place. */
static enum err edit_one(struct scratch *text, const struct edit *e, struct report *r,
			 enum edit_kept *kept)
{
	struct scratch edited = { 0 };
	struct node *root;
	json_t *doc = edit_read(scratch_slice(text), &root, r);
	enum err result = ERR_NONE;
	if (doc == NULL) result = ERR_INVALID;
	else if (!edit_json(doc, e)) {
		report_error(r, root, AT_VALUE, "'%s' cannot be set%s", e->path[0].key,
			     edit_is_utf8(e) ? " here" : ": the text is not valid UTF-8");
		result = ERR_INVALID;
	} else if (!edit_reads_as(text, doc)) {
		bool good = root != NULL && !root->from_json &&
			    edit_text(scratch_slice(text), root, e, &edited) &&
			    edit_reads_as(&edited, doc);
		if (!good) {
			edit_rewrite(doc, &edited);
			if (text->n > 0) *kept = EDIT_REWRITTEN;
		}
		scratch_clear(text);
		scratch_puts(text, scratch_slice(&edited));
	}
	json_decref(doc);
	node_free(&root);
	scratch_fini(&edited);
	return result;
}

enum err edit_apply(struct slice text, const char *label, const struct edit *edits, uint32_t count,
		    struct scratch *out, enum edit_kept *kept_out, struct config_issues *issues_out)
{
	struct report r = { .label = label };
	enum err e = ERR_NONE;
	*kept_out = EDIT_KEPT;
	*issues_out = (struct config_issues){ 0 };
	scratch_clear(out);
	scratch_puts(out, text);
	for (uint32_t i = 0; i < count && e == ERR_NONE; i++)
		e = edit_one(out, &edits[i], &r, kept_out);
	if (e != ERR_NONE) config_issues_take(issues_out, &r);
	report_fini(&r);
	return e;
}

/* --- places of nodes in a text, and cutting and pasting there ------------------------------ */

/* "Flow" is what is inside [] or {}, all of JSON included; "block" is what hangs on indentation. */

#define NOWHERE SIZE_MAX

struct edit_place {
	struct slice text;
	const struct edit *edit;
	struct scratch *out;
};

/* --- where things are ---------------------------------------------------------------------- */

/* Columns count characters. */
static size_t place_offset(struct slice text, uint32_t line, uint32_t column)
{
	size_t at = 0;
	for (; line > 1; line--) {
		const char *end = memchr(text.p + at, '\n', text.n - at);
		if (end == NULL) return NOWHERE;
		at = (size_t)(end - text.p) + 1;
	}
	for (; column > 1 && at < text.n; column--) do
			at++;
		while (at < text.n && ((unsigned char)text.p[at] & 0xc0) == 0x80);
	return column > 1 ? NOWHERE : at;
}

static size_t place_of(struct slice text, const struct node *n)
{
	return place_offset(text, n->line, n->column);
}

static size_t place_of_key(struct slice text, const struct node *n)
{
	return place_offset(text, n->key_line, n->key_column);
}

static size_t line_start(struct slice text, size_t at)
{
	while (at > 0 && text.p[at - 1] != '\n') at--;
	return at;
}

/* Behind the line's newline, or at the text's end. */
static size_t line_end(struct slice text, size_t at)
{
	while (at < text.n && text.p[at] != '\n') at++;
	return at < text.n ? at + 1 : at;
}

/* Are there only these bytes between two places? */
static bool only(struct slice text, size_t from, size_t to, const char *bytes)
{
	for (; from < to; from++)
		if (strchr(bytes, text.p[from]) == NULL) return false;
	return true;
}

static bool is_flow(struct slice text, const struct node *n)
{
	size_t at = place_of(text, n);
	return !node_is_scalar(n) && at < text.n && (text.p[at] == '{' || text.p[at] == '[');
}

static bool in_flow(struct slice text, const struct node *n)
{
	for (; n != NULL; n = n->parent)
		if (is_flow(text, n)) return true;
	return false;
}

static size_t quoted_end(struct slice text, size_t at)
{
	char quote = text.p[at++];
	for (; at < text.n; at++) {
		if (quote == '"' && text.p[at] == '\\') at++;
		else if (text.p[at] == quote) {
			if (quote == '"' || at + 1 >= text.n || text.p[at + 1] != quote)
				return at + 1;
			at++;
		}
	}
	return NOWHERE;
}

/* A plain scalar must stand in the text as it was read: on one line. */
static size_t scalar_end(struct slice text, const struct node *n)
{
	if (n->text == NULL) return NOWHERE;
	size_t at = place_of(text, n), bytes = strlen(n->text);
	if (at >= text.n || bytes == 0) return NOWHERE;
	if (text.p[at] == '"' || text.p[at] == '\'') return quoted_end(text, at);
	if (text.n - at < bytes || memcmp(text.p + at, n->text, bytes) != 0) return NOWHERE;
	return at + bytes;
}

static size_t node_end(struct slice text, const struct node *n)
{
	if (n->kind == NODE_BAD || node_is_scalar(n)) return scalar_end(text, n);
	bool flow = is_flow(text, n);
	size_t at = flow ? place_of(text, n) + 1 : NOWHERE;
	if (n->last != NULL) at = node_end(text, n->last);
	if (at == NOWHERE || !flow) return at;
	while (at < text.n && strchr(" \t\r\n,", text.p[at]) != NULL) at++;
	return at < text.n && (text.p[at] == ']' || text.p[at] == '}') ? at + 1 : NOWHERE;
}

/* Where a child begins: its key, or the value of a list's item. */
static size_t child_start(struct slice text, const struct node *n)
{
	return n->key != NULL ? place_of_key(text, n) : place_of(text, n);
}

/* --- cutting and pasting ------------------------------------------------------------------- */

static void paste_value(const struct edit_place *p, bool flow)
{
	yaml_emit_inline(p->edit->value, flow ? YAML_FLOW : YAML_BLOCK, p->out);
}

static void put_range(const struct edit_place *p, size_t from, size_t to)
{
	scratch_put(p->out, p->text.p + from, to - from);
}

/* The text up to `from`, and, after what the caller pastes, from `to` on. */
static void put_rest(const struct edit_place *p, size_t to)
{
	put_range(p, to, p->text.n);
}

static bool replace_value(const struct edit_place *p, const struct node *n)
{
	size_t from = place_of(p->text, n), to = node_end(p->text, n);
	if (from == NOWHERE || to == NOWHERE || to < from) return false;
	put_range(p, 0, from);
	paste_value(p, in_flow(p->text, n->parent));
	put_rest(p, to);
	return true;
}

/* `key` NULL: an item of a list. */
static void paste_flow(const struct edit_place *p, const char *key)
{
	if (key != NULL) {
		yaml_emit_key(key, YAML_FLOW, p->out);
		scratch_put(p->out, ": ", 2);
	}
	paste_value(p, true);
}

/* Behind what begins the line, `indent` columns wide; with its newline. */
static void paste_block(const struct edit_place *p, const char *key, unsigned indent)
{
	if (key == NULL) {
		paste_value(p, false);
		scratch_put(p->out, "\n", 1);
		return;
	}
	json_t *entry = json_object();
	struct scratch text = { 0 };
	json_object_set(entry, key, p->edit->value);
	yaml_emit(entry, indent, &text);
	scratch_put(p->out, text.p + indent, text.n - indent); /* the line has its blanks */
	scratch_fini(&text);
	json_decref(entry);
}

/* Into [] or {}: behind the last entry, on a line of its own if that has one. */
static bool add_flow(const struct edit_place *p, const struct node *container, const char *key)
{
	if (container->last == NULL) {
		size_t at = place_of(p->text, container) + 1;
		put_range(p, 0, at);
		paste_flow(p, key);
		put_rest(p, at);
		return true;
	}
	size_t start = child_start(p->text, container->last);
	size_t end = node_end(p->text, container->last);
	if (start == NOWHERE || end == NOWHERE) return false;
	size_t line = line_start(p->text, start);
	put_range(p, 0, end);
	scratch_put(p->out, ",", 1);
	if (only(p->text, line, start, " \t")) {
		scratch_put(p->out, "\n", 1);
		put_range(p, line, start);
	} else scratch_put(p->out, " ", 1);
	paste_flow(p, key);
	put_rest(p, end);
	return true;
}

/* A line below the last entry, which begins as that does: blanks, and "- " for a list. */
static bool add_block(const struct edit_place *p, const struct node *container, const char *key)
{
	const struct node *last = container->last;
	size_t start = last != NULL ? child_start(p->text, last) : NOWHERE;
	size_t end = last != NULL ? node_end(p->text, last) : NOWHERE;
	if (start == NOWHERE || end == NOWHERE) return false;
	size_t line = line_start(p->text, start), next = line_end(p->text, end);
	if (!only(p->text, line, start, key != NULL ? " " : " -")) return false;
	put_range(p, 0, next);
	if (next > 0 && p->text.p[next - 1] != '\n') scratch_put(p->out, "\n", 1);
	put_range(p, line, start);
	paste_block(p, key, (unsigned)(start - line));
	put_rest(p, next);
	return true;
}

static bool add_entry(const struct edit_place *p, const struct node *container, const char *key)
{
	if (is_flow(p->text, container)) return add_flow(p, container, key);
	return add_block(p, container, key);
}

/* With the comma after it, or the one before when it is the last. */
static bool remove_flow(const struct edit_place *p, const struct node *n)
{
	size_t from = child_start(p->text, n), to = node_end(p->text, n);
	const struct node *before = n->parent->first;
	while (before != n && before->next != n) before = before->next;
	if (n->next != NULL) to = child_start(p->text, n->next);
	else if (before != n) from = node_end(p->text, before);
	if (from == NOWHERE || to == NOWHERE || to < from) return false;
	put_range(p, 0, from);
	put_rest(p, to);
	return true;
}

/* Its lines, if it has them for itself. A block without entries would be no container any more. */
static bool remove_block(const struct edit_place *p, const struct node *n)
{
	size_t start = child_start(p->text, n), end = node_end(p->text, n);
	if (start == NOWHERE || end == NOWHERE || n->parent->count == 1) return false;
	size_t line = line_start(p->text, start);
	if (!only(p->text, line, start, n->key != NULL ? " " : " -")) return false;
	put_range(p, 0, line);
	put_rest(p, line_end(p->text, end));
	return true;
}

/* --- one edit ------------------------------------------------------------------------------ */

static const struct node *step_into(const struct node *n, const struct edit_step *step)
{
	if (step->key != NULL) return node_get(n, step->key);
	NODE_FOREACH (child, n)
		if (child->index == step->index) return child;
	return NULL;
}

/* Some map on the way is missing: put the rest of the way there as one value. */
static bool add_way(const struct edit_place *p, const struct node *container, unsigned at)
{
	const struct edit *e = p->edit;
	json_t *value = json_incref(e->value);
	if (e->op == EDIT_APPEND) {
		json_t *list = json_array();
		json_array_append_new(list, value);
		value = list;
	}
	for (unsigned i = e->depth - 1; i > at; i--) {
		json_t *map = json_object();
		json_object_set_new(map, e->path[i].key, value);
		value = map;
	}
	struct edit whole = { .op = EDIT_SET, .value = value };
	struct edit_place there = { p->text, &whole, p->out };
	bool good = e->path[at].key != NULL && add_entry(&there, container, e->path[at].key);
	json_decref(value);
	return good;
}

static bool edit_found(const struct edit_place *p, const struct node *n)
{
	switch (p->edit->op) {
	case EDIT_SET: return replace_value(p, n);
	case EDIT_APPEND: return n->kind == NODE_LIST && add_entry(p, n, NULL);
	case EDIT_REMOVE:
		while (n->key != NULL && n->parent->count == 1 && n->parent->parent != NULL)
			n = n->parent;
		return in_flow(p->text, n->parent) ? remove_flow(p, n) : remove_block(p, n);
	}
	return false;
}

/* Write `text`, of which `root` was read, with the edit made over *out. False: not in this layout,
 * and *out is undefined. */
static bool edit_text(struct slice text, const struct node *root, const struct edit *e,
		      struct scratch *out)
{
	struct edit_place p = { text, e, out };
	const struct node *at = root;
	scratch_clear(out);
	for (unsigned i = 0; i < e->depth; i++) {
		const struct node *next = step_into(at, &e->path[i]);
		if (next == NULL) return e->op != EDIT_REMOVE && add_way(&p, at, i);
		at = next;
	}
	return edit_found(&p, at);
}

static const struct setting *assign_lookup(const char *key)
{
	const struct setting *s = settings_find(&spec_settings, key);
	return s != NULL ? s : settings_find(&pool_settings, key);
}

/* "health.fall" or "timeout_ms". NULL when there is none, as for the servers under `pins`. */
static const struct setting *assign_setting(const char *key, const char *inner)
{
	const struct setting *s = assign_lookup(key);
	if (s == NULL || inner == NULL) return s;
	return s->group != NULL ? settings_find(s->group, inner) : NULL;
}

static bool assign_has_secret(const struct setting *s)
{
	for (size_t i = 0; s->type == SETTING_GROUP && i < s->group->count; i++)
		if (s->group->items[i].type == SETTING_SECRET) return true;
	return s->type == SETTING_SECRET;
}

/* As in servers=[{host: a, port: 1, auth: {password: b}}]. */
static bool holds_password(const json_t *value)
{
	json_t *masked = json_deep_copy(value);
	secret_mask_json(masked);
	const bool holds = value != NULL && !json_equal(masked, value);
	json_decref(masked);
	return holds;
}

static bool assign_is_text(const struct setting *s)
{
	return s != NULL &&
	       (s->type == SETTING_NAME || s->type == SETTING_ENUM || s->type == SETTING_CUSTOM ||
		s->type == SETTING_BYTES32 || s->type == SETTING_BYTES64);
}

/* A list or a mapping as a file would have it: {1: sessions}. NULL: the text is none. */
static json_t *assign_yaml(const char *text)
{
	struct report r = { .label = "" };
	struct node *root = yaml_parse(text, strlen(text), &r);
	if (root != NULL) report_duplicate_keys_deep(&r, root);
	json_t *value = root != NULL && r.error_count == 0 ? node_to_json(root) : NULL;
	node_free(&root);
	report_fini(&r);
	return value;
}

/* Text in quotes is JSON. Lists and mappings are JSON or YAML. A size in digits is a number. All
 * else of a text option is the text, such as the hash tag {}. */
static json_t *assign_value(const struct setting *s, const char *text)
{
	bool sized = s != NULL && (s->type == SETTING_BYTES32 || s->type == SETTING_BYTES64);
	bool mapping = s != NULL && s->type == SETTING_CUSTOM && s->unit != NULL &&
		       (slice_begins(slice_of(s->unit), SLICE("mapping")) ||
			(slice_begins(slice_of(s->unit), SLICE("list")) && text[0] == '['));
	bool as_json = !assign_is_text(s) || text[0] == '"' || mapping ||
		       (sized && text[strspn(text, "0123456789")] == '\0');
	const struct node word = { .kind = NODE_STRING, .text = (char *)(uintptr_t)text };
	bool truth;
	json_t *value = NULL;
	if (s != NULL && s->type == SETTING_BOOL && node_truth(&word, &truth))
		return json_boolean(truth);
	if (as_json) value = json_loads(text, JSON_DECODE_ANY | JSON_REJECT_DUPLICATES, NULL);
	if (as_json && value == NULL && (text[0] == '{' || text[0] == '['))
		value = assign_yaml(text);
	return value != NULL ? value : json_string(text);
}

static bool assign_refuse(struct err_at *at, const char *text, const char *why)
{
	snprintf(at->where, sizeof(at->where), "%.*s", (int)strcspn(text, "="), text);
	snprintf(at->why, sizeof(at->why), "%s", why);
	return false;
}

bool assign_parse(const char *text, struct assign *owner_out, struct edit *edit_out,
		  struct err_at *why_out)
{
	size_t n = strcspn(text, "=");
	*owner_out = (struct assign){ 0 };
	if (n == 0 || text[n] == '\0') return assign_refuse(why_out, text, "write KEY=VALUE");
	char *key = xstrndup(text, n);
	owner_out->key = key;
	char *inner = strchr(key, '.');
	if (inner != NULL) *inner++ = '\0';

	const struct setting *s = assign_setting(key, inner);
	static const char in_public[] = "a secret must not be on a command line, where others see "
					"it: use --from, or auth.password_file";
	if (s != NULL && assign_has_secret(s) && text[n + 1] != '\0')
		return assign_refuse(why_out, text, in_public);
	*edit_out = (struct edit){ .op = text[n + 1] == '\0' ? EDIT_REMOVE : EDIT_SET,
				   .path = { { .key = key }, { .key = inner } },
				   .depth = inner != NULL ? 2 : 1 };
	if (edit_out->op == EDIT_REMOVE) return true;
	owner_out->value = edit_out->value = assign_value(s, text + n + 1);
	if (holds_password(owner_out->value)) return assign_refuse(why_out, text, in_public);
	/* [a:, b:] is no YAML, and would become one prefix that no key has. */
	if (s != NULL && s->ops == &key_prefixes_ops && text[n + 1] == '[' &&
	    !json_is_array(owner_out->value))
		return assign_refuse(why_out, text,
				     "put each prefix in quotes: '[\"a:\", \"b:\"]'");
	return owner_out->value != NULL || assign_refuse(why_out, text, "the value is not UTF-8");
}

void assign_fini(struct assign *a)
{
	free(a->key);
	json_decref(a->value);
	*a = (struct assign){ 0 };
}

static int64_t server_index(const struct pool_view *now, const char *name)
{
	const struct pool_spec *p = now->spec->pool;
	for (uint32_t i = 0; i < p->server_count; i++)
		if (strcmp(p->servers[i].ring_name, name) == 0) return i;
	return -1;
}

/* NULL: `address` is none, or no server of the pool has a copy there. */
static const char *server_name_at(const struct pool_spec *p, const char *address)
{
	struct endpoint wanted = { 0 };
	const char *name = NULL;
	if (!server_text_is_address(address, &wanted)) return NULL;
	for (uint32_t i = 0; i < p->server_count; i++) {
		for (uint32_t k = 0; k < server_instance_count(&p->servers[i]); k++) {
			const struct replica_spec copy = server_instance_at(&p->servers[i], k);
			if (endpoint_equal(&copy.endpoint, &wanted)) name = p->servers[i].ring_name;
		}
	}
	endpoint_fini(&wanted);
	return name;
}

void server_say_unknown(const struct pool_view *now, const char *name, const char *where)
{
	const struct pool_spec *pool = now->spec != NULL ? now->spec->pool : view_pool(now);
	const char *meant = pool != NULL ? server_name_at(pool, name) : NULL;
	if (meant == NULL || strcmp(meant, name) == 0)
		ctl_say("pool '%s' has no server '%s'%s", now->name, name, where);
	else
		ctl_say("pool '%s' has no server '%s'%s: the server at that address is named '%s'",
			now->name, name, where, meant);
}

enum ctl_exit server_find(const struct pool_view *now, const char *name, uint32_t *index_out)
{
	int64_t i = server_index(now, name);
	if (i < 0) server_say_unknown(now, name, "");
	else *index_out = (uint32_t)i;
	return i < 0 ? CTL_REFUSED : CTL_OK;
}

enum ctl_exit server_edit_add(const struct pool_view *now, const char *address, const char *name,
			      struct edit *edit_out)
{
	if (server_index(now, name) >= 0) {
		ctl_say("pool '%s' has a server '%s' already", now->name, name);
		return CTL_REFUSED;
	}
	if (strchr(name, ' ') != NULL || *name == '\0') {
		ctl_say("'%s': a server's name must have no blanks here", name);
		return CTL_USAGE;
	}
	*edit_out = (struct edit){ .op = EDIT_APPEND,
				   .path = { { .key = "servers" } },
				   .depth = 1,
				   .value = json_sprintf("%s %s", address, name) };
	return CTL_OK;
}

struct edit server_edit_set(const struct server_spec *s, uint32_t index)
{
	struct scratch text = { 0 };
	struct edit e = { .op = EDIT_SET,
			  .path = { { .key = "servers" }, { .index = index } },
			  .depth = 2 };
	if (pool_text_server(s, &text)) e.value = json_stringn(text.p, text.n);
	else {
		e.value = settings_to_json(&server_settings, s);
		json_object_del(e.value, "ejected");
		json_object_del(e.value, "held");
	}
	scratch_fini(&text);
	return e;
}

enum ctl_exit server_edit_address(const struct pool_view *now, uint32_t index, const char *address,
				  struct edit *edit_out)
{
	struct listen_spec l = { 0 };
	const char *why;
	bool good = listen_spec_parse(address, &l, &why) && *l.host != '\0' && l.mode == 0;
	if (good) {
		struct server_spec s = now->spec->pool->servers[index];
		s.endpoint.host = l.host;
		s.endpoint.port = l.port;
		s.name = s.ring_name; /* stays, also where it came from the old address */
		*edit_out = server_edit_set(&s, index);
	} else ctl_say("'%s' is not HOST:PORT", address);
	listen_spec_fini(&l);
	return good ? CTL_OK : CTL_USAGE;
}

bool copy_parse(const char *text, struct replica_spec *out)
{
	json_t *as_json = json_string(text);
	const char *fault =
	    as_json != NULL ? replica_spec_parse(text, out) : "it is not valid UTF-8";
	json_decref(as_json);
	if (fault != NULL) ctl_say("'%s' is not HOST:PORT: %s", text, fault);
	return fault == NULL;
}

struct edit server_edit_has_data(const char *name, const char *address)
{
	return (struct edit){ .op = EDIT_SET,
			      .path = { { .key = "has_data" }, { .key = name } },
			      .depth = 2,
			      .value = json_string(address) };
}
