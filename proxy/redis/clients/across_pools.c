#include "proxy/redis/clients/across_pools.h"

#include "common/proto/redis/resp_commands.h"
#include "proxy/redis/server_database.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/redis/transaction/watch.h"
#include "proxy/redis/used_databases.h"
#include "proxy/session/replies.h"

/* Outside a transaction, a split pool's server can run a command that names only its database. */
static bool leaves_split_pool(const struct client_conn *c, const struct route *entry,
			      const struct command *cmd)
{
	uint64_t own = c->session.database;
	const struct database_set set = { .is_confined = true, .count = 1, .numbers = &own };
	return c->session.in_transaction || own != entry->pool->spec->redis_db ||
	       !command_stays_in(cmd, &c->session, &set);
}

/* Each of the next two functions returns the number of a database that is another pool, or 0. */
static uint32_t database_in_command(const struct client_conn *c, const struct route *entry,
				    const struct command *cmd)
{
	const struct pool_spec *pool = entry->pool->spec;
	if (c->listener != c->home)
		return leaves_split_pool(c, entry, cmd) ? c->session.database : 0;
	for (uint32_t i = 0; client_has_databases(c) && i < pool->database_count; i++)
		if (command_uses_database(cmd, &c->session, pool->databases[i].number))
			return pool->databases[i].number;
	return 0;
}

/* The commands may have been queued before the database was mapped. */
static uint32_t database_in_transaction(struct client_conn *c, const struct route *entry)
{
	const struct pool_spec *pool = entry->pool->spec;
	if (c->transaction == NULL || !c->transaction->names_databases) return 0;
	if (c->listener != c->home) return c->session.database;
	for (uint32_t i = 0; client_has_databases(c) && i < pool->database_count; i++)
		if (transaction_names_database(c, entry, pool->databases[i].number))
			return pool->databases[i].number;
	return 0;
}

static bool watches_other_pool(const struct client_conn *c)
{
	for (uint32_t i = 0; c->guard != NULL && i < c->guard->count; i++) {
		const struct guarded_server *s = &c->guard->servers[i];
		if (s->key_count > 0 && s->listener != c->listener) return true;
	}
	return false;
}

static void put_exec_refusal(struct client_conn *c, const struct route *entry, struct scratch *out)
{
	const uint32_t number = database_in_transaction(c, entry);
	if (number == 0 && !watches_other_pool(c)) return;
	scratch_puts(out, SLICE("-EXECABORT Transaction discarded because of: "));
	if (number != 0) scratch_printf(out, "database %u is a pool of its own\r\n", number);
	else scratch_puts(out, SLICE("a watched key is in a database of another pool\r\n"));
	client_end_transaction(c);
	client_end_guard(c);
}

static void put_refusal(struct client_conn *c, const struct route *entry, const struct command *cmd,
			struct scratch *out)
{
	const uint16_t id = cmd->info->id;
	/* all_servers.h refuses FLUSHALL. */
	if (id == RESP_FLUSHALL || (id == RESP_SELECT && !c->session.in_transaction) ||
	    !command_names_database(cmd))
		return;
	const uint32_t number = database_in_command(c, entry, cmd);
	if (number == 0) return;
	scratch_printf(out, "-ERR '%s' %scannot cross pools: database %u is a pool of its own\r\n",
		       cmd->info->name, c->session.in_transaction ? "in a transaction " : "",
		       number);
	client_spoil_transaction(c);
}

bool across_pools_refuses(struct client_conn *c, const struct route *entry,
			  const struct command *cmd)
{
	struct scratch text = { 0 };
	if (cmd->info->id == RESP_EXEC && c->session.in_transaction)
		put_exec_refusal(c, entry, &text);
	else put_refusal(c, entry, cmd, &text);
	if (text.n == 0) return false;
	client_say(c, cmd->info, scratch_slice(&text));
	scratch_fini(&text);
	return true;
}
