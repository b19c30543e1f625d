#include "proxy/redis/transaction/queued.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/gather.h"
#include "proxy/redis/transaction/queued_forms.h"
#include "proxy/redis/transaction/results.h"
#include "proxy/redis/used_databases.h"
#include "proxy/routes/moving/dual_redis.h"

void transaction_add_text(struct transaction *t, struct slice s)
{
	buf_append(&t->text, s);
}

struct transaction *transaction_of(struct client_conn *c)
{
	if (c->transaction) return c->transaction;
	c->transaction = xcalloc(1, sizeof(*c->transaction));
	c->transaction->text = buf_get(&c->worker->core.bufs, BUF_SMALL);
	transaction_add_text(c->transaction, resp_multi);
	return c->transaction;
}

void client_end_transaction(struct client_conn *c)
{
	struct transaction *t = c->transaction;
	c->session.in_transaction = false;
	if (!t) return;
	buf_unref(t->text);
	scratch_fini(&t->edited);
	scratch_fini(&t->spread);
	free(t);
	c->transaction = NULL;
}

void client_spoil_transaction(struct client_conn *c)
{
	if (!c->session.in_transaction) return;
	struct transaction *t = transaction_of(c);
	t->spoiled = true;
	/* None of it is needed any more. */
	buf_unref(t->text);
	t->text = buf_get(&c->worker->core.bufs, BUF_SMALL);
}

bool transaction_names_database(struct client_conn *c, const struct route *entry, uint64_t number)
{
	const struct transaction *t = c->transaction;
	if (!t || !t->names_databases) return false;
	struct parser p = { .learnt = c->worker->core.parser.learnt };
	struct slice rest = buf_slice(t->text);
	struct command cmd;
	bool names = false;
	while (!names && resp_next_command(&p, &entry->pool->limits, &rest, &cmd))
		names = command_uses_database(&cmd, &c->session, number);
	parser_fini(&p);
	return names;
}

/* A command that runs whole brings all its keys along: see dual_send_part_whole(). */
static bool moves_whole(struct core *core, const struct route *entry, const struct command *cmd)
{
	return cmd->info->route != OP_SPLIT && entry->pool->in_transition &&
	       !core->view->snapshot->fenced && dual_redis_have_one_owner(entry, core->view, cmd);
}

/* Can each command go to the server of its first key, whatever the others do? MSET and its like
 * cannot while their keys move. */
bool transaction_may_part(struct core *core, const struct route *entry, struct slice text)
{
	struct parser p = { .learnt = core->parser.learnt };
	struct command cmd;
	bool good = true;
	while (good && resp_next_command(&p, &entry->pool->limits, &text, &cmd)) {
		if (cmd.key_count < 2) continue;
		const struct route *first = route_locate(entry, cmd.key, &core->rng);
		good = !first->per_key || moves_whole(core, entry, &cmd);
		for (uint32_t i = 1; i < cmd.key_count && good; i++)
			good = route_locate(entry, command_key(&cmd, i), &core->rng) == first;
	}
	parser_fini(&p);
	return good;
}

static bool pool_splits_unwatched(const struct server_pool *pool)
{
	return pool->spec->transactions == TRANSACTIONS_PER_SERVER ||
	       pool->spec->transactions == TRANSACTIONS_SPLIT_UNWATCHED;
}

bool transaction_splits_unwatched(const struct route *entry)
{
	return pool_splits_unwatched(entry->pool) && entry == entry->pool->root;
}

bool transaction_runs_per_server(const struct client_conn *c, const struct route *entry)
{
	return transaction_splits_unwatched(entry) &&
	       (!c->guard || entry->pool->spec->transactions == TRANSACTIONS_PER_SERVER);
}

/* Servers get some commands in another form, and those of the proxy not at all. */
static void transaction_edit(struct client_conn *c, const struct route *entry)
{
	struct transaction *t = c->transaction;
	struct parser p = { .learnt = c->worker->core.parser.learnt };
	struct slice rest = buf_slice(t->text);
	struct command cmd;
	while (resp_next_command(&p, &entry->pool->limits, &rest, &cmd)) {
		/* A shared connection must end in its own database. No client gets this result. */
		if (cmd.info->id == RESP_EXEC && t->selects)
			resp_put_select(&t->edited, c->session.server_database);
		if (queued_form_of(entry, cmd.info) == QUEUED_OWN) t->commands--;
		else queued_put_request(c, entry, &cmd, &t->edited);
	}
	scratch_puts(&t->edited, rest); /* the pool does not allow it any more: EXEC says so */
	parser_fini(&p);
}

/* What servers get for the queued commands. They are spread if the keys of one command are on
 * several servers, may begin to move while the transaction waits, or may go to gutter servers. */
struct slice transaction_text_to_run(struct client_conn *c, const struct route *entry)
{
	struct core *core = &c->worker->core;
	struct transaction *t = c->transaction;
	if (t->has_forms) transaction_edit(c, entry);
	const struct slice text = t->has_forms ? scratch_slice(&t->edited) : buf_slice(t->text);
	if (t->splits && transaction_runs_per_server(c, entry) &&
	    (entry->pool->in_transition || entry->pool->gutter ||
	     !transaction_may_part(core, entry, text)))
		client_spread_transaction(core, &entry->pool->limits, text, &t->spread);
	return t->spread.n > 0 ? scratch_slice(&t->spread) : text;
}

void transaction_expect_results(struct request *req, const struct route *entry,
				const struct transaction *t)
{
	const struct client_conn *c = req->bottom.owner;
	if (t->has_forms || t->spread.n > 0 || c->session.prefix_bytes)
		client_expect_results(req, entry, buf_slice(t->text), t->spread.n > 0);
}

struct slice transaction_cross_slot(const struct server_pool *pool)
{
	if (pool->slots && (pool_splits_unwatched(pool) || pool->limits.hides_options))
		return SLICE("-CROSSSLOT Keys in request don't hash to the same slot\r\n");
	if (pool->slots)
		return SLICE(
		    "-CROSSSLOT Keys in request don't hash to the same slot; with the pool's "
		    "option 'transactions: per_server' each slot's part runs separately\r\n");
	if (pool_splits_unwatched(pool))
		return SLICE("-CROSSSLOT a command of this transaction has keys on different "
			     "servers\r\n");
	if (pool->limits.hides_options)
		return SLICE(
		    "-CROSSSLOT the keys of this transaction are on different servers\r\n");
	return SLICE("-CROSSSLOT the keys of this transaction are on different servers; with the "
		     "pool's option 'transactions: per_server' each server runs its part\r\n");
}

struct slice transaction_watched_cross_slot(const struct server_pool *pool)
{
	if (pool->slots || pool->spec->transactions != TRANSACTIONS_SPLIT_UNWATCHED)
		return transaction_cross_slot(pool);
	return SLICE("-CROSSSLOT the keys of this transaction are on different servers; with WATCH "
		     "they must share one, so give them the same hash tag\r\n");
}
