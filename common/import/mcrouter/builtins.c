#include "common/import/mcrouter/builtins.h"

#include <arpa/inet.h>
#include <errno.h>
#include <float.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <math.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/clock.h"
#include "common/base/scratch.h"
#include "common/ring/hash.h"

enum { SYSTEM_COST = 1 << 16 }; /* one question to the kernel, in bytes of the budget */

static bool is_number(const struct macro_value *v)
{
	return v->kind == NODE_INT || v->kind == NODE_REAL;
}

/* --- built-in macros: kinds and numbers ---------------------------------------------------- */

#define BUILTIN(name)                                                                       \
	static const struct macro_value *name(                                              \
	    struct macro_heap *h, const struct macro_builtin *self __attribute__((unused)), \
	    const struct macro_value *const *args)

BUILTIN(to_int)
{
	const struct macro_value *v = args[0];
	int64_t number = v->number;
	if (v->kind == NODE_REAL && fabs(v->real) < 0x1p63 && v->real == floor(v->real))
		number = (int64_t)v->real;
	else if (v->kind == NODE_REAL ||
		 (v->kind == NODE_STRING && !macro_read_int(v->text.p, &number)))
		return macro_fail(h, "'%.60s' is no whole number", v->text.p);
	return macro_int(h, number);
}

BUILTIN(to_double)
{
	const struct macro_value *v = args[0];
	if (v->kind == NODE_BOOL) return macro_real(h, (double)v->number);
	char *end;
	const double real = strtod(v->text.p, &end);
	if (end == v->text.p || end[strspn(end, " \t\r\n")] != '\0' || !isfinite(real))
		return macro_fail(h, "'%.60s' is no number", v->text.p);
	return macro_real(h, real);
}

BUILTIN(to_text)
{
	const struct macro_value *v = args[0];
	if (v->kind == NODE_REAL) v = macro_real(h, v->real);
	else if (v->kind != NODE_STRING) v = macro_int(h, v->number); /* true becomes "1" */
	return macro_text(h, v->text);
}

BUILTIN(to_bool)
{
	static const char *const words[][2] = {
		{ "0", "1" }, { "false", "true" }, { "f", "t" },
		{ "n", "y" }, { "no", "yes" },	   { "off", "on" }
	};
	const struct macro_value *v = args[0];
	if (v->kind != NODE_STRING) return macro_bool(h, v->number != 0 || v->real != 0);
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		for (int yes = 0; yes < 2; yes++)
			if (strcasecmp(v->text.p, words[i][yes]) == 0) return macro_bool(h, yes);
	return macro_fail(h, "'%.60s' is neither true nor false", v->text.p);
}

BUILTIN(is_kind)
{
	return macro_bool(h, (int)args[0]->kind == self->variant);
}

BUILTIN(negate)
{
	return macro_bool(h, !args[0]->number);
}

BUILTIN(compare)
{
	const int order = macro_value_order(h, args[0], args[1]);
	return macro_bool(h, self->variant == '<' ? order < 0 : order == 0);
}

/* The variant is the operator of C. */
BUILTIN(calculate)
{
	const int64_t a = args[0]->number, b = args[1] ? args[1]->number : 0;
	int64_t n = 0;
	bool fails = false;
	switch (self->variant) {
	case '+': fails = ckd_add(&n, a, b); break;
	case '-': fails = ckd_sub(&n, a, b); break;
	case '*': fails = ckd_mul(&n, a, b); break;
	case '/':
	case '%':
		fails = b == 0 || (a == INT64_MIN && b == -1);
		if (!fails) n = self->variant == '/' ? a / b : a % b;
		break;
	case '<':
	case '>':
		fails = b < 0 || b > 63;
		if (!fails)
			n = (int64_t)(self->variant == '<' ? (uint64_t)a << b : (uint64_t)a >> b);
		break;
	case '&': n = a & b; break;
	case '|': n = a | b; break;
	case '^': n = a ^ b; break;
	default: n = ~a; break;
	}
	if (!fails) return macro_int(h, n);
	return macro_fail(h, "'%s' of %" PRId64 " and %" PRId64 " has no result in 64 bits",
			  self->name, a, b);
}

/* --- built-in macros: texts, lists and mappings -------------------------------------------- */

static int64_t size_of(const struct macro_value *v)
{
	return v->kind == NODE_STRING ? (int64_t)v->text.n : v->count;
}

BUILTIN(size)
{
	return macro_int(h, size_of(args[0]));
}

BUILTIN(is_empty)
{
	return macro_bool(h, size_of(args[0]) == 0);
}

/* The variant is 'k' for the keys, 'v' for the values. */
BUILTIN(list_of)
{
	struct macro_value *list = macro_open(h, NODE_LIST);
	for (uint32_t i = 0; i < args[0]->count; i++) {
		const struct macro_member *m = &args[0]->members[i];
		if (!macro_add(h, list, NULL, self->variant == 'k' ? m->key : m->value))
			return NULL;
	}
	return macro_close(h, list);
}

static const struct macro_value *join_texts(struct macro_heap *h, const struct macro_value *parts)
{
	struct scratch text = { 0 };
	for (uint32_t i = 0; i < parts->count; i++)
		if (macro_spend(h, parts->members[i].value->text.n))
			scratch_puts(&text, parts->members[i].value->text);
	const struct macro_value *v = macro_text(h, scratch_slice(&text));
	scratch_fini(&text);
	return v;
}

BUILTIN(merge)
{
	const struct macro_value *parts = args[0];
	const enum node_kind kind = parts->count > 0 ? parts->members[0].value->kind : NODE_NULL;
	bool fits = kind == NODE_STRING || kind == NODE_LIST || kind == NODE_MAP;
	for (uint32_t i = 0; i < parts->count; i++) fits &= parts->members[i].value->kind == kind;
	if (!fits) return macro_fail(h, "'merge' needs only strings, only lists or only mappings");
	if (kind == NODE_STRING) return join_texts(h, parts);
	struct macro_value *all = macro_open(h, kind);
	for (uint32_t i = 0; i < parts->count; i++)
		if (!macro_add_all(h, all, parts->members[i].value)) return NULL;
	return macro_close(h, all);
}

/* Both ends belong to the slice. */
BUILTIN(slice)
{
	const struct macro_value *v = args[0], *from = args[1], *to = args[2];
	const enum node_kind ends = v->kind == NODE_MAP ? NODE_STRING : NODE_INT;
	if (from->kind != ends || to->kind != ends)
		return macro_fail(h, "the ends of a slice of %s must be %s", macro_kind_name(v),
				  ends == NODE_INT ? "numbers" : "strings");
	const int64_t first = from->number < 0 ? 0 : from->number;
	const int64_t last = to->number < size_of(v) ? to->number : size_of(v) - 1;
	if (v->kind == NODE_STRING && first > last) return macro_text(h, SLICE(""));
	if (v->kind == NODE_STRING)
		return macro_text(h,
				  (struct slice){ v->text.p + first, (size_t)(last - first) + 1 });
	struct macro_value *part = macro_open(h, v->kind);
	for (uint32_t i = 0; i < v->count; i++) {
		const struct macro_member *m = &v->members[i];
		const bool inside = !m->key ? i >= first && i <= last
					    : macro_text_order(h, from->text, m->key->text) <= 0 &&
						  macro_text_order(h, m->key->text, to->text) <= 0;
		if (inside && !macro_add(h, part, m->key, m->value)) return NULL;
	}
	return macro_close(h, part);
}

BUILTIN(split)
{
	struct macro_value *list = macro_open(h, NODE_LIST);
	const struct slice delimiter = args[1]->text;
	for (struct slice rest = args[0]->text;;) {
		const char *end =
		    delimiter.n > 0 ? memmem(rest.p, rest.n, delimiter.p, delimiter.n) : NULL;
		const size_t n = end ? (size_t)(end - rest.p) : rest.n;
		if (!macro_add(h, list, NULL, macro_text(h, (struct slice){ rest.p, n })))
			return NULL;
		if (!end) return macro_close(h, list);
		rest = (struct slice){ end + delimiter.n, rest.n - n - delimiter.n };
	}
}

BUILTIN(range)
{
	struct macro_value *list = macro_open(h, NODE_LIST);
	for (int64_t i = args[0]->number; i <= args[1]->number; i++) {
		if (!macro_add(h, list, NULL, macro_int(h, i))) return NULL;
		if (i == INT64_MAX) break;
	}
	return macro_close(h, list);
}

BUILTIN(contains)
{
	const struct macro_value *v = args[0], *key = args[1];
	if (v->kind != NODE_LIST && key->kind != NODE_STRING)
		return macro_fail(h, "%s can contain only strings", macro_kind_name(v));
	if (v->kind == NODE_MAP) return macro_bool(h, macro_get(h, v, key->text) != NULL);
	if (v->kind == NODE_STRING) return macro_bool(h, strstr(v->text.p, key->text.p) != NULL);
	for (uint32_t i = 0; i < v->count; i++)
		if (macro_value_order(h, v->members[i].value, key) == 0) return macro_bool(h, true);
	return macro_bool(h, false);
}

/* A copy of a list or mapping, which the caller can still change; NULL: failed. */
static struct macro_value *reopen(struct macro_heap *h, const struct macro_value *v)
{
	struct macro_value *copy = macro_open(h, v->kind);
	return macro_add_all(h, copy, v) ? copy : NULL;
}

BUILTIN(set)
{
	const struct macro_value *v = args[0], *key = args[1];
	if (key->kind != (v->kind == NODE_MAP ? NODE_STRING : NODE_INT) ||
	    (v->kind == NODE_LIST && (key->number < 0 || key->number >= v->count)))
		return macro_fail(h, "'%.60s' cannot be set in %s of %u members", key->text.p,
				  macro_kind_name(v), v->count);
	struct macro_value *copy = reopen(h, v);
	if (!copy || !macro_add(h, copy, key, args[2])) return NULL;
	if (v->kind == NODE_LIST) copy->members[key->number] = copy->members[--copy->count];
	return macro_close(h, copy);
}

static int member_order(const void *a, const void *b, void *heap)
{
	const struct macro_member *x = a, *y = b;
	return macro_value_order(heap, x->value, y->value);
}

BUILTIN(sort)
{
	struct macro_value *list = reopen(h, args[0]);
	if (!list) return NULL;
	if (list->count > 1)
		qsort_r(list->members, list->count, sizeof(*list->members), member_order, h);
	return macro_close(h, list);
}

/* --- built-in macros: hashes and chance ---------------------------------------------------- */

/* These decide which servers a host uses, so they give bit for bit what mcrouter gives. */

/* Park and Miller's "minimal standard" generator gives the numbers from 1 to MINSTD_COUNT. */
enum { MINSTD_FACTOR = 48271, MINSTD_COUNT = 2147483646 };

/* A number below `limit`. Results beyond the last whole multiple of `limit` are drawn again. */
static uint64_t draw_below(uint64_t *state, uint64_t limit)
{
	const uint64_t width = (MINSTD_COUNT - 1) / limit;
	for (;;) {
		*state = *state * MINSTD_FACTOR % (MINSTD_COUNT + UINT64_C(1));
		if ((*state - 1) / width < limit) return (*state - 1) / width;
	}
}

static void swap_members(struct macro_value *list, uint64_t a, uint64_t b)
{
	const struct macro_member m = list->members[a];
	list->members[a] = list->members[b];
	list->members[b] = m;
}

/* Each member changes places with one that is not behind it. As in GCC's C++ library, one random
 * number serves two members, if the generator has enough values for that. */
BUILTIN(shuffle)
{
	if (args[1] && args[1]->number < 0) return macro_fail(h, "a seed must not be negative");
	struct macro_value *list = reopen(h, args[0]);
	if (!list) return NULL;
	const uint64_t count = list->count;
	const bool in_pairs = count * count < MINSTD_COUNT;
	uint64_t state = args[1] ? (uint32_t)args[1]->number : random_below(MINSTD_COUNT);
	state %= MINSTD_COUNT + UINT64_C(1);
	if (state == 0) state = 1;
	for (uint64_t i = 1; i < count; i++) {
		if (!in_pairs || (i == 1 && count % 2 == 0)) {
			swap_members(list, i, draw_below(&state, i + 1));
			continue;
		}
		const uint64_t both = draw_below(&state, (i + 1) * (i + 2));
		swap_members(list, i, both / (i + 2));
		swap_members(list, i + 1, both % (i + 2));
		i++;
	}
	return macro_close(h, list);
}

/* Thomas Wang's hash of 64 bits, "Integer Hash Function" (1997). */
static uint64_t wang_hash(uint64_t n)
{
	n = n * ((UINT64_C(1) << 21) - 1) - 1;
	n = (n ^ n >> 24) * 265;
	n = (n ^ n >> 14) * 21;
	return (n ^ n >> 28) * ((UINT64_C(1) << 31) + 1);
}

BUILTIN(hash)
{
	const struct macro_value *v = args[0];
	return macro_int(h, (int64_t)(v->kind == NODE_INT ? wang_hash((uint64_t)v->number)
							  : hash_spooky64(v->text, 0)));
}

/* FNV-1 with all 64 bits, over signed bytes. */
static uint64_t name_hash(struct slice name)
{
	uint64_t n = UINT64_C(14695981039346656037);
	for (size_t i = 0; i < name.n; i++)
		n = n * UINT64_C(1099511628211) ^ (uint64_t)(int64_t)(int8_t)name.p[i];
	return n;
}

/* Rendezvous hashing: each name draws a number from 0 to 1 for the key, a higher weight raises that
 * number, and the highest wins. */
BUILTIN(weighted_hash)
{
	const struct macro_value *choices = args[0], *key = args[1], *winner = NULL;
	const uint64_t number =
	    key->kind == NODE_INT ? (uint64_t)key->number : hash_spooky64(key->text, 0);
	double sum = 0, best = -1;
	for (uint32_t i = 0; i < choices->count; i++) {
		const struct macro_member *m = &choices->members[i];
		if (!is_number(m->value) || m->value->real < -0.01)
			return macro_fail(h, "the weight of '%.60s' must be a number from 0 up",
					  m->key->text.p);
		if (!macro_spend(h, 16 * MACRO_STEP_COST + m->key->text.n)) return NULL;
		sum += fmax(m->value->real, 0);
	}
	if (sum < DBL_EPSILON) return macro_fail(h, "'weightedHash' needs a weight above 0");
	for (uint32_t i = 0; i < choices->count; i++) {
		const struct macro_member *m = &choices->members[i];
		const double drawn =
		    ldexp((double)wang_hash(name_hash(m->key->text) + number), -64);
		const double share = m->value->real / sum;
		const double score = share > DBL_EPSILON ? pow(drawn, 1 / share) : 0;
		if (score <= best) continue;
		best = score;
		winner = m->key;
	}
	return winner;
}

/* --- built-in macros: the rest ------------------------------------------------------------- */

static bool has_address(const struct sockaddr *a, const char *text)
{
	struct in6_addr wanted;
	if (!a || inet_pton(a->sa_family, text, &wanted) != 1) return false;
	if (a->sa_family == AF_INET)
		return memcmp(&((const struct sockaddr_in *)a)->sin_addr, &wanted, 4) == 0;
	return memcmp(&((const struct sockaddr_in6 *)a)->sin6_addr, &wanted, sizeof(wanted)) == 0;
}

BUILTIN(is_local_ip)
{
	struct ifaddrs *all;
	bool found = false;
	if (!macro_spend(h, SYSTEM_COST)) return NULL;
	if (getifaddrs(&all) != 0)
		return macro_fail(h, "the addresses of this host are unknown: %s", strerror(errno));
	for (const struct ifaddrs *i = all; i; i = i->ifa_next)
		found |= has_address(i->ifa_addr, args[0]->text.p);
	freeifaddrs(all);
	return macro_bool(h, found);
}

BUILTIN(fail)
{
	const struct macro_value *v = args[0];
	return macro_fail(h, "the file fails here: %s", v->text.p ? v->text.p : macro_kind_name(v));
}

/* It serves only for its `vars`. */
BUILTIN(define)
{
	(void)h;
	return args[0];
}

/* clang-format off */
#define SCALAR	{ { "value", TAKES_BOOL | TAKES_INT | TAKES_REAL | TAKES_TEXT } }
#define ANY	{ { "value", TAKES_ANY } }
#define NUMBERS { { "A", TAKES_INT }, { "B", TAKES_INT } }
#define SIZED	{ "dictionary", TAKES_MEMBERS | TAKES_TEXT }
#define KEY	(TAKES_INT | TAKES_TEXT)

static const struct macro_builtin builtins[] = {
	{ "int",	to_int,		0,		SCALAR },
	{ "double",	to_double,	0,		SCALAR },
	{ "str",	to_text,	0,		SCALAR },
	{ "bool",	to_bool,	0,		SCALAR },
	{ "isArray",	is_kind,	NODE_LIST,	ANY },
	{ "isBool",	is_kind,	NODE_BOOL,	ANY },
	{ "isDouble",	is_kind,	NODE_REAL,	ANY },
	{ "isInt",	is_kind,	NODE_INT,	ANY },
	{ "isObject",	is_kind,	NODE_MAP,	ANY },
	{ "isString",	is_kind,	NODE_STRING,	ANY },

	{ "not",	negate,		0,	{ { "A", TAKES_BOOL } } },
	{ "equals",	compare,	'=',	{ { "A", TAKES_ANY }, { "B", TAKES_ANY } } },
	{ "less",	compare,	'<',	{ { "A", TAKES_ANY & ~TAKES_MAP }, { "B", TAKES_ANY & ~TAKES_MAP } } },
	{ "add",	calculate,	'+',	NUMBERS },
	{ "sub",	calculate,	'-',	NUMBERS },
	{ "mul",	calculate,	'*',	NUMBERS },
	{ "div",	calculate,	'/',	NUMBERS },
	{ "mod",	calculate,	'%',	NUMBERS },
	{ "bitwiseAnd",	calculate,	'&',	NUMBERS },
	{ "bitwiseOr",	calculate,	'|',	NUMBERS },
	{ "bitwiseXor",	calculate,	'^',	NUMBERS },
	{ "bitwiseNot",	calculate,	'~',	{ { "A", TAKES_INT } } },
	{ "bitwiseLeftShift",	calculate, '<',	NUMBERS },
	{ "bitwiseRightShift",	calculate, '>',	NUMBERS },

	{ "size",	size,		0,	{ SIZED } },
	{ "empty",	is_empty,	0,	{ SIZED } },
	{ "contains",	contains,	0,	{ SIZED, { "key", TAKES_ANY } } },
	{ "slice",	slice,		0,	{ SIZED, { "from", KEY }, { "to", KEY } } },
	{ "keys",	list_of,	'k',	{ { "dictionary", TAKES_MAP } } },
	{ "values",	list_of,	'v',	{ { "dictionary", TAKES_MAP } } },
	{ "merge",	merge,		0,	{ { "params", TAKES_LIST } } },
	{ "split",	split,		0,	{ { "dictionary", TAKES_TEXT }, { "delim", TAKES_TEXT } } },
	{ "range",	range,		0,	{ { "from", TAKES_INT }, { "to", TAKES_INT } } },
	{ "set",	set,		0,	{ { "dictionary", TAKES_MEMBERS }, { "key", KEY }, { "value", TAKES_ANY } } },
	{ "sort",	sort,		0,	{ { "dictionary", TAKES_LIST } } },

	{ "shuffle",	shuffle,	0,	{ { "dictionary", TAKES_LIST }, { "seed", TAKES_INT | TAKES_NONE } } },
	{ "hash",	hash,		0,	{ { "value", KEY } } },
	{ "weightedHash", weighted_hash, 0,	{ { "dictionary", TAKES_MAP }, { "key", KEY } } },
	{ "isLocalIp",	is_local_ip,	0,	{ { "ip", TAKES_TEXT } } },
	{ "fail",	fail,		0,	{ { "msg", TAKES_ANY } } },
	{ "define",	define,		0,	{ { "result", TAKES_ANY } } },
};
/* clang-format on */

const struct macro_builtin *macro_builtin_find(const char *name)
{
	for (size_t i = 0; i < sizeof(builtins) / sizeof(builtins[0]); i++)
		if (strcmp(builtins[i].name, name) == 0) return &builtins[i];
	return NULL;
}
