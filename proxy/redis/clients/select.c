#include "proxy/redis/clients/select.h"

#include "proxy/redis/reply.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/session/replies.h"

/* SELECT leads it from one pool to another: is it the same user there, or knows the password? */
static bool client_may_enter(const struct client_conn *c, const struct pool_spec *from,
			     const struct pool_spec *to)
{
	const struct redis_user *is = c->session.user;
	if (!to->auth_password && to->users.count == 0) return true;
	if (is) {
		const struct redis_user *same =
		    redis_users_find(&to->users, slice_of(redis_user_name(is)));
		return same && redis_user_same(is, same);
	}
	return from->auth_password && to->auth_password &&
	       strcmp(from->auth_password, to->auth_password) == 0;
}

/* The listener that leads to this pool of Redis; LISTENERS_MAX: there is none. */
static uint32_t find_listener(const struct snapshot *s, const char *pool)
{
	uint32_t i = 0;
	for (; i < s->entry_count; i++) {
		const struct route *entry = s->entries[i];
		if (entry && entry == entry->pool->root &&
		    entry->pool->codec->protocol == PROTOCOL_REDIS &&
		    strcmp(entry->pool->spec->name, pool) == 0)
			return i;
	}
	return LISTENERS_MAX;
}

/* NULL: there is none; or it is 0, which needs none. */
static const struct database_spec *find_database(const struct route *home, int64_t number)
{
	const struct pool_spec *p = home ? home->pool->spec : NULL;
	for (uint32_t i = 0; p && i < p->database_count; i++)
		if (p->databases[i].number == number) return &p->databases[i];
	return NULL;
}

const char *client_select(struct client_conn *c, int64_t number)
{
	const struct snapshot *s = c->worker->core.view->snapshot;
	const struct route *home = worker_entry(c->worker, c->home);
	const struct database_spec *d = find_database(home, number);
	struct slice prefix = slice_of(d && d->prefix ? d->prefix : "");
	uint32_t listener = c->home;
	if (number < 0 || (number > 0 && !d && s->dialect.hides_options))
		return "-ERR DB index is out of range\r\n";
	if (number > 0 && !d)
		return "-ERR DB index is out of range; the pool's option 'databases' adds more\r\n";
	if (d && d->pool) listener = find_listener(s, d->pool);
	if (listener == LISTENERS_MAX)
		return "-ERR this database is another pool, for which the proxy does not "
		       "listen\r\n";
	if (d && d->pool &&
	    !client_may_enter(c, home->pool->spec, s->entries[listener]->pool->spec))
		return "-ERR this database is a pool with another password\r\n";
	bool stays = listener == c->listener && slice_eq(prefix, client_prefix(c));
	/* The configuration has changed: it waits for what is no longer in its database. */
	if (c->waiter && !stays) return "-ERR this database has become another one\r\n";
	/* What is queued has the keys of the database that it was. */
	if (!stays && c->transaction) client_spoil_transaction(c);
	c->session.database = (uint32_t)number;
	c->session.prefix = prefix.p;
	c->session.prefix_bytes = (uint8_t)prefix.n;
	if (!stays) client_enter(c, (uint16_t)listener);
	return NULL;
}

void answer_select(struct client_conn *c, const struct command *cmd)
{
	int64_t number;
	const char *wrong = "-ERR value is not an integer or out of range\r\n";
	if (arg_integer(cmd->argv[1], &number)) wrong = client_select(c, number);
	client_say(c, cmd->info, wrong ? slice_of(wrong) : SLICE("+OK\r\n"));
}

void client_each_database(const struct client_conn *c, database_fn *fn, void *ctx)
{
	const struct route *home = worker_entry(c->worker, c->home);
	if (!home) return;
	const struct pool_spec *spec = home->pool->spec;
	if (!find_database(home, 0)) fn(c, home, SLICE(""), ctx);
	for (uint32_t i = 0; i < spec->database_count; i++) {
		const struct database_spec *d = &spec->databases[i];
		const struct route *entry = home;
		if (d->pool)
			entry = worker_entry(
			    c->worker,
			    (uint16_t)find_listener(c->worker->core.view->snapshot, d->pool));
		if (entry && (!d->pool || client_may_enter(c, spec, entry->pool->spec)))
			fn(c, entry, slice_of(d->prefix ? d->prefix : ""), ctx);
	}
}
