#include "agent/ctl/doctor/redis_rights.h"

#include <stdio.h>

#include "common/model/pool/own_names.h"

/* For each group of commands (`enum redis_need`), the feature that is lost if the user may not run
 * them. The texts follow deploy/doc/reference/servers.md. Groups without an entry are not
 * reported. */
static const char *const features[NEED_MAX] = {
	[NEED_ALWAYS] = "ring changes",
	[NEED_STRINGS] = "moving large strings",
	[NEED_LISTS] = "moving lists",
	[NEED_SORTED_SETS] = "moving sorted sets",
	[NEED_STREAMS] = "moving streams",
	[NEED_DUMPS] = "fast moves with dumps",
	[NEED_FIELD_TTLS] = "moving hashes with expiring fields",
	[NEED_MEMBER_TTLS] = "moving sets with expiring members",
	[NEED_BLESS] = "moving blessed keys",
	[NEED_ANY_KEY] = "moving keys outside the user's key patterns",
	[NEED_KILL] = "closing the connections of dead proxies",
	[NEED_TRACKING] = "client-side caching",
	[NEED_SNAPSHOTS] = "a snapshot after a move",
	[NEED_FUNCTIONS] = "copying function libraries",
	[NEED_QUIET] = "hiding a move from keyspace notifications",
	[NEED_USAGE] = "keeping the idle times of moved keys",
};

/* redis_needed_command() has a table of the commands that a ring change needs, but without EVAL.
 * The coordinator does not need that entry: it tests many of those commands in a script, which
 * fails if EVAL is denied. This module runs no script, so it must check EVAL explicitly. */
static const struct needed_command eval = { "EVAL", " return 0", NEED_ALWAYS, ALONE };

static const struct needed_command *row_at(size_t index)
{
	return index == 0 ? &eval : redis_needed_command(index - 1);
}

static const char *user_of(const struct sample_visit *v)
{
	const char *user = v->sample->peer.login.user;
	return user != NULL ? user : "default";
}

static bool has_text(struct slice reply, const char *text)
{
	return memmem(reply.p, reply.n, text, strlen(text)) != NULL;
}

static void ask_dry_run(struct sample_visit *v, const char *command, const char *arguments,
			server_answer_fn fn)
{
	enum { WORDS_MAX = 16 };
	char line[200];
	char *rest = line;
	const char *words[WORDS_MAX + 1] = { "ACL", "DRYRUN", user_of(v) };
	snprintf(line, sizeof(line), "%s%s", command, arguments);
	for (size_t n = 3; rest != NULL && n < WORDS_MAX; n++) words[n] = strsep(&rest, " ");
	server_conn_ask_strings(v->conn, fn, v, words);
}

/* Handle the reply for one command of the table. ACL DRYRUN answers with a bulk string if the user
 * may not run the command. It answers with an error if the command is renamed, or unknown to this
 * version of Redis. */
static void on_row(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	if (a->why != NULL) return;
	const struct needed_command *row = row_at(v->redis.next_row++);
	const bool is_denied = resp_text(a->bytes).n > 0;
	const bool is_missing = resp_is_error(a->bytes) && has_text(a->bytes, "not found") &&
				!redis_need_is_attribute(row->need);
	if (!is_denied && !is_missing) return;
	const bool is_about_key = has_text(a->bytes, " to access ") && row->need != NEED_QUIET;
	if (row->need == NEED_ANY_KEY && !is_about_key) return;
	if (row->need != NEED_ANY_KEY && is_about_key) {
		v->redis.lacks_own_keys = true;
		return;
	}
	char *list = v->redis.lacks.commands[row->need];
	const size_t at = strlen(list);
	snprintf(list + at, sizeof(v->redis.lacks.commands[0]) - at, "%s%s", at > 0 ? " " : "",
		 row->command);
}

static void on_wait(void *ctx, const struct server_answer *a)
{
	const struct sample_visit *v = ctx;
	if (a->why == NULL && a->bytes.p[0] != '+')
		sample_rule_out(v->sample, "writes that a replica confirms",
				"user '%s' may not run WAIT", user_of(v));
}

static void on_replicaof(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	if (a->why != NULL) return;
	if (a->bytes.p[0] != '+')
		sample_rule_out(v->sample, "promotions by Twinring",
				"user '%s' may not run REPLICAOF", user_of(v));
	if (v->redis.lacks_own_keys)
		sample_rule_out(v->sample, "ring changes, the gutter and healing",
				"user '%s' may not use the keys " RESP_OWN_PREFIX "*", user_of(v));
	for (enum redis_need need = 0; need < NEED_MAX; need++) {
		if (features[need] == NULL || !redis_lacks(&v->redis.lacks, need)) continue;
		if (need == NEED_ANY_KEY)
			sample_rule_out(v->sample, features[need],
					"user '%s' is limited to some keys", user_of(v));
		else
			sample_rule_out(v->sample, features[need], "user '%s' may not run %s%s",
					user_of(v), v->redis.lacks.commands[need],
					need == NEED_QUIET ? " on " REDIS_QUIET_CHANNEL : "");
	}
	v->sample->knows_rights = true;
	v->redis.after_rights(v);
}

/* Handle the reply to the first ACL DRYRUN, which tests whether the user may run ACL DRYRUN at all.
 * If not, send no further ACL DRYRUN: each would be refused too, and would add an entry to the
 * server's ACL LOG. */
static void on_first(void *ctx, const struct server_answer *a)
{
	struct sample_visit *v = ctx;
	if (a->why != NULL) return;
	if (resp_is_error(a->bytes)) {
		v->redis.after_rights(v);
		return;
	}
	for (size_t i = 0; row_at(i) != NULL; i++)
		ask_dry_run(v, row_at(i)->command, row_at(i)->arguments, on_row);
	ask_dry_run(v, "WAIT", " 1 1", on_wait);
	ask_dry_run(v, "REPLICAOF", " NO ONE", on_replicaof);
}

void redis_rights_ask(struct sample_visit *v, void (*then)(struct sample_visit *v))
{
	v->redis.after_rights = then;
	ask_dry_run(v, "PING", "", on_first);
}
