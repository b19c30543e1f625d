#include "proxy/redis/used_databases.h"

#include "common/proto/redis/resp_effects.h"
#include "proxy/redis/reply.h"

static bool names_one_of(struct slice word, const struct database_set *allowed)
{
	int64_t number = 0;
	return arg_integer(word, &number) && database_set_has(allowed, (uint64_t)number);
}

/* Commands behind a SELECT in a transaction count for the database before it as well, since they
 * run there if the server refuses the SELECT. */
bool command_stays_in(const struct command *cmd, const struct session *s,
		      const struct database_set *allowed)
{
	const struct op_info *info = cmd->info;
	if (!allowed->is_confined) return true;
	switch (info->id) {
	case RESP_FLUSHALL: return false;
	case RESP_SELECT: return names_one_of(cmd->argv[1], allowed);
	case RESP_MOVE:
		if (!names_one_of(cmd->argv[2], allowed)) return false;
		break;
	case RESP_COPY:
		for (uint32_t i = 3; i + 1 < cmd->argc; i++)
			if (resp_is(cmd->argv[i], "db") && !names_one_of(cmd->argv[i + 1], allowed))
				return false;
		break;
	}
	const bool uses_own = cmd->key_count > 0 || info->id == RESP_LEARNT ||
			      resp_runs_script(info) || redis_command_uses_database(info->id);
	return !uses_own || database_set_has(allowed, s->database);
}

bool command_uses_database(const struct command *cmd, const struct session *s, uint64_t number)
{
	const struct database_set others = {
		.is_confined = true, .lists_others = true, .count = 1, .numbers = &number
	};
	return !command_stays_in(cmd, s, &others);
}

bool command_names_database(const struct command *cmd)
{
	const uint16_t id = cmd->info->id;
	for (uint32_t i = 3; id == RESP_COPY && i + 1 < cmd->argc; i++)
		if (resp_is(cmd->argv[i], "db")) return true;
	return id == RESP_SELECT || id == RESP_MOVE || id == RESP_FLUSHALL;
}

/* The set borrows *closed_out. */
static struct database_set open_databases(const struct pool_spec *pool, uint64_t *closed_out)
{
	if (pool->restoring == NULL) return (struct database_set){ 0 };
	const bool is_one =
	    pool_is_single(pool) && slice_number_after(slice_of(pool->restoring), ":", closed_out);
	return (struct database_set){
		.is_confined = true, .lists_others = is_one, .count = is_one, .numbers = closed_out
	};
}

bool restore_closes_database(const struct session *s, const struct pool_spec *pool)
{
	uint64_t closed = 0;
	const struct database_set open = open_databases(pool, &closed);
	return !database_set_has(&open, s->database);
}

const char *restore_refusal(const struct session *s, const struct pool_spec *pool,
			    const struct command *cmd)
{
	uint64_t closed = 0;
	const struct database_set open = open_databases(pool, &closed);
	/* As at a Redis that is loading. A client could ignore an error, and stay in database 0. */
	if (cmd->info->id == RESP_SELECT && !s->in_transaction) return NULL;
	return command_stays_in(cmd, s, &open)
		   ? NULL
		   : "-LOADING a backup is being restored into this database\r\n";
}
