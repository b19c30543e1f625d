/* macros.c - what mcrouter's files can say once and use often:
 *
 *   "macros": { "list": { "type": "macroDef", "params": ["a"], "result": ["%a%:11211"] } }
 *   "servers": "@list(10.0.0.1)"      or: { "type": "list", "a": "10.0.0.1" }
 *
 * A call is replaced by the result of its macro. %name% is replaced by a parameter, by one of the
 * `vars` of a mapping around it, or by a constant. A backslash takes the meaning from the next
 * character. The built-in macros that decide what is expanded are here; builtins.c has all
 * others. The first error ends the expansion. */
#include "common/import/mcrouter/macros.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/import/mcrouter/builtins.h"
#include "common/model/document/json_reader.h"
#include "common/model/document/yaml.h"
#include "common/ring/hash.h"

enum {
	DEPTH_MAX = 500,  /* values and calls inside one another; mcrouter allows 250 */
	EXPAND_COST = 32, /* one value that is expanded, in bytes of the budget */
	IMPORT_COST = 1 << 14
};

/* What %name% stands for. Constants and `vars` may use each other in any order, so each is expanded
 * when it is first needed. */
struct binding {
	struct slice name;
	const struct macro_value *value;
	bool is_expanded;
};

struct scope {
	const struct scope *outer;
	struct binding *bindings; /* of two with the same name, the later one counts */
	uint32_t count;
};

struct expansion {
	struct macro_heap heap;
	struct scope constants;
	struct macro_value *macros;   /* name: definition */
	struct macro_value *imported; /* path: what the file expands to */
	struct sources *sources;
	struct report *r;
	unsigned depth;
	const struct macro_place *first_call; /* the outermost one that is being expanded */
	const struct macro_place *failed_call;
};

static const struct macro_value *expand(struct expansion *x, const struct macro_value *v,
					const struct scope *scope);

/* `v`, if it has one of these kinds; else NULL. */
static const struct macro_value *expect(struct expansion *x, const struct macro_value *v,
					const char *name, unsigned takes)
{
	if (!v || takes & 1u << v->kind) return v;
	return macro_fail(&x->heap, "'%.60s' cannot be %s%s", name, macro_kind_name(v),
			  v->kind == NODE_STRING && takes & TAKES_INT ? ": write @int(...)" : "");
}

static const struct macro_value *expand_as(struct expansion *x, const struct macro_value *v,
					   const struct scope *scope, const char *name,
					   unsigned takes)
{
	return expect(x, expand(x, v, scope), name, takes);
}

/* --- names --------------------------------------------------------------------------------- */

/* *scope becomes the scope that has the name. */
static struct binding *binding_find(struct expansion *x, const struct scope **scope,
				    struct slice name)
{
	for (; *scope; *scope = (*scope)->outer)
		for (uint32_t i = (*scope)->count; i-- > 0;)
			if (macro_same_text(&x->heap, (*scope)->bindings[i].name, name))
				return &(*scope)->bindings[i];
	return NULL;
}

static const struct macro_value *binding_value(struct expansion *x, struct binding *b,
					       const struct scope *scope)
{
	const struct macro_value *v = b->is_expanded ? b->value : expand(x, b->value, scope);
	if (v) *b = (struct binding){ b->name, v, true };
	return v;
}

static const struct macro_value *value_of(struct expansion *x, struct slice name,
					  const struct scope *scope)
{
	struct binding *b = binding_find(x, &scope, name);
	if (b) return binding_value(x, b, scope);
	return macro_fail(&x->heap, "%%%.*s%% is not defined", name.n < 60 ? (int)name.n : 60,
			  name.n > 0 ? name.p : "");
}

/* --- texts --------------------------------------------------------------------------------- */

/* Move the text before the next % from *rest to `out`, without its backslashes. false: there is no
 * further %. */
static bool take_until_percent(struct slice *rest, struct scratch *out)
{
	size_t i = 0;
	for (; i < rest->n && rest->p[i] != '%'; i++) {
		if (rest->p[i] == '\\' && ++i == rest->n) break;
		scratch_put(out, rest->p + i, 1);
	}
	if (i == rest->n) return false;
	*rest = (struct slice){ rest->p + i + 1, rest->n - i - 1 };
	return true;
}

/* The value of the next %name% of *rest, whose first % is already taken. */
static const struct macro_value *take_name(struct expansion *x, struct slice *rest,
					   const struct scope *scope)
{
	struct scratch name = { 0 };
	const struct macro_value *v =
	    take_until_percent(rest, &name)
		? value_of(x, scratch_slice(&name), scope)
		: macro_fail(&x->heap, "a %% has no closing %%: write \\\\%% for a percent sign");
	scratch_fini(&name);
	return v;
}

/* The text with its %names% replaced. A %name% that is the whole text can stand for anything. */
static const struct macro_value *fill_in(struct expansion *x, struct slice rest,
					 const struct scope *scope)
{
	struct scratch out = { 0 };
	const struct macro_value *whole = NULL;
	bool ok = true;
	while (ok && take_until_percent(&rest, &out)) {
		const struct macro_value *v = take_name(x, &rest, scope);
		if (v && out.n == 0 && rest.n == 0) whole = v;
		else if (v && v->kind != NODE_STRING && v->kind != NODE_INT)
			v = macro_fail(&x->heap, "%s cannot be part of a string",
				       macro_kind_name(v));
		ok = v && !whole && macro_spend(&x->heap, v->text.n);
		if (ok) scratch_puts(&out, v->text);
	}
	if (ok) whole = macro_text(&x->heap, scratch_slice(&out));
	scratch_fini(&out);
	return whole;
}

/* --- built-in macros that expand their arguments themselves -------------------------------- */

#define FORM(name)                             \
	static const struct macro_value *name( \
	    struct expansion *x, const struct macro_value *const *args, const struct scope *scope)

FORM(form_if)
{
	return expand(x, args[args[0]->number ? 1 : 2], scope);
}

FORM(form_and)
{
	return args[0]->number ? expand_as(x, args[1], scope, "B", TAKES_BOOL) : args[0];
}

FORM(form_or)
{
	return args[0]->number ? args[0] : expand_as(x, args[1], scope, "B", TAKES_BOOL);
}

FORM(form_defined)
{
	return macro_bool(&x->heap, binding_find(x, &scope, args[0]->text) != NULL);
}

/* A negative index counts from the end. */
FORM(form_select)
{
	const struct macro_value *from = args[0], *key = args[1], *otherwise = args[2], *v = NULL;
	if (!expect(x, key, "key", from->kind == NODE_MAP ? TAKES_TEXT : TAKES_INT)) return NULL;
	const int64_t index = key->number < 0 ? key->number + from->count : key->number;
	if (from->kind == NODE_MAP) v = macro_get(&x->heap, from, key->text);
	else if (index >= 0 && index < from->count) v = from->members[index].value;
	if (v) return v;
	if (otherwise) return expand(x, otherwise, scope);
	return macro_fail(&x->heap, "'select' finds no '%.60s', and has no default", key->text.p);
}

/* The names of a loop: the member's key or index, the member, and what `process` has so far. */
struct loop {
	struct binding bindings[3];
	struct scope scope;
};
enum { LOOP_KEY, LOOP_ITEM, LOOP_VALUE };

/* `names` are the `count` arguments that can give these other names. */
static void loop_init(struct loop *l, const struct macro_value *const *names, uint32_t count,
		      const struct scope *outer)
{
	static const char *const usual[] = { "key", "item", "value" };
	l->scope = (struct scope){ outer, l->bindings, count };
	for (uint32_t i = 0; i < count; i++)
		l->bindings[i] =
		    (struct binding){ names[i] ? names[i]->text : slice_of(usual[i]), NULL, true };
}

static void loop_go_to(struct expansion *x, struct loop *l, const struct macro_value *v, uint32_t i)
{
	l->bindings[LOOP_KEY].value =
	    v->members[i].key ? v->members[i].key : macro_int(&x->heap, i);
	l->bindings[LOOP_ITEM].value = v->members[i].value;
}

/* One member can become one, several or none: its new key is a text, or a list of texts. */
static bool transform_member(struct expansion *x, struct macro_value *to, const struct loop *l,
			     const struct macro_value *new_item, const struct macro_value *new_key)
{
	const struct macro_value *key = l->bindings[LOOP_KEY].value;
	const struct macro_value *item = l->bindings[LOOP_ITEM].value;
	if (new_key)
		key = expand_as(x, new_key, &l->scope, "keyTransform", TAKES_TEXT | TAKES_LIST);
	if (!key) return false;
	if (key->kind == NODE_LIST && key->count == 0) return true;
	if (new_item) item = expand(x, new_item, &l->scope);
	if (key->kind != NODE_LIST) return macro_add(&x->heap, to, key, item);
	for (uint32_t i = 0; i < key->count; i++) {
		const struct macro_value *one = expect(x, key->members[i].value, "key", TAKES_TEXT);
		if (!one || !macro_add(&x->heap, to, one, item)) return false;
	}
	return true;
}

FORM(form_transform)
{
	const struct macro_value *from = args[0], *new_item = args[1];
	const struct macro_value *new_key = from->kind == NODE_MAP ? args[2] : NULL;
	if (from->kind == NODE_LIST && from->count > 0 && !new_item)
		return macro_fail(&x->heap, "'transform' of a list needs 'itemTransform'");
	struct macro_value *to = macro_open(&x->heap, from->kind);
	struct loop l;
	loop_init(&l, args + 3, 2, scope);
	for (uint32_t i = 0; i < from->count; i++) {
		loop_go_to(x, &l, from, i);
		if (!transform_member(x, to, &l, new_item, new_key)) return NULL;
	}
	return macro_close(&x->heap, to);
}

FORM(form_process)
{
	const struct macro_value *from = args[0], *value = args[1];
	struct loop l;
	loop_init(&l, args + 3, 3, scope);
	for (uint32_t i = 0; value && i < from->count; i++) {
		loop_go_to(x, &l, from, i);
		l.bindings[LOOP_VALUE].value = value;
		value = expand(x, args[2], &l.scope);
	}
	return value;
}

/* Add what `use` makes of the loop's member. The first result says whether *to is a list or a
 * mapping. */
static bool foreach_use(struct expansion *x, struct macro_value **to, const struct macro_value *use,
			const struct loop *l)
{
	const struct macro_value *part =
	    expand_as(x, use, &l->scope, "use", *to ? 1u << (*to)->kind : TAKES_MEMBERS);
	if (part && !*to) *to = macro_open(&x->heap, part->kind);
	return part && macro_add_all(&x->heap, *to, part);
}

FORM(form_foreach)
{
	const struct macro_value *from = args[0], *where = args[1], *use = args[2];
	const struct macro_value *otherwise = args[4];
	int64_t left = args[3] ? args[3]->number : from->count;
	if (left < 0) return macro_fail(&x->heap, "'top' must not be negative");
	struct macro_value *to = NULL;
	struct loop l;
	loop_init(&l, args + 5, 2, scope);
	for (uint32_t i = 0; i < from->count && left > 0; i++) {
		loop_go_to(x, &l, from, i);
		if (where) {
			const struct macro_value *wanted =
			    expand_as(x, where, &l.scope, "where", TAKES_BOOL);
			if (!wanted) return NULL;
			if (!wanted->number) continue;
		}
		if (!use && !to) to = macro_open(&x->heap, from->kind);
		if (use ? !foreach_use(x, &to, use, &l)
			: !macro_add(&x->heap, to, from->members[i].key, from->members[i].value))
			return NULL;
		left--;
	}
	if (!to && otherwise) return expand(x, otherwise, scope);
	return macro_close(&x->heap, to ? to : macro_open(&x->heap, from->kind));
}

/* --- other files --------------------------------------------------------------------------- */

struct node *mcrouter_read(struct sources *sources, const char *path, struct err_at *why_out)
{
	const struct source *file = sources_get(sources, path);
	if (!file || file->error) {
		snprintf(why_out->why, sizeof(why_out->why), "'%.120s' cannot be read: %s", path,
			 file ? strerror(file->error)
			      : "too many or too large files, or too long a path");
		return NULL;
	}
	struct report r = { .label = path };
	struct err_at at;
	char *plain = memcpy(xmalloc(file->text.n + 1), file->text.p, file->text.n);
	mcrouter_blank_comments(plain, file->text.n);
	json_replace_nuls(plain, file->text.n);
	struct node *doc = yaml_parse(plain, file->text.n, &r);
	if (report_outcome(&r, &at) != ERR_NONE) {
		snprintf(why_out->why, sizeof(why_out->why), "%.120s: %.110s", at.where, at.why);
		node_free(&doc);
	}
	report_fini(&r);
	free(plain);
	return doc;
}

/* A path with "file:" before it is taken as it is. Others begin beside the main file. */
static const struct macro_value *import_path(struct expansion *x, struct slice name)
{
	const char *main = x->r->label ? x->r->label : "", *slash = strrchr(main, '/');
	if (slice_begins(name, SLICE("file:"))) return macro_text(&x->heap, slice_of(name.p + 5));
	const int folder = slash && name.p[0] != '/' ? (int)(slash - main) + 1 : 0;
	char *text = xasprintf("%.*s%s", folder, main, name.p);
	const struct macro_value *path = macro_text(&x->heap, slice_of(text));
	free(text);
	return path;
}

static const struct macro_value *import_file(struct expansion *x, const char *path)
{
	struct macro_heap *h = &x->heap;
	const struct macro_place *at = h->at;
	const struct source *file = sources_get(x->sources, path);
	struct err_at why;
	if (!macro_spend(h, IMPORT_COST + (file ? 8 * file->text.n : 0))) return NULL;
	struct node *doc = mcrouter_read(x->sources, path, &why);
	if (!doc) return macro_fail(h, "%s", why.why);
	const struct macro_value *v = macro_from_node(h, doc, path, at->import ? at->import : at);
	node_free(&doc);
	h->at = at;
	return expand(x, v, &x->constants);
}

/* The failure as a message. One in another file stands at the import of that file. */
static void report_failure(struct expansion *x, const char *ending)
{
	const struct macro_place *at = x->heap.failed_at, *call = x->failed_call;
	const struct macro_place *main = at->import ? at->import : at;
	const struct node place = { .line = main->line, .column = main->column };
	char file[120] = "", from[40] = "";
	if (at->file) snprintf(file, sizeof(file), "%.90s:%u:%u: ", at->file, at->line, at->column);
	if (call && call->import) call = call->import;
	if (call && call->line != main->line)
		snprintf(from, sizeof(from), " (called from line %u)", call->line);
	if (ending) report_warning(x->r, &place, AT_VALUE, "%s%s%s", file, x->heap.why, ending);
	else report_error(x->r, &place, AT_VALUE, "%s%s%s", file, x->heap.why, from);
}

/* A file is expanded once. If that fails, the default takes its place from then on. */
FORM(form_import)
{
	struct macro_heap *h = &x->heap;
	const struct macro_value *path = import_path(x, args[0]->text), *otherwise = args[1];
	const struct macro_value *v = macro_get(h, x->imported, path->text);
	if (v) return v;
	v = import_file(x, path->text.p);
	if (!v && otherwise && h->budget >= 0) {
		report_failure(x, "; the default is used");
		h->why[0] = '\0';
		x->failed_call = NULL;
		v = expand(x, otherwise, scope);
	}
	return macro_add(h, x->imported, path, v) ? v : NULL;
}

/* --- calls --------------------------------------------------------------------------------- */

struct form {
	const char *name;
	const struct macro_value *(*expand)(struct expansion *x,
					    const struct macro_value *const *args,
					    const struct scope *scope);
	struct macro_param params[MACRO_PARAMS_MAX + 1];
};

/* clang-format off */
#define LATER	    (TAKES_ANY | TAKES_UNEXPANDED)
#define MAYBE_LATER (LATER | TAKES_NONE)
#define NAME	    (TAKES_TEXT | TAKES_NONE)

static const struct form forms[] = {
	{ "if",		form_if,	{ { "condition", TAKES_BOOL }, { "is_true", LATER }, { "is_false", LATER } } },
	{ "and",	form_and,	{ { "A", TAKES_BOOL }, { "B", LATER } } },
	{ "or",		form_or,	{ { "A", TAKES_BOOL }, { "B", LATER } } },
	{ "defined",	form_defined,	{ { "name", TAKES_TEXT } } },
	{ "select",	form_select,	{ { "dictionary", TAKES_MEMBERS }, { "key", TAKES_ANY }, { "default", MAYBE_LATER } } },
	{ "import",	form_import,	{ { "path", TAKES_TEXT }, { "default", MAYBE_LATER } } },
	{ "transform",	form_transform,	{ { "dictionary", TAKES_MEMBERS }, { "itemTransform", MAYBE_LATER },
					  { "keyTransform", MAYBE_LATER }, { "keyName", NAME }, { "itemName", NAME } } },
	{ "process",	form_process,	{ { "dictionary", TAKES_MEMBERS }, { "initialValue", TAKES_ANY }, { "transform", LATER },
					  { "keyName", NAME }, { "itemName", NAME }, { "valueName", NAME } } },
	{ "foreach",	form_foreach,	{ { "from", TAKES_MEMBERS }, { "where", MAYBE_LATER }, { "use", MAYBE_LATER },
					  { "top", TAKES_INT | TAKES_NONE }, { "noMatchResult", MAYBE_LATER },
					  { "key", NAME }, { "item", NAME } } },
};
/* clang-format on */

/* One of the three kinds of macros. */
struct callee {
	const char *name;
	const struct macro_value *definition; /* by the file */
	const struct form *form;
	const struct macro_builtin *builtin;
};

/* The file's macros hide the built-in ones. false: there is none of this name. */
static bool callee_find(struct expansion *x, struct slice name, struct callee *out)
{
	*out = (struct callee){ name.p, macro_get(&x->heap, x->macros, name), NULL, NULL };
	if (out->definition) return true;
	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++)
		if (strcmp(forms[i].name, name.p) == 0) out->form = &forms[i];
	out->builtin = macro_builtin_find(name.p);
	return out->form || out->builtin;
}

/* What a call gives for a parameter; NULL: nothing. `given` is a list for "@name(a,b)", and a
 * mapping for the long form. */
static const struct macro_value *argument(struct expansion *x, const struct macro_value *given,
					  uint32_t index, struct slice name)
{
	if (given->kind == NODE_MAP) return macro_get(&x->heap, given, name);
	return index < given->count ? given->members[index].value : NULL;
}

/* "@name()" gives one empty text. A macro without parameters does not mind. */
static bool check_count(struct expansion *x, const struct callee *c,
			const struct macro_value *given, uint32_t params)
{
	if (given->kind == NODE_MAP || given->count <= params) return true;
	if (given->count == 1 && given->members[0].value->text.n == 0) return true;
	macro_fail(&x->heap, "'%.60s' takes at most %u arguments, not %u", c->name, params,
		   given->count);
	return false;
}

static const struct macro_value *call_builtin(struct expansion *x, const struct callee *c,
					      const struct macro_value *given,
					      const struct scope *scope)
{
	const struct macro_param *params = c->form ? c->form->params : c->builtin->params;
	const struct macro_value *args[MACRO_PARAMS_MAX] = { 0 };
	uint32_t count = 0;
	for (const struct macro_param *p = params; p->name; p++, count++) {
		const struct macro_value *v = argument(x, given, count, slice_of(p->name));
		if (!v && p->takes & TAKES_NONE) continue;
		if (!v) return macro_fail(&x->heap, "'%s' needs '%s'", c->name, p->name);
		if (!(p->takes & TAKES_UNEXPANDED)) v = expand_as(x, v, scope, p->name, p->takes);
		/* A macro may look at all of its arguments once. */
		if (!v || !macro_spend(&x->heap, v->text.n + (c->form ? 0 : v->count))) return NULL;
		args[count] = v;
	}
	if (!check_count(x, c, given, count)) return NULL;
	return c->form ? c->form->expand(x, args, scope)
		       : c->builtin->compute(&x->heap, c->builtin, args);
}

/* A parameter is a name, or a mapping with `name` and perhaps `default` or `optional`. */
static const struct macro_value *param_name(struct expansion *x, const struct macro_value *param)
{
	return param->kind == NODE_MAP ? macro_get(&x->heap, param, SLICE("name")) : param;
}

/* Add the parameter to the macro's scope, unless it is optional and not given. */
static bool bind_param(struct expansion *x, const struct callee *c, const struct macro_value *param,
		       const struct macro_value *v, struct scope *inner)
{
	struct macro_heap *h = &x->heap;
	const struct macro_value *name = param_name(x, param);
	const struct macro_value *usual = macro_get(h, param, SLICE("default"));
	const struct macro_value *optional = macro_get(h, param, SLICE("optional"));
	if (!name) return false;
	if (!v && usual && usual->kind != NODE_NULL) v = usual;
	if (v) inner->bindings[inner->count++] = (struct binding){ name->text, v, true };
	if (v || usual || (optional && optional->number)) return true;
	macro_fail(h, "'%.60s' needs '%.60s'", c->name, name->text.p);
	return false;
}

/* The result sees the macro's parameters and the constants, but not the names around the call. */
static const struct macro_value *call_defined(struct expansion *x, const struct callee *c,
					      const struct macro_value *given,
					      const struct scope *scope)
{
	struct macro_heap *h = &x->heap;
	const struct macro_value *params = macro_get(h, c->definition, SLICE("params"));
	const uint32_t count = params ? params->count : 0;
	struct scope inner = { &x->constants, macro_alloc(h, count * sizeof(struct binding)), 0 };
	if (!check_count(x, c, given, count)) return NULL;
	for (uint32_t i = 0; i < count; i++) {
		const struct macro_value *param = params->members[i].value;
		const struct macro_value *name = param_name(x, param);
		const struct macro_value *v = name ? argument(x, given, i, name->text) : NULL;
		if (v && !(v = expand(x, v, scope))) return NULL;
		if (!bind_param(x, c, param, v, &inner)) return NULL;
	}
	const bool is_first = !x->first_call;
	if (is_first) x->first_call = h->at;
	const struct macro_value *v =
	    expand(x, macro_get(h, c->definition, SLICE("result")), &inner);
	if (!v) x->failed_call = x->first_call;
	if (is_first) x->first_call = NULL;
	return v;
}

static const struct macro_value *call(struct expansion *x, const struct callee *c,
				      const struct macro_value *given, const struct scope *scope)
{
	return (c->definition ? call_defined : call_builtin)(x, c, given, scope);
}

/* "a, @b(c, d), e" as a list of three texts, without the blanks around them. */
static const struct macro_value *split_arguments(struct macro_heap *h, struct slice text)
{
	struct macro_value *list = macro_open(h, NODE_LIST);
	for (size_t i = 0; i <= text.n; i++) {
		while (i < text.n && isspace((unsigned char)text.p[i])) i++;
		const size_t begin = i;
		size_t end = i, open = 0;
		for (; i < text.n && (open > 0 || text.p[i] != ','); i++) {
			if (isspace((unsigned char)text.p[i])) continue;
			if (text.p[i] == '\\' && i + 1 < text.n) i++;
			else if (text.p[i] == '(') open++;
			else if (text.p[i] == ')' && open > 0) open--;
			end = i + 1;
		}
		if (open > 0 && memchr(text.p + begin, ',', end - begin))
			return macro_fail(h, "a '(' in the call has no ')'");
		const struct slice one = { text.p + begin, end - begin };
		if (!macro_add(h, list, NULL, macro_text(h, one))) return NULL;
	}
	return macro_close(h, list);
}

/* "@name(a,b)", or "@name" without arguments. */
static const struct macro_value *call_by_text(struct expansion *x, struct slice text,
					      const struct scope *scope)
{
	struct macro_heap *h = &x->heap;
	struct callee c;
	size_t open = 1;
	while (open < text.n && text.p[open] != '(') open += text.p[open] == '\\' ? 2 : 1;
	if (open > text.n) open = text.n;
	if (open < text.n && text.p[text.n - 1] != ')')
		return macro_fail(h, "the call '%.60s' does not end with ')'", text.p);
	const struct macro_value *name = expect(
	    x, fill_in(x, (struct slice){ text.p + 1, open - 1 }, scope), "macro", TAKES_TEXT);
	if (!name) return NULL;
	if (!callee_find(x, name->text, &c))
		return macro_fail(h, "there is no macro '%.60s'", c.name);
	const struct macro_value *given =
	    open == text.n
		? macro_open(h, NODE_LIST)
		: split_arguments(h, (struct slice){ text.p + open + 1, text.n - open - 2 });
	return given ? call(x, &c, given, scope) : NULL;
}

/* --- values -------------------------------------------------------------------------------- */

static const struct macro_value *expand_text(struct expansion *x, const struct macro_value *v,
					     const struct scope *scope)
{
	if (v->text.p[0] == '@') return call_by_text(x, v->text, scope);
	return strpbrk(v->text.p, "%\\") ? fill_in(x, v->text, scope) : v;
}

/* `type` is the expanded value of that key, or NULL. */
static const struct macro_value *expand_members(struct expansion *x, const struct macro_value *v,
						const struct macro_value *type,
						const struct scope *scope)
{
	struct macro_value *to = macro_open(&x->heap, v->kind);
	for (uint32_t i = 0; i < v->count; i++) {
		const struct macro_value *key = v->members[i].key;
		if (key && slice_eq(key->text, SLICE("vars"))) continue;
		const bool is_type = key && slice_eq(key->text, SLICE("type"));
		if (key && !(key = expand_as(x, key, scope, "key", TAKES_TEXT))) return NULL;
		if (!macro_add(&x->heap, to, key,
			       is_type ? type : expand(x, v->members[i].value, scope)))
			return NULL;
	}
	return macro_close(&x->heap, to);
}

static bool bind_vars(struct expansion *x, const struct macro_value *vars, struct scope *inner)
{
	if (!expect(x, vars, "vars", TAKES_MAP)) return false;
	inner->bindings = macro_alloc(&x->heap, vars->count * sizeof(struct binding));
	inner->count = vars->count;
	for (uint32_t i = 0; i < vars->count; i++)
		inner->bindings[i] =
		    (struct binding){ vars->members[i].key->text, vars->members[i].value, false };
	for (uint32_t i = 0; i < vars->count; i++)
		if (!binding_value(x, &inner->bindings[i], inner)) return false;
	return true;
}

static bool is_text(const struct macro_value *v, const char *text)
{
	return v && v->kind == NODE_STRING && strcmp(v->text.p, text) == 0;
}

/* A mapping whose `type` names a macro is a call. A definition stays as it is. */
static const struct macro_value *expand_map(struct expansion *x, const struct macro_value *v,
					    const struct scope *scope)
{
	const struct macro_value *vars = macro_get(&x->heap, v, SLICE("vars"));
	const struct macro_value *type = macro_get(&x->heap, v, SLICE("type"));
	struct scope inner = { .outer = scope };
	struct callee c;
	if (vars && !bind_vars(x, vars, &inner)) return NULL;
	if (vars) scope = &inner;
	if (type && !(type = expand(x, type, scope))) return NULL;
	if (is_text(type, "macroDef") || is_text(type, "constDef")) return v;
	if (type && type->kind == NODE_STRING && callee_find(x, type->text, &c))
		return call(x, &c, v, scope);
	return expand_members(x, v, type, scope);
}

/* NULL, also for a `v` that is NULL: something has failed. */
static const struct macro_value *expand(struct expansion *x, const struct macro_value *v,
					const struct scope *scope)
{
	struct macro_heap *h = &x->heap;
	const struct macro_place *before = h->at;
	if (!v) return NULL;
	h->at = v->place;
	if (++x->depth > DEPTH_MAX) v = macro_fail(h, "macros lead to themselves, or too deep");
	else if (!macro_spend(h, EXPAND_COST + v->text.n)) v = NULL;
	else if (v->kind == NODE_STRING) v = expand_text(x, v, scope);
	else if (v->kind == NODE_MAP) v = expand_map(x, v, scope);
	else if (v->kind == NODE_LIST) v = expand_members(x, v, NULL, scope);
	x->depth--;
	h->at = before;
	return h->why[0] ? NULL : v;
}

/* --- definitions --------------------------------------------------------------------------- */

static void constant_add(struct expansion *x, struct binding b)
{
	struct scope *s = &x->constants;
	/* The array doubles whenever the count reaches a power of two. */
	if ((s->count & (s->count - 1)) == 0)
		s->bindings = xreallocarray(s->bindings, 2 * s->count + 1, sizeof(b));
	s->bindings[s->count++] = b;
}

static bool check_params(struct expansion *x, const struct macro_value *params)
{
	if (!expect(x, params, "params", TAKES_LIST)) return false;
	for (uint32_t i = 0; i < params->count; i++) {
		const struct macro_value *name = param_name(x, params->members[i].value);
		x->heap.at = params->members[i].value->place;
		if (name && name->kind == NODE_STRING) continue;
		macro_fail(&x->heap, "a parameter must be a name, or a mapping with 'name'");
		return false;
	}
	return true;
}

static bool define_one(struct expansion *x, const struct macro_member *m)
{
	struct macro_heap *h = &x->heap;
	const struct macro_value *type = macro_get(h, m->value, SLICE("type"));
	const struct macro_value *params = macro_get(h, m->value, SLICE("params"));
	const struct macro_value *result = macro_get(h, m->value, SLICE("result"));
	h->at = m->value->place;
	if (result && is_text(type, "constDef")) {
		constant_add(x, (struct binding){ m->key->text, result, false });
		return macro_spend(h, 2 * sizeof(struct binding));
	}
	if (result && is_text(type, "macroDef"))
		return (!params || check_params(x, params)) &&
		       macro_add(h, x->macros, m->key, m->value);
	macro_fail(h, "'%.60s' must be a macroDef or a constDef, with a 'result'", m->key->text.p);
	return false;
}

/* A mapping of definitions, or a list of such. Macros can make the definitions, as @import does. */
static bool define_all(struct expansion *x, const struct macro_value *v)
{
	x->heap.at = v->place;
	v = expand_as(x, v, &x->constants, "macros", TAKES_MEMBERS);
	if (!v) return false;
	bool ok = true;
	x->depth++;
	for (uint32_t i = 0; ok && i < v->count; i++)
		ok = v->kind == NODE_LIST ? define_all(x, v->members[i].value)
					  : define_one(x, &v->members[i]);
	x->depth--;
	return ok && macro_close(&x->heap, x->macros);
}

/* --- constants that the command line gives ------------------------------------------------- */

uint32_t mcrouter_host_id(void)
{
	char name[300] = "";
	gethostname(name, sizeof(name) - 1);
	return (uint32_t)hash_murmur64a(slice_of(name), 0);
}

static void global_add(struct expansion *x, struct slice name, const struct macro_value *v)
{
	constant_add(x, (struct binding){ macro_text(&x->heap, name)->text, v, true });
}

/* The text before the next `separator` of *rest, or all of it. */
static struct slice take_field(const char **rest, const char *separator)
{
	const struct slice field = { *rest, strcspn(*rest, separator) };
	*rest += field.n + ((*rest)[field.n] != '\0');
	return field;
}

/* "a:1,b:2". A value can have macros. */
static void globals_add_params(struct expansion *x, const char *params)
{
	while (params && *params) {
		const char *pair = macro_text(&x->heap, take_field(&params, ","))->text.p;
		const struct slice name = take_field(&pair, ":");
		constant_add(x,
			     (struct binding){ name, macro_text(&x->heap, slice_of(pair)), false });
	}
}

static void globals_add_options(struct expansion *x, json_t *options)
{
	const char *option;
	json_t *value;
	json_object_foreach (options, option, value) {
		if (!json_is_string(value)) continue;
		char *name = xasprintf("mcr_opts-%s", option);
		global_add(x, slice_of(name),
			   macro_text(&x->heap, slice_of(json_string_value(value))));
		free(name);
	}
}

char *mcrouter_region_text(const char *text)
{
	if (!text) return xstrdup("/././");
	const size_t n = strlen(text);
	return xasprintf("%s%s%s", *text == '/' ? "" : "/", text,
			 n > 0 && text[n - 1] == '/' ? "" : "/");
}

/* In this order: --config-params cannot change what mcrouter says about itself. */
static void globals_add(struct expansion *x, const struct mcrouter_options *o)
{
	struct macro_heap *h = &x->heap;
	const char *threads = json_string_value(json_object_get(o->by_name, "num_proxies"));
	const char *router = json_string_value(json_object_get(o->by_name, "router_name"));
	const char *service = json_string_value(json_object_get(o->by_name, "service_name"));
	const char *ports = o->ports ? o->ports : "0";
	const int count = threads ? atoi(threads) : 1;
	char *route = mcrouter_region_text(o->region);
	const char *rest = route + 1;
	globals_add_options(x, o->by_name);
	globals_add_params(x, o->params);
	global_add(x, SLICE("default-route"), macro_text(h, slice_of(route)));
	global_add(x, SLICE("default-region"), macro_text(h, take_field(&rest, "/")));
	global_add(x, SLICE("default-cluster"), macro_text(h, take_field(&rest, "/")));
	global_add(x, SLICE("hostid"), macro_int(h, mcrouter_host_id()));
	global_add(x, SLICE("num-proxies"), macro_int(h, count > 0 ? count : get_nprocs()));
	global_add(x, SLICE("router-name"),
		   macro_text(h, router ? slice_of(router) : take_field(&ports, ",")));
	global_add(x, SLICE("service-name"),
		   macro_text(h, slice_of(service ? service : "mcrouter")));
	global_add(x, SLICE("router-info-name"), macro_text(h, SLICE("Memcache")));
	global_add(x, SLICE("service-router-capable"), macro_int(h, 0));
	free(route);
}

/* --- the whole ----------------------------------------------------------------------------- */

/* mcrouter takes the last of two equal keys, so they are no error here. */
static void warn_of_duplicate_keys(struct report *r, const struct node *doc)
{
	const uint32_t first = r->count, errors = r->error_count;
	report_duplicate_keys_deep(r, doc);
	for (uint32_t i = first; i < r->count; i++) r->items[i].warning = true;
	r->error_count = errors;
}

static const struct macro_value *expand_document(struct expansion *x, const struct node *doc)
{
	struct macro_heap *h = &x->heap;
	const struct macro_value *all = macro_from_node(h, doc, NULL, NULL);
	if (!all) return NULL;
	h->at = all->place;
	if (all->kind != NODE_MAP) return macro_fail(h, "the file must be a mapping: { ... }");
	struct macro_value *rest = macro_open(h, NODE_MAP);
	for (uint32_t i = 0; i < all->count; i++) {
		const struct macro_member *m = &all->members[i];
		if (is_text(m->key, "macros") ? !define_all(x, m->value)
					      : !macro_add(h, rest, m->key, m->value))
			return NULL;
	}
	h->at = all->place;
	return expand_as(x, macro_close(h, rest), &x->constants, "file", TAKES_MAP);
}

struct node *mcrouter_expand(const struct node *doc, const struct mcrouter_options *o,
			     struct sources *sources, struct report *r)
{
	static const struct mcrouter_options none;
	const struct macro_place top = { .line = doc->line, .column = doc->column };
	struct expansion x = { .heap.at = &top, .sources = sources, .r = r };
	if (!o) o = &none;
	x.heap.budget = o->macro_budget > 0 ? o->macro_budget : MCROUTER_MACRO_BUDGET;
	x.macros = macro_open(&x.heap, NODE_MAP);
	x.imported = macro_open(&x.heap, NODE_MAP);
	globals_add(&x, o);
	warn_of_duplicate_keys(r, doc);
	const struct macro_value *v = expand_document(&x, doc);
	struct node *out = v ? macro_to_node(&x.heap, v) : NULL;
	if (!out) report_failure(&x, NULL);
	free(x.constants.bindings);
	macro_heap_fini(&x.heap);
	return out;
}

/* --- comments ------------------------------------------------------------------------------ */

/* The end of the comment at `p`; NULL: none begins there. */
static char *comment_end(char *p, const char *end)
{
	if (end - p < 2 || p[0] != '/') return NULL;
	if (p[1] == '/') {
		char *line = memchr(p, '\n', (size_t)(end - p));
		return line ? line : p + (end - p);
	}
	if (p[1] != '*') return NULL;
	for (char *q = p + 2; q + 1 < end; q++)
		if (q[0] == '*' && q[1] == '/') return q + 2;
	return NULL;
}

static char *blank_comment(char *p, const char *end)
{
	char *behind = comment_end(p, end);
	for (; behind && p < behind; p++)
		if (*p != '\n') *p = ' ';
	return behind;
}

static bool is_in_url(const char *text, const char *slash)
{
	return slash - text >= 2 && slash[-1] == ':' && isalpha((unsigned char)slash[-2]);
}

void mcrouter_blank_comments(char *text, size_t n)
{
	char *p = text + json_mark_bytes(text, n);
	const char *end = text + n;
	while (p < end && (strchr(" \t\r\n", *p) || blank_comment(p, end))) p++;
	if (p == end || (*p != '{' && *p != '[')) return;
	bool quoted = false, line_begins = true;
	for (p = text; p < end; p++) {
		if (quoted && *p == '\\' && p + 1 < end) p++;
		else if (*p == '"') quoted = !quoted;
		/* YAML refuses a tab that begins a line before or behind the outermost brackets. */
		else if (*p == '\t' && line_begins) *p = ' ';
		/* "http://" without quotes is YAML, and no comment. */
		else if (!quoted && *p == '/' && !is_in_url(text, p)) blank_comment(p, end);
		line_begins = *p == '\n' || (line_begins && *p == ' ');
	}
}
