/* codec_resp_command.c - which command a request is, which keys it has, and what is said if it is
 * refused; several commands that are sent as one request: MULTI ... EXEC.
 */
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_learnt.h"

/* --- which command it is, and what is said about those that go nowhere --------------------- */

struct slice resp_error(struct parser *p, const char *format, ...)
{
	char text[RESP_ERROR_MAX];
	va_list args;
	va_start(args, format);
	int n = vsnprintf(text, sizeof(text) - 2, format, args);
	va_end(args);
	size_t len = n < 0 ? 0 : (size_t)n < sizeof(text) - 3 ? (size_t)n : sizeof(text) - 3;
	/* The text may quote what the client sent; a line end in it would end the reply early. */
	for (size_t i = 0; i < len; i++)
		if (text[i] == '\r' || text[i] == '\n') text[i] = ' ';
	memcpy(text + len, "\r\n", 2);
	size_t begin = p->tmp.n;
	scratch_put(&p->tmp, text, len + 2);
	return (struct slice){ p->tmp.p + begin, len + 2 };
}

enum parse_result resp_fatal(struct parser *p, struct command *cmd, const char *text)
{
	cmd->info = &resp_command_at(RESP_NOT_KNOWN)->op;
	cmd->error = resp_error(p, "-ERR Protocol error: %s", text);
	return PARSE_FATAL;
}

static void mark_refused(struct command *cmd, enum resp_id id, struct slice error)
{
	cmd->info = &resp_command_at(id)->op;
	cmd->error = error;
	cmd->key = (struct slice){ 0 };
	cmd->key_count = 0;
}

void resp_refuse(struct parser *p, struct command *cmd, const char *format, ...)
{
	char text[RESP_ERROR_MAX];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	mark_refused(cmd, RESP_NOT_ALLOWED, resp_error(p, "-ERR %s", text));
}

void resp_unsupported(struct parser *p, struct command *cmd, const char *what, const char *why)
{
	resp_refuse(p, cmd, "%s is not supported by this proxy: %s", what, why);
}

/* As much of `s` as a C string would show, at most `most` bytes. */
static int shown(struct slice s, size_t most)
{
	return (int)strnlen(s.p, s.n < most ? s.n : most);
}

/* redis' own words: clients look for them to see what a server can do. */
void resp_refuse_unknown(struct parser *p, struct command *cmd)
{
	enum { SHOWN_MAX = 128 };
	char args[2 * SHOWN_MAX];
	size_t n = 0;
	for (uint32_t i = 1; i < cmd->argc && n < SHOWN_MAX; i++) {
		struct slice a = cmd->argv[i];
		n += (size_t)snprintf(args + n, sizeof(args) - n, "'%.*s' ",
				      shown(a, SHOWN_MAX - n), a.p);
	}
	struct slice verb = cmd->argv[0];
	struct slice error = resp_error(p,
					"-ERR unknown command '%.*s', with args beginning with: "
					"%.*s",
					shown(verb, SHOWN_MAX), verb.p, (int)n, args);
	mark_refused(cmd, RESP_NOT_KNOWN, error);
}

static void refuse_subcommand(struct parser *p, struct command *cmd,
			      const struct resp_command *family)
{
	char name[16];
	size_t n = 0;
	for (const char *c = family->op.name; *c && n < sizeof(name) - 1; c++)
		name[n++] = (char)(*c - ('a' - 'A'));
	name[n] = 0;
	struct slice sub = cmd->argv[1];
	struct slice error = resp_error(p, "-ERR unknown subcommand '%.*s'. Try %s HELP.",
					shown(sub, 128), sub.p, name);
	mark_refused(cmd, RESP_NOT_KNOWN, error);
}

/* Unlike resp_refuse() this keeps the row, so that each has its own count in the metrics. */
static void refuse_row(struct parser *p, struct command *cmd, const struct resp_command *row)
{
	char name[40];
	snprintf(name, sizeof(name), "%s", row->op.name);
	char *bar = strchr(name, '|');
	if (bar) *bar = ' ';
	mark_refused(cmd, row->op.id,
		     resp_error(p, "-ERR '%s' is not supported by this proxy: %s", name,
				resp_why_text(row->why)));
}

/* Our table lacks it: what have servers said? *row_out stays NULL if it is refused. */
static __attribute__((noinline)) enum parse_result
resolve_learnt(struct parser *p, const struct codec_limits *limits, struct command *cmd,
	       const struct resp_command **row_out)
{
	enum learnt_state state = LEARNT_UNKNOWN;
	if (p->learnt) state = learnt_find(p->learnt, limits->pool, cmd, row_out);
	switch (state) {
	case LEARNT_NEW:
	case LEARNT_ASKED: return PARSE_UNSURE;
	case LEARNT_GOOD: break;
	case LEARNT_UNKNOWN: resp_refuse_unknown(p, cmd); break;
	case LEARNT_FORBIDDEN:
		resp_refuse(
		    p, cmd,
		    "'%.*s' is not known to this proxy, and the pool's user may not ask the "
		    "servers what it is: allow COMMAND INFO there",
		    shown(cmd->argv[0], 128), cmd->argv[0].p);
		break;
	case LEARNT_FAILED:
		resp_refuse(
		    p, cmd,
		    "'%.*s' is not known to this proxy, and no server can be asked what it is",
		    shown(cmd->argv[0], 128), cmd->argv[0].p);
		break;
	}
	return PARSE_OK;
}

/* Valkey's EXEC may have conditions on keys, which may be on other servers than the commands. */
static bool is_exec_condition(struct slice word)
{
	return resp_is(word, "ifeq") || resp_is(word, "ifne") || resp_is(word, "nx") ||
	       resp_is(word, "xx");
}

static __attribute__((noinline)) void refuse_arity(struct parser *p, struct command *cmd,
						   const struct resp_command *row)
{
	if (row->op.id == RESP_EXEC && is_exec_condition(cmd->argv[1]))
		resp_unsupported(p, cmd, "'exec' with conditions", "use WATCH");
	else resp_refuse(p, cmd, "wrong number of arguments for '%s' command", row->op.name);
}

enum parse_result resp_resolve(struct parser *p, const struct codec_limits *limits,
			       struct command *cmd)
{
	const struct resp_command *row = resp_command_recall(p, cmd->argv[0]);
	if (!row) {
		enum parse_result result = resolve_learnt(p, limits, cmd, &row);
		if (!row) return result;
	} else if (row->flags & RESP_CONTAINER && cmd->argc >= 2) {
		const struct resp_command *family = row;
		row = resp_subcommand_find(family, cmd->argv[1]);
		if (!row) {
			refuse_subcommand(p, cmd, family);
			return PARSE_OK;
		}
	}
	if (!resp_arity_fits(row, cmd->argc)) {
		refuse_arity(p, cmd, row);
		return PARSE_OK;
	}
	cmd->info = &row->op;
	if (row->op.route == OP_REFUSED) refuse_row(p, cmd, row);
	else resp_find_keys(p, limits, row, cmd);
	return PARSE_OK;
}

/* --- the rules by which keys are found among arguments ------------------------------------- */

/* Options are read in the order and with the meaning that the server reads them: a key that we
 * overlook would be read on the wrong server, and nobody would be told. What the server would
 * refuse anyway is refused here with its own text. An option that we do not know goes to the
 * server, which may be newer than we are, if it cannot hide a key. */

struct finder {
	struct parser *p;
	const struct codec_limits *limits;
	const struct resp_command *row;
	struct command *cmd;
};

static bool syntax_error(struct finder *f)
{
	resp_refuse(f->p, f->cmd, "syntax error");
	return false;
}

static bool unsupported_option(struct finder *f, const char *option, const char *why)
{
	char what[64];
	snprintf(what, sizeof(what), "'%s' with %s", f->row->op.name, option);
	resp_unsupported(f->p, f->cmd, what, why);
	return false;
}

/* Keys that lie evenly among the arguments. */
static void keys_at(struct command *cmd, uint32_t first, uint32_t step, uint32_t count)
{
	cmd->first_key = first;
	cmd->key_step = step;
	cmd->key_count = count;
	if (count) cmd->key = cmd->argv[first];
}

/* Keys that do not: listed behind the arguments, where command_key() finds them. `extra` is one
 * more argument's index; 0: none. It comes first when it stands first, as a destination does. */
static void keys_listed(struct finder *f, uint32_t first, uint32_t count, uint32_t extra)
{
	struct command *cmd = f->cmd;
	uint32_t argc = cmd->argc, n = argc;
	struct slice *argv = parser_argv(f->p, argc + count + 1);
	if (extra && extra < first) argv[n++] = argv[extra];
	memcpy(argv + n, argv + first, count * sizeof(*argv));
	n += count;
	if (extra > first) argv[n++] = argv[extra];
	cmd->argv = argv;
	keys_at(cmd, argc, 1, n - argc);
}

static bool key_and_store(struct finder *f, uint32_t store)
{
	if (store) keys_listed(f, (uint32_t)f->row->first, 1, store);
	else keys_at(f->cmd, (uint32_t)f->row->first, 1, 1);
	return true;
}

static bool rule_none(struct finder *f)
{
	(void)f;
	return true;
}

static bool rule_range(struct finder *f)
{
	const struct resp_command *row = f->row;
	uint32_t last = row->last >= 0 ? (uint32_t)row->last : f->cmd->argc - (uint32_t)-row->last;
	uint32_t first = (uint32_t)row->first, step = (uint32_t)row->step;
	keys_at(f->cmd, first, step, (last - first) / step + 1);
	return true;
}

static bool rule_xx(struct finder *f)
{
	struct command *cmd = f->cmd;
	for (uint32_t i = (uint32_t)-f->row->arity; i < cmd->argc; i++)
		if (resp_is(cmd->argv[i], "xx")) cmd->info = &resp_with_xx(f->row->op.id)->op;
	return rule_range(f);
}

static bool rule_pairs(struct finder *f)
{
	if (f->cmd->argc % 2 == 0) {
		resp_refuse(f->p, f->cmd, "wrong number of arguments for '%s' command",
			    f->row->op.name);
		return false;
	}
	return rule_range(f);
}

/* What is wrong with a number of keys, as the commands of each family say it; %s is the command. */
struct count_texts {
	const char *no_number, *negative, *zero, *too_many;
};

static const char not_integer[] = "value is not an integer or out of range";
static const char more_than_args[] = "Number of keys can't be greater than number of args";

/* A script without keys could touch any key, and would find those of whichever server ran it. */
static const char keyless[] =
    "'%s' without keys is not supported by this proxy: keys tell which server runs it, and "
    "keyless_scripts is off for this pool. If the script only finds or deletes keys, as with SCAN, "
    "set broadcast_scripts: every server then runs it. Set keyless_scripts only if it uses no keys";
static const struct count_texts script_texts = {
	not_integer,
	"Number of keys can't be negative",
	keyless,
	more_than_args,
};
static const struct count_texts function_texts = {
	"Bad number of keys provided",
	"Number of keys can't be negative",
	keyless,
	more_than_args,
};
static const struct count_texts zset_texts = {
	not_integer,
	"at least 1 input key is needed for '%s' command",
	"at least 1 input key is needed for '%s' command",
	"syntax error",
};
static const struct count_texts pop_texts = {
	"numkeys should be greater than 0",
	"numkeys should be greater than 0",
	"numkeys should be greater than 0",
	"syntax error",
};
static const struct count_texts card_texts = {
	"numkeys should be greater than 0",
	"numkeys should be greater than 0",
	"numkeys should be greater than 0",
	more_than_args,
};

struct rule {
	bool (*find)(struct finder *f); /* false: the command is refused */
	const struct count_texts *texts;
};

static const struct rule rules[RULE_MAX];

static bool counted(struct finder *f, const struct count_texts *texts)
{
	const char *wrong = NULL;
	uint32_t at = (uint32_t)f->row->last;
	struct slice s = f->cmd->argv[at];
	bool negative = s.n > 1 && s.p[0] == '-';
	uint64_t count = 0;
	if (negative) s = (struct slice){ s.p + 1, s.n - 1 };
	if (!resp_count(s, (uint64_t)INT64_MAX + negative, &count) || (negative && count == 0))
		wrong = texts->no_number;
	else if (negative) wrong = texts->negative;
	else if (count == 0) wrong = texts->zero;
	else if (count > f->cmd->argc - at - 1) wrong = texts->too_many;
	if (wrong) {
		resp_refuse(f->p, f->cmd, wrong, f->row->op.name);
		return false;
	}
	if (f->row->first) keys_listed(f, at + 1, (uint32_t)count, (uint32_t)f->row->first);
	else keys_at(f->cmd, at + 1, 1, (uint32_t)count);
	return true;
}

static bool not_here(struct finder *f, const char *why)
{
	char what[40];
	snprintf(what, sizeof(what), "'%s'", f->row->op.name);
	char *bar = strchr(what, '|');
	if (bar) *bar = ' ';
	resp_unsupported(f->p, f->cmd, what, why);
	return false;
}

static bool forbidden(struct finder *f, const char *option)
{
	char why[64];
	if (f->limits->hides_options) return not_here(f, "send it to Redis itself");
	snprintf(why, sizeof(why), "%s is off for this pool", option);
	return not_here(f, why);
}

/* FUNCTION FLUSH, SCRIPT FLUSH, and FUNCTION RESTORE payload FLUSH */
static bool code_is_flushed(const struct finder *f)
{
	uint16_t id = f->row->op.id;
	if (id == RESP_FUNCTION_RESTORE && f->cmd->argc > 3) {
		struct slice policy = f->cmd->argv[3];
		return policy.n == 5 && strncasecmp(policy.p, "flush", 5) == 0;
	}
	return id == RESP_FUNCTION_FLUSH ||
	       (id == RESP_SCRIPT_FLUSH && !f->limits->allows_script_flush);
}

/* "#!lua name=x" in the first line of a script. Redis decodes what is quoted there, and puts it
 * into its error as it is: with line ends that would pass for replies to other clients. */
static bool quotes_in_shebang(const struct finder *f)
{
	const uint16_t id = f->row->op.id;
	const uint32_t at = id == RESP_SCRIPT_LOAD ? 2 : 1;
	if (id != RESP_SCRIPT_LOAD && id != RESP_EVAL && id != RESP_EVAL_RO) return false;
	const struct slice script = f->cmd->argv[at];
	if (!slice_begins(script, SLICE("#!"))) return false;
	for (size_t i = 0; i < script.n && script.p[i] != '\n'; i++)
		if (strchr("\\\"'", script.p[i])) return true; /* or a NUL */
	return false;
}

static bool rule_code(struct finder *f)
{
	if (quotes_in_shebang(f))
		return not_here(f, "the first line of the script has quotes in it");
	if (code_is_flushed(f) && !f->limits->allow_flush) return forbidden(f, "allow_flush");
	if (f->limits->no_scripts) return forbidden(f, "allow_scripts");
	if (f->row->op.shape == REPLY_T_FENCED) f->cmd->body = resp_fence();
	return true;
}

static bool may_touch_any_key(struct finder *f)
{
	return f->limits->prefix.n == 0 ||
	       not_here(f, "this database is a key prefix, and without keys it could touch "
			   "those of all databases");
}

/* All commands without keys run on the server that a key of this name belongs to. */
static bool place_keyless(struct finder *f)
{
	struct command *cmd = f->cmd;
	if (!may_touch_any_key(f)) return false;
	struct slice *argv = parser_argv(f->p, cmd->argc + 1);
	argv[cmd->argc] = SLICE("scripts without keys");
	cmd->argv = argv;
	keys_at(cmd, cmd->argc, 1, 1);
	return true;
}

static bool rule_script(struct finder *f)
{
	bool function = f->row->op.id == RESP_FCALL || f->row->op.id == RESP_FCALL_RO;
	if (!rule_code(f)) return false;
	const bool is_keyless = slice_eq(f->cmd->argv[f->row->last], SLICE("0"));
	if (is_keyless && f->limits->keyless_scripts) return place_keyless(f);
	if (is_keyless && f->limits->broadcast_scripts) {
		f->cmd->info = &resp_broadcast_at(f->row->op.id)->op;
		return may_touch_any_key(f);
	}
	if (is_keyless && f->limits->hides_options)
		return not_here(f, "it needs a key, which tells the server that runs it");
	return counted(f, function ? &function_texts : &script_texts);
}

/* Redis 8.8 answers SET with GET and a malformed digest twice. The second reply would go to the
 * next request of the shared connection. */
static inline __attribute__((always_inline)) bool check_set(struct parser *p, struct command *cmd)
{
	enum { DIGEST_CHARS = 16 };
	bool gets = false, is_malformed = false;
	for (uint32_t i = 3; i < cmd->argc; i++) {
		gets |= resp_is(cmd->argv[i], "get");
		is_malformed |=
		    (resp_is(cmd->argv[i - 1], "ifdeq") || resp_is(cmd->argv[i - 1], "ifdne")) &&
		    i > 3 && cmd->argv[i].n != DIGEST_CHARS;
	}
	if (!gets || !is_malformed) return true;
	resp_refuse(
	    p, cmd,
	    "SET with GET and a digest of other than 16 characters is not supported by this proxy");
	return false;
}

static bool rule_learnt(struct finder *f)
{
	const struct codec_limits *limits = f->limits;
	const bool script = f->row->group == GROUP_SCRIPTING;
	const bool one_server =
	    limits->one_server || (limits->reads_one_server && f->row->op.access == OP_READ);
	const bool keyless_may = script ? limits->keyless_scripts : one_server;
	if (script && !rule_code(f)) return false;
	if (f->row->why == WHY_KEYS && (!one_server || limits->prefix.n > 0))
		return not_here(f, resp_why_text(WHY_KEYS));
	if (learnt_original(f->row) == RESP_SET && !check_set(f->p, f->cmd)) return false;
	if (!learnt_find_keys(f->row, f->p, f->cmd)) return syntax_error(f);
	if (f->cmd->key_count == 0) {
		if (!keyless_may) return not_here(f, resp_why_text(WHY_ONE_SERVER));
		if (!place_keyless(f)) return false;
	}
	/* This comes last, so that the error names the option only if that would help. */
	const bool destroys = (f->row->flags & RESP_DANGEROUS) && f->row->op.access != OP_READ;
	return !destroys || limits->allow_flush || forbidden(f, "allow_flush");
}

static bool rule_counted(struct finder *f)
{
	return counted(f, rules[f->row->rule].texts);
}

/* An option and how many arguments follow it. */
struct keyword {
	const char *name;
	uint8_t args;
	uint8_t what; /* the rule's own */
};

enum { PLAIN, STORE, PATTERN_BY, PATTERN_GET };

/* The option at argv[i], if its arguments are there too. A word that is no known option gives the
 * end of the table, without a name. */
static const struct keyword *keyword_at(const struct command *cmd, uint32_t i,
					const struct keyword *options)
{
	for (; options->name; options++)
		if (resp_is(cmd->argv[i], options->name))
			return cmd->argc - i - 1 >= options->args ? options : NULL;
	return options;
}

/* The same for commands whose options may name keys. Any word behind an unknown option may be such
 * a key, so only the last word may be unknown. */
static const struct keyword *safe_keyword_at(const struct command *cmd, uint32_t i,
					     const struct keyword *options)
{
	const struct keyword *o = keyword_at(cmd, i, options);
	return o && (o->name || i + 1 == cmd->argc) ? o : NULL;
}

/* A condition such as NX holds for all keys together, and so may an option that we do not know. */
static bool rule_msetex(struct finder *f)
{
	/* clang-format off */
	static const struct keyword per_key[] = {
		{ "ex",      1, PLAIN },
		{ "px",      1, PLAIN },
		{ "exat",    1, PLAIN },
		{ "pxat",    1, PLAIN },
		{ "keepttl", 0, PLAIN },
		{ NULL,      0, PLAIN },
	};
	/* clang-format on */
	struct command *cmd = f->cmd;
	uint64_t count = 0;
	const bool is_number = resp_count(cmd->argv[1], INT32_MAX, &count) && count > 0;
	if (!is_number || 2 + 2 * count > cmd->argc) {
		resp_refuse(f->p, cmd,
			    is_number ? "wrong number of key-value pairs"
				      : "invalid numkeys value");
		return false;
	}
	keys_at(cmd, 2, 2, (uint32_t)count);
	const struct keyword *o;
	for (uint32_t i = 2 + 2 * cmd->key_count; i < cmd->argc; i += 1u + o->args) {
		o = keyword_at(cmd, i, per_key);
		if (o && o->name) continue;
		cmd->info = &resp_whole_msetex()->op;
		break;
	}
	return true;
}

/* clang-format off */
static const struct keyword sort_options[] = {
	{ "asc",   0, PLAIN },
	{ "desc",  0, PLAIN },
	{ "alpha", 0, PLAIN },
	{ "limit", 2, PLAIN },
	{ "store", 1, STORE },
	{ "by",    1, PATTERN_BY },
	{ "get",   1, PATTERN_GET },
	{ NULL,    0, PLAIN },
};
/* clang-format on */

/* In a database that is a key prefix, patterns get it as well. */
static bool list_with_patterns(struct finder *f, uint32_t store)
{
	struct command *cmd = f->cmd;
	const uint32_t argc = cmd->argc;
	const struct keyword *o;
	keys_listed(f, (uint32_t)f->row->first, 1, store);
	for (uint32_t i = (uint32_t)f->row->last; i < argc; i += 1u + o->args) {
		o = keyword_at(cmd, i, sort_options);
		if (o->what != PATTERN_BY && o->what != PATTERN_GET) continue;
		if (resp_is(cmd->argv[i + 1], "#")) continue;
		struct slice *argv = parser_argv(f->p, argc + cmd->key_count + 1);
		argv[argc + cmd->key_count++] = argv[i + 1];
		cmd->argv = argv;
	}
	return true;
}

static bool rule_sort(struct finder *f)
{
	static const char elsewhere[] = "the pattern's keys may live on other servers";
	struct command *cmd = f->cmd;
	uint32_t store = 0;
	const struct keyword *o;
	for (uint32_t i = (uint32_t)f->row->last; i < cmd->argc; i += 1u + o->args) {
		o = safe_keyword_at(cmd, i, sort_options);
		if (!o || (o->what == STORE && f->row->op.access == OP_READ))
			return syntax_error(f);
		if (o->what == STORE) store = i + 1;
		/* The one server has every key that a pattern can name. */
		if (f->limits->one_server) continue;
		/* Without a '*', BY means: do not sort. GET # is the element itself. */
		if (o->what == PATTERN_BY && memchr(cmd->argv[i + 1].p, '*', cmd->argv[i + 1].n))
			return unsupported_option(f, "BY", elsewhere);
		if (o->what == PATTERN_GET && !resp_is(cmd->argv[i + 1], "#"))
			return unsupported_option(f, "GET", elsewhere);
	}
	if (f->limits->prefix.n > 0 && f->limits->one_server) return list_with_patterns(f, store);
	return key_and_store(f, store);
}

/* clang-format off */
static const struct keyword geo_options[] = {
	{ "withcoord", 0, PLAIN },
	{ "withdist",  0, PLAIN },
	{ "withhash",  0, PLAIN },
	{ "asc",       0, PLAIN },
	{ "desc",      0, PLAIN },
	{ "any",       0, PLAIN },
	{ "count",     1, PLAIN },
	{ "store",     1, STORE },
	{ "storedist", 1, STORE },
	{ NULL,        0, PLAIN },
};
/* clang-format on */

static bool rule_geo(struct finder *f)
{
	uint32_t store = 0;
	const struct keyword *o;
	for (uint32_t i = (uint32_t)f->row->last; i < f->cmd->argc; i += 1u + o->args) {
		o = safe_keyword_at(f->cmd, i, geo_options);
		if (!o) return syntax_error(f);
		if (o->what == STORE) store = i + 1;
	}
	return key_and_store(f, store);
}

enum { STREAMS = 1, BLOCK, GROUP };

/* clang-format off */
static const struct keyword stream_options[] = {
	{ "streams", 0, STREAMS },
	{ "block",   1, BLOCK },
	{ "count",   1, PLAIN },
	{ "maxcount", 1, PLAIN },
	{ "maxsize", 1, PLAIN },
	{ "group",   2, GROUP },
	{ "noack",   0, GROUP },
	{ "claim",   1, PLAIN },
	{ NULL,      0, PLAIN },
};
/* clang-format on */

static uint32_t count_word(const struct command *cmd, uint32_t from, uint32_t to, const char *word)
{
	uint32_t count = 0;
	for (uint32_t i = from; i < to; i++) count += resp_is(cmd->argv[i], word);
	return count;
}

/* We do not know how many arguments the option at `unknown_at` has, so the server may read the
 * words behind it in another way than we did. It finds the same keys if only one of these words is
 * STREAMS, and it cannot block if none is BLOCK but the one that we take out. */
static bool streams_are_clear(const struct command *cmd, uint32_t unknown_at, uint32_t streams_at,
			      uint32_t block_at)
{
	return count_word(cmd, unknown_at, cmd->argc, "streams") == 1 &&
	       count_word(cmd, unknown_at, streams_at, "block") == (block_at > unknown_at);
}

uint32_t resp_find_block(const struct command *cmd)
{
	uint32_t i = 1;
	while (!resp_is(cmd->argv[i], "block")) i += 1u + keyword_at(cmd, i, stream_options)->args;
	return i;
}

static bool rule_streams(struct finder *f)
{
	struct command *cmd = f->cmd;
	bool group = false, may_group = f->row->op.id == RESP_XREADGROUP;
	const struct keyword *o = NULL;
	uint32_t i = (uint32_t)f->row->last, unknown_at = 0, block_at = 0;
	for (; i < cmd->argc; i += 1u + o->args) {
		o = keyword_at(cmd, i, stream_options);
		if (!o || (o->what == GROUP && !may_group)) return syntax_error(f);
		if (!o->name && !unknown_at) unknown_at = i;
		/* Only one is taken out: the other would block a server. */
		if (block_at && o->what == BLOCK) return syntax_error(f);
		if (o->what == BLOCK) block_at = i;
		if (o->what == STREAMS) break;
		group |= o->args == 2;
	}
	uint32_t left = i < cmd->argc ? cmd->argc - i - 1 : 0;
	if (unknown_at && !streams_are_clear(cmd, unknown_at, i, block_at)) return syntax_error(f);
	if (left % 2) {
		resp_refuse(f->p, cmd,
			    "Unbalanced XREAD list of streams: for each stream key an ID or '$' "
			    "must be specified.");
		return false;
	}
	if (left == 0) return syntax_error(f);
	if (may_group && !group) {
		resp_refuse(f->p, cmd, "Missing GROUP option for XREADGROUP");
		return false;
	}
	keys_at(cmd, i + 1, 1, left / 2);
	if (block_at)
		cmd->info =
		    &resp_command_at(may_group ? RESP_XREADGROUP_BLOCK : RESP_XREAD_BLOCK)->op;
	return true;
}

static bool rule_copy(struct finder *f)
{
	/* clang-format off */
	static const struct keyword options[] = {
		{ "replace", 0, PLAIN },
		{ "db",      1, STORE },
		{ NULL,      0, PLAIN },
	};
	/* clang-format on */
	const struct keyword *o;
	for (uint32_t i = (uint32_t)f->row->last + 1; i < f->cmd->argc; i += 1u + o->args) {
		o = safe_keyword_at(f->cmd, i, options);
		if (!o) return syntax_error(f);
		if (o->what == STORE && !f->limits->has_databases)
			return unsupported_option(f, "DB", resp_why_text(WHY_DATABASE));
	}
	return rule_range(f);
}

static bool rule_move(struct finder *f)
{
	return f->limits->has_databases ? rule_range(f) : not_here(f, resp_why_text(WHY_DATABASE));
}

static bool rule_flush(struct finder *f)
{
	const struct command *cmd = f->cmd;
	if (cmd->argc > 2 ||
	    (cmd->argc == 2 && !resp_is(cmd->argv[1], "async") && !resp_is(cmd->argv[1], "sync")))
		return syntax_error(f);
	if (f->limits->prefix.n > 0 && f->row->op.id == RESP_FLUSHALL)
		return not_here(f, "this database is a key prefix, and it would delete the keys of "
				   "all databases; FLUSHDB deletes those of this one");
	return f->limits->allow_flush || forbidden(f, "allow_flush");
}

static bool rule_config(struct finder *f)
{
	return f->limits->allow_config || forbidden(f, "allow_config");
}

static bool rule_one(struct finder *f)
{
	if (!f->limits->one_server) return not_here(f, resp_why_text(WHY_ONE_SERVER));
	return f->row->op.id != RESP_BLESS_SCAN || may_touch_any_key(f);
}

static bool rule_upkeep(struct finder *f)
{
	return rule_config(f) && rule_one(f);
}

/* clang-format off */
static const struct rule rules[RULE_MAX] = {
	[RULE_NONE] = { rule_none },
	[RULE_RANGE] = { rule_range },
	[RULE_XX] = { rule_xx },
	[RULE_PAIRS] = { rule_pairs },
	[RULE_COPY] = { rule_copy },
	[RULE_MOVE] = { rule_move },
	[RULE_FLUSH] = { rule_flush },
	[RULE_CODE] = { rule_code },
	[RULE_CONFIG] = { rule_config },
	[RULE_ONE] = { rule_one },
	[RULE_UPKEEP] = { rule_upkeep },
	[RULE_SCRIPT] = { rule_script },
	[RULE_ZSET] = { rule_counted, &zset_texts },
	[RULE_POP] = { rule_counted, &pop_texts },
	[RULE_CARD] = { rule_counted, &card_texts },
	[RULE_MSETEX] = { rule_msetex },
	[RULE_SORT] = { rule_sort },
	[RULE_GEO] = { rule_geo },
	[RULE_STREAMS] = { rule_streams },
	[RULE_LEARNT] = { rule_learnt },
};
/* clang-format on */

static __attribute__((noinline)) bool refuse_our_key(struct parser *p, struct command *cmd)
{
	resp_refuse(p, cmd, "keys that begin with '" RESP_OWN_PREFIX "' are reserved for twinring");
	return false;
}

static __attribute__((noinline)) bool find_keys_by_rule(struct parser *p,
							const struct codec_limits *limits,
							const struct resp_command *row,
							struct command *cmd)
{
	struct finder f = { p, limits, row, cmd };
	if (!rules[row->rule].find(&f)) return false;
	const struct slice *key = cmd->argv + cmd->first_key;
	const uint32_t step = cmd->key_step;
	for (uint32_t left = cmd->key_count; left > 0; left--, key += step)
		if (resp_key_is_ours(*key)) return refuse_our_key(p, cmd);
	return true;
}

static __attribute__((noinline)) bool
check_long_command(struct parser *p, const struct resp_command *row, struct command *cmd)
{
	if (resp_key_is_ours(cmd->key)) return refuse_our_key(p, cmd);
	return row->op.id != RESP_SET || check_set(p, cmd);
}

bool resp_find_keys(struct parser *p, const struct codec_limits *limits,
		    const struct resp_command *row, struct command *cmd)
{
	if (row->rule != RULE_RANGE || row->first != row->last)
		return find_keys_by_rule(p, limits, row, cmd);
	keys_at(cmd, (uint32_t)row->first, 1, 1);
	if (cmd->argc > 5) return check_long_command(p, row, cmd);
	return !resp_key_is_ours(cmd->key) || refuse_our_key(p, cmd);
}

bool resp_count(struct slice s, uint64_t max, uint64_t *value_out)
{
	if (s.n == 0 || s.n > 19 || (s.n > 1 && s.p[0] == '0')) return false;
	uint64_t v = 0;
	for (size_t i = 0; i < s.n; i++) {
		if ((unsigned)(s.p[i] - '0') > 9) return false;
		v = v * 10 + (unsigned)(s.p[i] - '0');
	}
	*value_out = v;
	return v <= max;
}

/* --- MULTI, some commands and EXEC --------------------------------------------------------- */

/* A client's transaction, and a read that also finds out whether the server has the key. */

const struct slice resp_multi = SLICE(RESP_REQUEST_MULTI);
const struct slice resp_exec = SLICE(RESP_REQUEST_EXEC);

/* --- a client's transaction ---------------------------------------------------------------- */

/* A request is a value, too: an array. */
uint64_t resp_count_commands(struct slice sent)
{
	uint64_t count = 0;
	while (sent.n > 0 && resp_next_value(&sent).n > 0) count++;
	return count;
}

struct slice resp_exec_result(struct slice sent, struct slice reply)
{
	struct slice v = resp_next_value(&reply);
	if (resp_is_error(v)) return v;
	for (uint64_t left = resp_count_commands(sent); left > 1; left--)
		v = resp_next_value(&reply);
	return v;
}

bool resp_next_command(struct parser *p, const struct codec_limits *limits, struct slice *rest,
		       struct command *cmd)
{
	struct parse_resume resume = { 0 };
	size_t skip;
	if (rest->n == 0 ||
	    resp_parse_request(p, limits, rest->p, rest->n, &resume, cmd, &skip) != PARSE_OK)
		return false;
	*rest = (struct slice){ rest->p + cmd->consumed, rest->n - cmd->consumed };
	return true;
}

/* The same key again, as in INCR k, EXPIRE k, is listed once. */
static uint32_t list_keys(struct parser *p, uint32_t n, const struct command *c)
{
	struct slice *argv = parser_argv(p, n + c->key_count);
	for (uint32_t i = 0; i < c->key_count; i++) {
		struct slice key = command_key(c, i);
		if (n == 0 || !slice_eq(key, argv[n - 1])) argv[n++] = key;
	}
	return n;
}

/* Its first key, and its text. One without keys goes with the command before it. */
static uint32_t list_part(struct parser *p, uint32_t n, const struct command *c)
{
	struct slice *argv = parser_argv(p, n + 2);
	argv[n] = c->key_count > 0 ? c->key : n > 0 ? argv[n - 2] : (struct slice){ 0 };
	argv[n + 1] = c->head;
	return n + 2;
}

bool resp_read_transaction(struct parser *p, const struct codec_limits *limits, struct slice text,
			   enum resp_id id, struct command *out)
{
	const bool parts = id == RESP_TRANSACTION_PARTS;
	struct parser each = { .learnt = p->learnt };
	struct slice rest = text;
	struct command c;
	uint32_t n = 0;
	bool good;
	parser_argv(p, 1);
	while ((good = resp_next_command(&each, limits, &rest, &c)) && c.info->id != RESP_EXEC) {
		if (!resp_may_be_queued(c.info)) break;
		if (c.info->id != RESP_MULTI) n = parts ? list_part(p, n, &c) : list_keys(p, n, &c);
	}
	good = good && c.info->id == RESP_EXEC;
	parser_fini(&each);
	*out = (struct command){ .info = &resp_command_at(id)->op,
				 .consumed = text.n,
				 .head = text,
				 .argv = p->argv,
				 .argc = n,
				 .key_step = parts ? 2 : 1,
				 .key_count = parts ? n / 2 : n };
	/* Those without keys in front go with the first that has one. */
	for (uint32_t i = n; parts && i >= 4; i -= 2)
		if (!p->argv[i - 4].p) p->argv[i - 4] = p->argv[i - 2];
	if (n > 0) out->key = p->argv[0];
	return good;
}

/* --- watched keys -------------------------------------------------------------------------- */

struct slice resp_no_result(uint8_t dialect)
{
	return dialect == 3 ? SLICE("_\r\n") : SLICE("*-1\r\n");
}

/* --- reads while a key may be on another server --------------------------------------------- */

/* A read of keys that may not be there, and whether they were, at one moment.
 *
 * A script could do it in one command, but would change what the reply looks like: Lua has neither
 * RESP3's types nor a nil inside an array. */

void resp_put_held(struct scratch *out, const struct slice *keys, uint32_t key_count,
		   struct slice request)
{
	scratch_puts(out, resp_multi);
	resp_put_head(out, '*', 1 + (uint64_t)key_count);
	resp_put_bulk(out, SLICE("EXISTS"));
	for (uint32_t i = 0; i < key_count; i++) resp_put_bulk(out, keys[i]);
	scratch_puts(out, request);
	scratch_puts(out, resp_exec);
}

/* The two results inside EXEC's. */
static bool read_results(struct slice exec, struct resp_held *out)
{
	size_t head;
	uint64_t count;
	if (!resp_array(exec, &head, &count) || count != 2) return false;
	struct slice rest = { exec.p + head, exec.n - head };
	struct slice present = resp_next_value(&rest);
	out->value = rest;
	return resp_integer(present, &out->present) && out->present >= 0;
}

/* What it says is told by the first of the four that is an error: then nothing was read. */
static bool read_held(struct slice reply, struct resp_held *out)
{
	static const char *const good[3] = { "+OK\r\n", "+QUEUED\r\n", "+QUEUED\r\n" };
	struct slice rest = reply, refusal = { 0 };
	for (int i = 0; i < 3; i++) {
		struct slice v = resp_next_value(&rest);
		if (slice_eq(v, slice_of(good[i]))) continue;
		/* Behind a MULTI that was refused, the others are commands of their own. */
		if (!resp_is_error(v) && refusal.n == 0) return false;
		if (refusal.n == 0) refusal = v;
	}
	if (refusal.n == 0 && resp_is_error(rest)) refusal = rest;
	*out = (struct resp_held){ .present = -1, .value = refusal };
	return refusal.n > 0 ? resp_is_error(rest) : read_results(rest, out);
}

struct resp_held resp_read_held(struct slice reply)
{
	struct resp_held held = { .present = -1 };
	read_held(reply, &held);
	return held;
}

bool resp_held_is_legal(struct slice reply)
{
	struct resp_held held;
	return read_held(reply, &held);
}
