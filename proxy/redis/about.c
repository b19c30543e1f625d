#include "proxy/redis/about.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/memory.h"
#include "common/proto/redis/resp_catalog.h"
#include "common/proto/redis/resp_learnt.h"

/* Clients ask in order to learn what they may use. So the answers leave out what the proxy always
 * refuses, and what no server has. Without a catalog they have the whole table. */

/* --- commands of our table ------------------------------------------------------------------ */

static bool would_run(const struct local_reply *a, const struct resp_command *row)
{
	const bool needs_no_server = row->op.route == OP_LOCAL && row->op.local != LOCAL_WAIT &&
				     row->op.local != LOCAL_CLUSTER;
	return row->op.route != OP_REFUSED &&
	       (needs_no_server || !a->env->catalog || resp_catalog_has_row(a->env->catalog, row));
}

/* The next subcommand of `family` that would run, from number *i of the table on. */
static const struct resp_command *next_sub(const struct local_reply *a,
					   const struct resp_command *family, uint32_t *i)
{
	if (*i < RESP_FROM_end) *i = RESP_FROM_end;
	while (*i < RESP_COUNT) {
		const struct resp_command *row = resp_command_at((*i)++);
		if (resp_is_subcommand_of(row, family) && would_run(a, row)) return row;
	}
	return NULL;
}

static uint32_t count_subs(const struct local_reply *a, const struct resp_command *family)
{
	uint32_t n = 0, i = 0;
	while (next_sub(a, family, &i)) n++;
	return n;
}

static bool is_shown(const struct local_reply *a, const struct resp_command *row)
{
	return would_run(a, row) || (row->flags & RESP_CONTAINER && count_subs(a, row) > 0);
}

/* A set of status replies; `words` ends with NULL. */
static void put_words(struct local_reply *a, const char *const *words)
{
	uint32_t n = 0;
	while (words[n]) n++;
	put_set(a, n);
	for (uint32_t i = 0; i < n; i++) put_status(a, words[i]);
}

static void put_flags(struct local_reply *a, const struct resp_command *row)
{
	const char *words[8];
	uint32_t n = 0;
	if (row->op.access == OP_READ) words[n++] = "readonly";
	if (row->op.access == OP_WRITE) words[n++] = "write";
	if (row->flags & RESP_DENYOOM) words[n++] = "denyoom";
	if (row->op.route == OP_LOCAL) words[n++] = "loading";
	if (row->op.route == OP_LOCAL) words[n++] = "stale";
	if (row->flags & RESP_FAST) words[n++] = "fast";
	if (row->rule > RULE_MOVABLE) words[n++] = "movablekeys";
	words[n] = NULL;
	put_words(a, words);
}

static void put_categories(struct local_reply *a, const struct resp_command *row)
{
	const char *names[REDIS_CATEGORIES];
	uint32_t n = redis_categories(row->op.id, names);
	put_set(a, n);
	for (uint32_t i = 0; i < n; i++) scratch_printf(a->out, "+@%s\r\n", names[i]);
}

/* First, last, step: as redis gives them for keys that lie evenly; else of the first, or nothing.
 */
static void put_positions(struct local_reply *a, const struct resp_command *row)
{
	bool even = row->rule == RULE_RANGE || row->rule == RULE_XX || row->rule == RULE_PAIRS ||
		    row->rule == RULE_COPY;
	bool none = row->rule == RULE_NONE || row->first == 0;
	put_int(a, none ? 0 : row->first);
	put_int(a, none ? 0 : even ? row->last : row->first);
	put_int(a, none ? 0 : even ? row->step : 1);
}

static void put_row_head(struct local_reply *a, const struct resp_command *row)
{
	put_array(a, 10);
	put_bulk(a, row->op.name);
	put_int(a, row->arity);
	put_flags(a, row);
	put_positions(a, row);
	put_categories(a, row);
	put_set(a, 0); /* tips */
	put_set(a, 0); /* key specifications */
}

static void put_row(struct local_reply *a, const struct resp_command *row)
{
	put_row_head(a, row);
	if (!(row->flags & RESP_CONTAINER)) {
		put_array(a, 0);
		return;
	}
	put_array(a, count_subs(a, row));
	const struct resp_command *sub;
	for (uint32_t i = 0; (sub = next_sub(a, row, &i));) {
		put_row_head(a, sub);
		put_array(a, 0);
	}
}

/* --- commands that only servers know -------------------------------------------------------- */

/* Cut descriptions off *rest, up to that of a command which the proxy forwards. */
static bool next_described(struct slice *rest, struct description *out)
{
	while (rest->n > 0)
		if (description_read(resp_next_value(rest), out) &&
		    learnt_route_of(out) != OP_REFUSED)
			return true;
	return false;
}

static void put_as_set(struct local_reply *a, struct slice array)
{
	struct resp_cursor words;
	resp_enter(array, &words);
	put_set(a, words.left);
	scratch_puts(a->out, words.bytes);
}

static void put_described_head(struct local_reply *a, const struct description *d)
{
	put_array(a, 10);
	resp_put_bulk(a->out, description_name(d));
	scratch_puts(a->out, d->fields[AT_ARITY]);
	put_as_set(a, d->fields[AT_FLAGS]);
	for (int i = AT_FIRST_KEY; i <= AT_KEY_STEP; i++) scratch_puts(a->out, d->fields[i]);
	put_as_set(a, d->fields[AT_CATEGORIES]);
	put_set(a, 0); /* tips */
	put_set(a, 0); /* key specifications */
}

static void put_described(struct local_reply *a, const struct description *d)
{
	const struct slice subs = resp_elements(d->fields[AT_SUBCOMMANDS]);
	struct description sub;
	uint32_t n = 0;
	put_described_head(a, d);
	for (struct slice rest = subs; next_described(&rest, &sub);) n++;
	put_array(a, n);
	for (struct slice rest = subs; next_described(&rest, &sub);) {
		put_described_head(a, &sub);
		put_array(a, 0);
	}
}

/* --- both ----------------------------------------------------------------------------------- */

struct shown {
	const struct resp_command *row; /* NULL: only servers know it */
	struct description described;	/* without a row */
};

/* A walk through all verbs that are shown. */
struct verb_walk {
	uint32_t row;
	struct slice others;
};

static struct verb_walk walk_verbs(const struct local_reply *a)
{
	const struct resp_catalog *catalog = a->env->catalog;
	return (struct verb_walk){ 0,
				   catalog ? resp_catalog_others(catalog) : (struct slice){ 0 } };
}

static bool next_verb(const struct local_reply *a, struct verb_walk *walk, struct shown *out)
{
	while (walk->row < RESP_FROM_end) {
		out->row = resp_command_at(walk->row++);
		if (is_shown(a, out->row)) return true;
	}
	out->row = NULL;
	return next_described(&walk->others, &out->described);
}

static uint32_t count_verbs(const struct local_reply *a)
{
	struct shown verb;
	uint32_t n = 0;
	for (struct verb_walk walk = walk_verbs(a); next_verb(a, &walk, &verb);) n++;
	return n;
}

/* `name`: "get" or "config|get". */
static bool find_shown(const struct local_reply *a, struct slice name, struct shown *out)
{
	out->row = resp_command_named(name);
	if (out->row) return is_shown(a, out->row);
	return a->env->catalog && resp_catalog_find(a->env->catalog, name, &out->described);
}

static void put_shown(struct local_reply *a, const struct shown *s)
{
	if (s->row) put_row(a, s->row);
	else put_described(a, &s->described);
}

void answer_command(struct local_reply *a)
{
	struct shown verb;
	put_array(a, count_verbs(a));
	for (struct verb_walk walk = walk_verbs(a); next_verb(a, &walk, &verb);)
		put_shown(a, &verb);
}

void answer_command_count(struct local_reply *a)
{
	put_int(a, count_verbs(a));
}

void answer_command_info(struct local_reply *a)
{
	if (a->cmd->argc == 2) {
		answer_command(a);
		return;
	}
	put_array(a, a->cmd->argc - 2);
	for (uint32_t i = 2; i < a->cmd->argc; i++) {
		struct shown s;
		if (find_shown(a, arg(a, i), &s)) put_shown(a, &s);
		else put_nil(a);
	}
}

/* What the command does, redis' own documentation tells; this is what the proxy does with it. */
static const char *summary(enum op_route route)
{
	switch (route) {
	case OP_LOCAL: return "Answered by the proxy";
	case OP_KEY: return "Goes to the server of its key";
	case OP_SAME: return "Goes to the server of its keys, which must share one";
	case OP_SPLIT: return "Goes in parts to the servers of its keys";
	case OP_ALL: return "Goes to every server";
	case OP_REFUSED: break; /* a family: some of its subcommands are not */
	}
	return "Depends on the subcommand";
}

static void put_docs(struct local_reply *a, const struct shown *s)
{
	resp_put_bulk(a->out, s->row ? slice_of(s->row->op.name) : description_name(&s->described));
	put_map(a, 2);
	put_bulk(a, "summary");
	put_bulk(a, summary(s->row ? s->row->op.route : learnt_route_of(&s->described)));
	put_bulk(a, "group");
	put_bulk(a, s->row ? resp_group_name(s->row->group) : "module");
}

void answer_command_docs(struct local_reply *a)
{
	struct shown s;
	if (a->cmd->argc == 2) {
		put_map(a, count_verbs(a));
		for (struct verb_walk walk = walk_verbs(a); next_verb(a, &walk, &s);)
			put_docs(a, &s);
		return;
	}
	uint32_t known = 0;
	for (uint32_t i = 2; i < a->cmd->argc; i++) known += find_shown(a, arg(a, i), &s);
	put_map(a, known);
	for (uint32_t i = 2; i < a->cmd->argc; i++)
		if (find_shown(a, arg(a, i), &s)) put_docs(a, &s);
}

/* The row of the command that stands in argv[2], which may be one of a family. */
static const struct resp_command *quoted_row(const struct local_reply *a)
{
	const struct resp_command *row = resp_command_find(arg(a, 2));
	if (!row || !(row->flags & RESP_CONTAINER) || a->cmd->argc < 4) return row;
	return resp_subcommand_find(row, arg(a, 3));
}

static void put_keys(struct local_reply *a, const struct command *cmd)
{
	if (cmd->info->id == RESP_NOT_ALLOWED) {
		scratch_puts(a->out, cmd->error);
		return;
	}
	if (cmd->key_count == 0) {
		put_error(a, "ERR The command has no key arguments");
		return;
	}
	put_array(a, cmd->key_count);
	for (uint32_t i = 0; i < cmd->key_count; i++) resp_put_bulk(a->out, command_key(cmd, i));
}

void answer_command_getkeys(struct local_reply *a)
{
	const struct resp_command *row = quoted_row(a);
	struct command cmd = { .argc = a->cmd->argc - 2 };
	if (!row) {
		a->ask_servers = !resp_command_find(arg(a, 2));
		put_error(a, "ERR Invalid command specified");
	} else if (!resp_arity_fits(row, cmd.argc)) {
		put_error(a, "ERR Invalid number of arguments specified for command");
	} else if (row->rule == RULE_SCRIPT &&
		   slice_eq(arg(a, 2 + (uint32_t)row->last), SLICE("0"))) {
		put_array(a, 0);
	} else {
		struct parser p = { 0 };
		memcpy(parser_argv(&p, cmd.argc), a->cmd->argv + 2, cmd.argc * sizeof(*p.argv));
		cmd.argv = p.argv;
		resp_resolve(&p, a->env->limits, &cmd);
		put_keys(a, &cmd);
		parser_fini(&p);
	}
}

void answer_command_getkeysandflags(struct local_reply *a)
{
	a->ask_servers = true;
	put_error(a, "ERR no server can be asked for the flags of keys");
}

/* COMMAND LIST [FILTERBY what value]. What is not set matches everything. */
struct filter {
	struct slice pattern, category;
};

static bool row_has_category(const struct resp_command *row, struct slice category)
{
	const char *names[REDIS_CATEGORIES];
	uint32_t n = redis_categories(row->op.id, names);
	for (uint32_t i = 0; i < n; i++)
		if (resp_is(category, names[i])) return true;
	return false;
}

static bool described_has_category(const struct description *d, struct slice category)
{
	for (struct slice rest = resp_elements(d->fields[AT_CATEGORIES]); rest.n > 0;) {
		const struct slice word = description_word(resp_next_value(&rest)); /* "@read" */
		if (word.n == category.n + 1 &&
		    strncasecmp(word.p + 1, category.p, category.n) == 0)
			return true;
	}
	return false;
}

/* Appends the command's name if it matches, and returns how many names it has appended. */
static uint32_t list_one(const struct filter *f, const struct shown *s, struct scratch *names)
{
	const struct slice name =
	    s->row ? slice_of(s->row->op.name) : description_name(&s->described);
	if (f->pattern.p && !glob_matches(f->pattern, name, GLOB_ANY_CASE)) return 0;
	if (f->category.p && !(s->row ? row_has_category(s->row, f->category)
				      : described_has_category(&s->described, f->category)))
		return 0;
	resp_put_bulk(names, name);
	return 1;
}

static void put_list(struct local_reply *a, const struct filter *f)
{
	struct scratch names = { 0 };
	struct shown verb;
	uint32_t n = 0;
	for (struct verb_walk walk = walk_verbs(a); next_verb(a, &walk, &verb);) {
		struct shown sub = { 0 };
		n += list_one(f, &verb, &names);
		if (!verb.row) {
			struct slice rest = resp_elements(verb.described.fields[AT_SUBCOMMANDS]);
			while (next_described(&rest, &sub.described))
				n += list_one(f, &sub, &names);
		} else if (verb.row->flags & RESP_CONTAINER) {
			for (uint32_t i = 0; (sub.row = next_sub(a, verb.row, &i));)
				n += list_one(f, &sub, &names);
		}
	}
	put_array(a, n);
	scratch_puts(a->out, scratch_slice(&names));
	scratch_fini(&names);
}

/* A description does not name its command's module. */
static void put_list_of_module(struct local_reply *a)
{
	a->ask_servers = true;
	put_array(a, 0);
}

void answer_command_list(struct local_reply *a)
{
	uint32_t argc = a->cmd->argc;
	bool filter = argc == 5 && resp_is(arg(a, 2), "filterby");
	if (argc == 2) put_list(a, &(struct filter){ 0 });
	else if (filter && resp_is(arg(a, 3), "pattern"))
		put_list(a, &(struct filter){ .pattern = arg(a, 4) });
	else if (filter && resp_is(arg(a, 3), "aclcat"))
		put_list(a, &(struct filter){ .category = arg(a, 4) });
	else if (filter && resp_is(arg(a, 3), "module")) put_list_of_module(a);
	else put_error(a, "ERR syntax error");
}

/* OBJECT HELP and so on: what of the family works here. */
void answer_help(struct local_reply *a)
{
	char name[16];
	size_t n = 0;
	for (const char *c = a->cmd->info->name; *c != '|' && n < sizeof(name) - 1; c++)
		name[n++] = *c;
	const struct resp_command *family = resp_command_find((struct slice){ name, n });
	for (size_t i = 0; i < n; i++) name[i] = (char)(name[i] - ('a' - 'A'));
	put_array(a, 1 + count_subs(a, family));
	scratch_printf(a->out, "+%.*s <subcommand> [<arg> [value] [opt] ...]. Subcommands are:\r\n",
		       (int)n, name);
	const struct resp_command *sub;
	for (uint32_t i = 0; (sub = next_sub(a, family, &i));) {
		scratch_puts(a->out, SLICE("+"));
		for (const char *c = resp_subcommand_name(sub); *c; c++) {
			char upper = (char)(*c >= 'a' && *c <= 'z' ? *c - ('a' - 'A') : *c);
			scratch_put(a->out, &upper, 1);
		}
		scratch_puts(a->out, SLICE("\r\n"));
	}
}
