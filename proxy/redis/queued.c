#include "proxy/redis/queued.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/results.h"

void transaction_add_text(struct transaction *t, struct slice s)
{
	if (buf_room(t->text) < s.n) t->text = buf_grow(t->text, 2 * (t->text->len + s.n));
	memcpy(t->text->data + t->text->len, s.p, s.n);
	t->text->len += (uint32_t)s.n;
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

/* Can each command go to the server of its first key, whatever the others do? One with several keys
 * that are moving cannot. */
bool transaction_may_part(struct core *core, const struct route *entry, struct slice text)
{
	struct parser p = { .learnt = core->parser.learnt };
	struct command cmd;
	bool good = true;
	while (good && resp_next_command(&p, &entry->pool->limits, &text, &cmd)) {
		if (cmd.key_count < 2) continue;
		const struct route *first = route_locate(entry, cmd.key, &core->rng);
		good = !first->per_key;
		for (uint32_t i = 1; i < cmd.key_count && good; i++)
			good = route_locate(entry, command_key(&cmd, i), &core->rng) == first;
	}
	parser_fini(&p);
	return good;
}

bool transaction_runs_per_server(const struct route *entry)
{
	return entry->pool->spec->transactions == TRANSACTIONS_PER_SERVER &&
	       entry == entry->pool->root;
}

/* What servers get for the queued commands. They are spread if the keys of one command are on
 * several servers, or are moving. */
struct slice transaction_text_to_run(struct core *core, const struct route *entry,
				     struct transaction *t)
{
	const struct slice text = { t->text->data, t->text->len };
	if (t->splits && transaction_runs_per_server(entry) &&
	    !transaction_may_part(core, entry, text))
		client_spread_transaction(core, &entry->pool->limits, text, &t->spread);
	return t->spread.n > 0 ? scratch_slice(&t->spread) : text;
}

void transaction_expect_results(struct request *req, const struct transaction *t)
{
	client_expect_results(req, (struct slice){ t->text->data, t->text->len }, t->spread.n > 0);
}

struct slice transaction_cross_slot(const struct server_pool *pool)
{
	if (pool->spec->transactions == TRANSACTIONS_PER_SERVER)
		return SLICE("-CROSSSLOT a command of this transaction has keys on different "
			     "servers\r\n");
	return SLICE("-CROSSSLOT the keys of this transaction are on different servers; with the "
		     "pool's option 'transactions: per_server' each server runs its part\r\n");
}
