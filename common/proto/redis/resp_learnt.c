#include "common/proto/redis/resp_learnt.h"

#include <ctype.h>

#include "common/model/pool/redis_users.h"
#include "common/proto/redis/codec_resp.h"

enum {
	SPECS_MAX = 4,
	KEYWORD_BYTES = 16,
};

/* Zero-filled: it is hashed as a whole. */
struct learnt_key {
	uint64_t pool;
	char name[LEARNT_NAME_BYTES]; /* "json.get", "ft.config|get" */
};

/* Where some of the keys are. Redis calls it a key specification. */
struct key_spec {
	char keyword[KEYWORD_BYTES]; /* they begin behind this word; "": at argv[begin]          */
	int32_t begin;		     /* look for the word from here on; from the end if negative */
	bool counted;		     /* an argument says how many they are                       */
	int32_t count_at, first;     /* ... both from where they begin                           */
	int32_t last, limit; /* else: the last one from there; or, if negative, from the end of
			      * the arguments, or of the first of `limit` equal parts    */
	int32_t step;
};

struct learnt {
	struct resp_command row; /* must be first */
	struct learnt_key key;
	enum learnt_state state;
	enum resp_id original; /* see learnt_original() */
	uint32_t categories;   /* bits of redis_category_named() */
	uint32_t spec_count;
	struct key_spec specs[SPECS_MAX];
	UT_hash_handle hh;
};

struct learnt_commands {
	struct learnt *by_key;
};

struct learnt_commands *learnt_new(void)
{
	return xcalloc(1, sizeof(struct learnt_commands));
}

void learnt_free(struct learnt_commands **all)
{
	struct learnt *l, *next;
	if (!*all) return;
	HASH_ITER (hh, (*all)->by_key, l, next) {
		HASH_DEL((*all)->by_key, l);
		free(l);
	}
	free(*all);
	*all = NULL;
}

void learnt_forget_unknown(struct learnt_commands *all)
{
	struct learnt *l, *next;
	HASH_ITER (hh, all->by_key, l, next) {
		if (l->state == LEARNT_ASKED || l->state == LEARNT_GOOD) continue;
		HASH_DEL(all->by_key, l);
		free(l);
	}
}

/* --- finding ------------------------------------------------------------------------------- */

/* Append `s` in lower case. False: it is too long, or no command is called so. */
static bool name_add(struct learnt_key *k, struct slice s)
{
	size_t n = strlen(k->name);
	if (s.n == 0 || n + s.n >= sizeof(k->name)) return false;
	for (size_t i = 0; i < s.n; i++) {
		if (s.p[i] <= ' ' || s.p[i] >= 0x7f || s.p[i] == '|') return false;
		k->name[n + i] = (char)tolower(s.p[i]);
	}
	return true;
}

/* Sets *k to the name by which servers are asked; "": none can have it. */
static struct learnt *look_up(const struct learnt_commands *all, uint64_t pool,
			      const struct command *cmd, struct learnt_key *k)
{
	struct learnt *l = NULL;
	*k = (struct learnt_key){ .pool = pool };
	bool good = name_add(k, cmd->argv[0]);
	if (good) HASH_FIND(hh, all->by_key, k, sizeof(*k), l);
	if (l && l->state == LEARNT_GOOD && l->row.flags & RESP_CONTAINER && cmd->argc > 1) {
		k->name[strlen(k->name)] = '|';
		good = name_add(k, cmd->argv[1]);
		l = NULL;
		if (good) HASH_FIND(hh, all->by_key, k, sizeof(*k), l);
	}
	if (!good) k->name[0] = 0;
	return l;
}

enum learnt_state learnt_find(const struct learnt_commands *all, uint64_t pool,
			      const struct command *cmd, const struct resp_command **row_out)
{
	struct learnt_key key;
	const struct learnt *l = look_up(all, pool, cmd, &key);
	if (!l && key.name[0] && HASH_COUNT(all->by_key) < LEARNT_MAX) return LEARNT_NEW;
	if (!l) return LEARNT_UNKNOWN;
	if (l->state == LEARNT_GOOD) *row_out = &l->row;
	return l->state;
}

struct learnt *learnt_ask(struct learnt_commands *all, uint64_t pool, const struct command *cmd,
			  struct scratch *question)
{
	struct learnt_key key;
	look_up(all, pool, cmd, &key);
	struct learnt *l = xcalloc(1, sizeof(*l));
	l->key = key;
	l->state = LEARNT_ASKED;
	HASH_ADD(hh, all->by_key, key, sizeof(l->key), l);
	resp_put_strings(question, RESP_STRINGS("COMMAND", "INFO", l->key.name));
	return l;
}

/* --- reading a description ----------------------------------------------------------------- */

/* Of an array with names and values in turn. Empty: it has none of this name. */
static struct slice field(struct slice map, const char *name)
{
	for (struct slice rest = resp_elements(map); rest.n > 0;) {
		bool found = resp_is(description_word(resp_next_value(&rest)), name);
		struct slice value = resp_next_value(&rest);
		if (found) return value;
	}
	return (struct slice){ 0 };
}

static int32_t number(struct slice value)
{
	int64_t v = 0;
	return resp_integer(value, &v) && v > -1000 && v < 1000 ? (int32_t)v : 0;
}

/* False: it leaves open where the keys are. */
static bool read_spec(struct slice spec, struct key_spec *s)
{
	struct slice search = field(spec, "begin_search"), how = field(search, "spec");
	struct slice find = field(spec, "find_keys"), which = field(find, "spec");
	struct slice keyword = description_word(field(how, "keyword"));
	bool range = resp_is(description_word(field(find, "type")), "range");
	*s = (struct key_spec){ .begin = number(field(how, keyword.n ? "startfrom" : "index")),
				.counted = !range,
				.count_at = number(field(which, "keynumidx")),
				.first = number(field(which, "firstkey")),
				.last = number(field(which, "lastkey")),
				.limit = number(field(which, "limit")),
				.step = number(field(which, "keystep")) };
	if (keyword.n >= sizeof(s->keyword)) return false;
	for (size_t i = 0; i < keyword.n; i++) s->keyword[i] = (char)tolower(keyword.p[i]);
	return !description_has(field(spec, "flags"), "incomplete") && s->begin != 0 &&
	       s->step > 0 && (range || resp_is(description_word(field(find, "type")), "keynum"));
}

/* Is there one key, always at the same place? */
static bool has_one_key(const struct learnt *l)
{
	const struct key_spec *s = l->specs;
	return l->spec_count == 1 && !s->keyword[0] && !s->counted && s->last == 0;
}

/* False: it cannot be said where the keys are. */
static bool read_keys(struct learnt *l, const struct description *d)
{
	const bool movable = description_has(d->fields[AT_FLAGS], "movablekeys");
	bool plain = true;
	if (d->fields[AT_SPECS].n == 0) {
		int32_t first = number(d->fields[AT_FIRST_KEY]),
			last = number(d->fields[AT_LAST_KEY]);
		l->spec_count = first > 0;
		l->specs[0] = (struct key_spec){ .begin = first,
						 .last = last < 0 ? last : last - first,
						 .step = number(d->fields[AT_KEY_STEP]) };
		return !movable && (first == 0 || l->specs[0].step > 0);
	}
	for (struct slice rest = resp_elements(d->fields[AT_SPECS]); rest.n > 0;) {
		struct slice spec = resp_next_value(&rest);
		struct key_spec *s = &l->specs[l->spec_count];
		if (description_has(field(spec, "flags"), "not_key")) continue;
		if (l->spec_count == SPECS_MAX || !read_spec(spec, s)) return false;
		plain &= !s->keyword[0] && !s->counted;
		l->spec_count++;
	}
	/* A module may find its keys by a function of its own. */
	return !(movable && plain && description_has(d->fields[AT_FLAGS], "module"));
}

/* WHY_NONE: it may be forwarded. Redis' own @dangerous commands include FLUSHALL and SWAPDB, which
 * must not pass under another name. */
static enum resp_why why_refuse(const struct description *d, bool has_keys)
{
	struct slice flags = d->fields[AT_FLAGS], categories = d->fields[AT_CATEGORIES];
	bool deletes_all = !has_keys && description_has(flags, "write") && categories.n == 0;
	bool is_for_users =
	    description_has(flags, "module") && !description_has(categories, "@admin");
	if (description_has(flags, "admin") ||
	    (description_has(categories, "@dangerous") && !is_for_users) || deletes_all)
		return WHY_ADMIN;
	if (description_has(flags, "blocking") || description_has(categories, "@blocking"))
		return WHY_BLOCKING;
	if (description_has(flags, "pubsub") || description_has(categories, "@connection") ||
	    description_has(categories, "@transaction") || description_has(categories, "@pubsub"))
		return WHY_CONNECTION;
	/* It touches no data, so it may keep state in the connection, as HIMPORT PREPARE does. */
	const bool is_unclear = !has_keys && !description_has(flags, "readonly") &&
				!description_has(flags, "write") &&
				!description_has(flags, "module");
	return is_unclear ? WHY_UNCLEAR : WHY_NONE;
}

/* The gutter renames the keys of a command of GROUP_STRING, so it must know them all. */
static enum resp_group group_of(const struct description *d, bool has_clear_keys)
{
	const struct slice flags = d->fields[AT_FLAGS], categories = d->fields[AT_CATEGORIES];
	if (description_has(categories, "@scripting")) return GROUP_SCRIPTING;
	const bool has_clear_access =
	    description_has(flags, "readonly") || description_has(flags, "write");
	return description_has(categories, "@string") && has_clear_keys && has_clear_access
		   ? GROUP_STRING
		   : GROUP_SERVER;
}

/* Servers before Redis 6 have no categories, but their flags say what reads and what writes. */
static uint32_t categories_of(const struct description *d)
{
	if (d->fields[AT_CATEGORIES].n == 0) {
		const bool reads = description_has(d->fields[AT_FLAGS], "readonly");
		return redis_category_named(reads ? SLICE("read") : SLICE("write"));
	}
	uint32_t categories = 0;
	for (struct slice rest = resp_elements(d->fields[AT_CATEGORIES]); rest.n > 0;) {
		const struct slice word = description_word(resp_next_value(&rest)); /* "@read" */
		if (word.n > 0)
			categories |=
			    redis_category_named((struct slice){ word.p + 1, word.n - 1 });
	}
	return categories;
}

static void make_row(struct learnt *l, const struct description *d)
{
	struct slice flags = d->fields[AT_FLAGS];
	bool clear = read_keys(l, d);
	bool container = resp_elements(d->fields[AT_SUBCOMMANDS]).n > 0;
	enum resp_why why = container ? WHY_NONE : why_refuse(d, l->spec_count > 0);
	const struct resp_command *original = resp_command_named(description_name(d));
	l->original = original ? original->op.id : RESP_LEARNT;
	l->categories = categories_of(d);
	l->row = (struct resp_command){
		.op = { .name = l->key.name,
			.id = RESP_LEARNT,
			.access = description_has(flags, "readonly") ? OP_READ
				  : description_has(flags, "write")  ? OP_WRITE
								     : OP_ADMIN,
			.route = why		  ? OP_REFUSED
				 : has_one_key(l) ? OP_KEY
						  : OP_SAME,
			.shape = resp_command_at(RESP_LEARNT)->op.shape },
		.arity = (int8_t)number(d->fields[AT_ARITY]),
		.rule = RULE_LEARNT,
		.group = group_of(d, clear && l->spec_count > 0),
		.why = why || clear ? why : WHY_KEYS,
		.flags =
		    (container ? RESP_CONTAINER : 0) |
		    (description_has(d->fields[AT_CATEGORIES], "@dangerous") ? RESP_DANGEROUS : 0),
	};
}

enum op_route learnt_route_of(const struct description *d)
{
	struct learnt l = { 0 };
	make_row(&l, d);
	return l.row.op.route;
}

enum resp_id learnt_original(const struct resp_command *row)
{
	return ((const struct learnt *)row)->original;
}

uint32_t learnt_categories(const struct resp_command *row)
{
	return ((const struct learnt *)row)->categories;
}

enum learnt_state learnt_judge(struct slice reply)
{
	struct description d;
	/* A server that has disabled COMMAND says -ERR. One that is busy or loads has other codes.
	 */
	if (slice_begins(reply, SLICE("-NOPERM ")) || slice_begins(reply, SLICE("-ERR ")))
		return LEARNT_FORBIDDEN;
	if (resp_is_error(reply)) return LEARNT_FAILED;
	return description_read(resp_element(reply, 0), &d) ? LEARNT_GOOD : LEARNT_UNKNOWN;
}

void learnt_tell(struct learnt *l, struct slice reply)
{
	struct description d;
	l->state = learnt_judge(reply);
	if (description_read(resp_element(reply, 0), &d)) make_row(l, &d);
}

/* --- finding keys -------------------------------------------------------------------------- */

/* argv[first], argv[first + step], ... argv[last]; first is 0 if there are none. */
struct key_run {
	int64_t first, last;
};

/* What stands behind the keyword; 0: it is not there. */
static int64_t behind_keyword(const struct key_spec *s, const struct command *cmd)
{
	int64_t way = s->begin > 0 ? 1 : -1, i = s->begin;
	if (i < 0) i += cmd->argc;
	for (; i > 0 && i + 1 < cmd->argc; i += way)
		if (resp_is(cmd->argv[i], s->keyword)) return i + 1;
	return 0;
}

static bool find_run(const struct key_spec *s, const struct command *cmd, struct key_run *r)
{
	const int64_t argc = cmd->argc;
	uint64_t count;
	r->first = s->keyword[0] ? behind_keyword(s, cmd) : s->begin;
	if (r->first >= argc) r->first = 0;
	if (r->first == 0) return true;
	if (s->counted) {
		int64_t at = r->first + s->count_at;
		if (at < 0 || at >= argc || !resp_count(cmd->argv[at], cmd->argc, &count))
			return false;
		r->first = count > 0 ? r->first + s->first : 0;
		r->last = r->first + ((int64_t)count - 1) * s->step;
		if (count == 0) return true;
	} else if (s->last >= 0) {
		r->last = r->first + s->last;
	} else {
		r->last = s->limit > 1 ? r->first + (argc - r->first) / s->limit + s->last
				       : argc + s->last;
	}
	return r->first > 0 && r->first <= r->last && r->last < argc;
}

bool learnt_find_keys(const struct resp_command *row, struct parser *p, struct command *cmd)
{
	const struct learnt *l = (const struct learnt *)row;
	const uint32_t argc = cmd->argc;
	uint32_t n = argc;
	for (uint32_t i = 0; i < l->spec_count; i++) {
		struct key_run r = { 0 };
		if (!find_run(&l->specs[i], cmd, &r)) return false;
		for (int64_t at = r.first; at > 0 && at <= r.last; at += l->specs[i].step) {
			struct slice *argv = parser_argv(p, n + 1);
			argv[n++] = argv[at];
			cmd->argv = argv;
		}
	}
	cmd->first_key = argc;
	cmd->key_step = 1;
	cmd->key_count = n - argc;
	if (n > argc) cmd->key = cmd->argv[argc];
	return true;
}
