#include "common/proto/redis/resp_learnt.h"

#include <ctype.h>

#include "common/proto/redis/codec_resp.h"

enum {
	NAME_BYTES = 64,
	LEARNT_MAX = 2000, /* of one worker; Redis with its modules has some 500 */
	SPECS_MAX = 4,
	KEYWORD_BYTES = 16,
	FIELDS = 10, /* of a command's description that Redis 7 gives; older ones give fewer */
};

/* Zero-filled: it is hashed as a whole. */
struct learnt_key {
	uint64_t pool;
	char name[NAME_BYTES]; /* "json.get", "ft.config|get" */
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
		if (l->state != LEARNT_UNKNOWN && l->state != LEARNT_FAILED) continue;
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

/* Of a status or a bulk. */
static struct slice word_of(struct slice value)
{
	if (value.n > 3 && value.p[0] == '+') return (struct slice){ value.p + 1, value.n - 3 };
	return resp_text(value);
}

static bool has_word(struct slice array, const char *word)
{
	for (struct slice rest = resp_elements(array); rest.n > 0;)
		if (resp_is(word_of(resp_next_value(&rest)), word)) return true;
	return false;
}

/* Of an array with names and values in turn. Empty: it has none of this name. */
static struct slice field(struct slice map, const char *name)
{
	for (struct slice rest = resp_elements(map); rest.n > 0;) {
		bool found = resp_is(word_of(resp_next_value(&rest)), name);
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
	struct slice keyword = word_of(field(how, "keyword"));
	bool range = resp_is(word_of(field(find, "type")), "range");
	*s = (struct key_spec){ .begin = number(field(how, keyword.n ? "startfrom" : "index")),
				.counted = !range,
				.count_at = number(field(which, "keynumidx")),
				.first = number(field(which, "firstkey")),
				.last = number(field(which, "lastkey")),
				.limit = number(field(which, "limit")),
				.step = number(field(which, "keystep")) };
	if (keyword.n >= sizeof(s->keyword)) return false;
	for (size_t i = 0; i < keyword.n; i++) s->keyword[i] = (char)tolower(keyword.p[i]);
	return !has_word(field(spec, "flags"), "incomplete") && s->begin != 0 && s->step > 0 &&
	       (range || resp_is(word_of(field(find, "type")), "keynum"));
}

/* Is there one key, always at the same place? */
static bool has_one_key(const struct learnt *l)
{
	const struct key_spec *s = l->specs;
	return l->spec_count == 1 && !s->keyword[0] && !s->counted && s->last == 0;
}

/* What a command is by its description. */
struct description {
	struct slice fields[FIELDS];
};

enum {
	AT_ARITY = 1,
	AT_FLAGS,
	AT_FIRST_KEY,
	AT_LAST_KEY,
	AT_KEY_STEP,
	AT_CATEGORIES, /* Redis 6 and later */
	AT_SPECS = 8,  /* Redis 7 and later */
	AT_SUBCOMMANDS,
};

/* False: it cannot be said where the keys are. */
static bool read_keys(struct learnt *l, const struct description *d)
{
	const bool movable = has_word(d->fields[AT_FLAGS], "movablekeys");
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
		if (has_word(field(spec, "flags"), "not_key")) continue;
		if (l->spec_count == SPECS_MAX || !read_spec(spec, s)) return false;
		plain &= !s->keyword[0] && !s->counted;
		l->spec_count++;
	}
	/* A module may find its keys by a function of its own. */
	return !(movable && plain && has_word(d->fields[AT_FLAGS], "module"));
}

/* WHY_NONE: it may be forwarded. */
static enum resp_why why_refuse(const struct description *d, bool has_keys)
{
	struct slice flags = d->fields[AT_FLAGS], categories = d->fields[AT_CATEGORIES];
	bool deletes_all = !has_keys && has_word(flags, "write") && categories.n == 0;
	if (has_word(flags, "admin") || has_word(categories, "@dangerous") || deletes_all)
		return WHY_ADMIN;
	if (has_word(flags, "blocking") || has_word(categories, "@blocking")) return WHY_BLOCKING;
	if (has_word(flags, "pubsub") || has_word(categories, "@connection") ||
	    has_word(categories, "@transaction") || has_word(categories, "@pubsub"))
		return WHY_CONNECTION;
	return WHY_NONE;
}

static void make_row(struct learnt *l, const struct description *d)
{
	struct slice flags = d->fields[AT_FLAGS];
	bool clear = read_keys(l, d);
	enum resp_why why = why_refuse(d, l->spec_count > 0);
	bool container = resp_elements(d->fields[AT_SUBCOMMANDS]).n > 0;
	l->row = (struct resp_command){
		.op = { .name = l->key.name,
			.id = RESP_LEARNT,
			.access = has_word(flags, "readonly") ? OP_READ
				  : has_word(flags, "write")  ? OP_WRITE
							      : OP_ADMIN,
			.route = why && !container ? OP_REFUSED
				 : has_one_key(l)  ? OP_KEY
						   : OP_SAME,
			.shape = resp_command_at(RESP_LEARNT)->op.shape },
		.arity = (int8_t)number(d->fields[AT_ARITY]),
		.rule = RULE_LEARNT,
		.group = has_word(d->fields[AT_CATEGORIES], "@scripting") ? GROUP_SCRIPTING
									  : GROUP_SERVER,
		.why = clear ? why : WHY_KEYS,
		.flags = container ? RESP_CONTAINER : 0,
	};
}

void learnt_tell(struct learnt *l, struct slice reply)
{
	struct slice command = resp_elements(resp_elements(reply)); /* one was asked for */
	struct description d = { 0 };
	l->state = reply.n ? LEARNT_UNKNOWN : LEARNT_FAILED;
	for (uint32_t i = 0; i < FIELDS && command.n > 0; i++)
		d.fields[i] = resp_next_value(&command);
	if (d.fields[AT_KEY_STEP].n == 0) return;
	make_row(l, &d);
	l->state = LEARNT_GOOD;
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
