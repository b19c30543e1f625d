#include "proxy/redis/clients/select.h"

#include "proxy/core/split_pools.h"
#include "proxy/redis/blocking/blocking.h"
#include "proxy/redis/reply.h"
#include "proxy/redis/server_database.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/redis/transaction/watch.h"
#include "proxy/session/replies.h"

enum { USUAL_DATABASES = 16 };

static const char out_of_range[] = "-ERR DB index is out of range\r\n";

/* SELECT leads it from one pool to another: is it the same user there, or knows the password? */
static bool client_may_enter(const struct client_conn *c, const struct pool_spec *from,
			     const struct pool_spec *to)
{
	const struct redis_user *is = c->session.user;
	if (pool_is_split_from(to, from) || (!to->auth_password && to->users.count == 0))
		return true;
	if (is) {
		const struct redis_user *same =
		    redis_users_find(&to->users, slice_of(redis_user_name(is)));
		return same && redis_user_same(is, same);
	}
	return from->auth_password && to->auth_password &&
	       strcmp(from->auth_password, to->auth_password) == 0;
}

/* The entry by which clients of `home` reach this pool of Redis; ENTRIES_MAX: there is none. */
static uint32_t find_listener(const struct snapshot *s, const struct route *home, const char *pool)
{
	const uint32_t split = split_entries_find(snapshot_entries(s), pool);
	if (split < ENTRIES_MAX &&
	    pool_is_split_from(s->entries[split]->pool->spec, home->pool->spec))
		return split;
	for (uint32_t i = 0; i < s->entry_count && i < LISTENERS_MAX; i++) {
		const struct route *entry = s->entries[i];
		if (entry && entry == entry->pool->root &&
		    entry->pool->codec->protocol == PROTOCOL_REDIS &&
		    strcmp(entry->pool->spec->name, pool) == 0)
			return i;
	}
	return ENTRIES_MAX;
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
	const bool is_single = entry_has_databases(home);
	const bool is_unknown = number > (is_single ? SERVER_DATABASE_MAX : 0) && !d;
	if (number < 0 || (is_unknown && (is_single || s->dialect.hides_options)))
		return out_of_range;
	if (is_unknown)
		return "-ERR DB index is out of range; the pool's option 'databases' adds more, "
		       "and 'distribution: single' gives a pool of one server all that it has\r\n";
	/* database_fence.h holds back the commands for a closed database. The client's other
	 * commands, such as PUBLISH, use the connections of database 0. */
	const bool is_open = is_single && !pool_closes_database(home->pool->spec, (uint64_t)number);
	const uint16_t server_database = is_open ? (uint16_t)number : 0;
	if (d && d->pool && (!is_single || snapshot_pool_route(s, d->pool)))
		listener = find_listener(s, home, d->pool);
	if (listener == ENTRIES_MAX)
		return "-ERR this database is another pool, for which the proxy does not "
		       "listen\r\n";
	if (listener != c->home &&
	    !client_may_enter(c, home->pool->spec, s->entries[listener]->pool->spec))
		return "-ERR this database is a pool with another password\r\n";
	bool stays = listener == c->listener && slice_eq(prefix, client_prefix(c)) &&
		     server_database == c->session.server_database;
	/* A split takes the keys of a database along. */
	const bool has_same_keys =
	    stays || (is_single && (c->listener == c->home) && c->session.prefix_bytes == 0);
	/* The configuration has changed: it waits for what is no longer in its database. */
	if (c->waiter && !has_same_keys) return "-ERR this database has become another one\r\n";
	/* What is queued has the keys of the database that it was. */
	if (!has_same_keys && c->transaction) client_spoil_transaction(c);
	c->session.database = (uint32_t)number;
	c->session.server_database = server_database;
	c->session.prefix = prefix.p;
	c->session.prefix_bytes = (uint8_t)prefix.n;
	if (!stays) client_enter(c, (uint16_t)listener);
	return NULL;
}

bool client_select_again(struct client_conn *c)
{
	const uint16_t listener = c->listener, server_database = c->session.server_database;
	if (client_select(c, c->session.database)) return false;
	if (listener == c->listener && server_database == c->session.server_database) return true;
	client_move_wait(c);
	/* Its next requests take other connections, and must not overtake the earlier ones. */
	if (c->in_flight > 0) c->holds |= HOLD_STEPS;
	return true;
}

/* Some libraries go on in database 0 after an error. So only the server's refusal fails the SELECT:
 * if the server cannot be asked, the client's later commands find out. */
static void on_selected(struct frame *f, struct request *req, const struct answer *a)
{
	struct client_conn *c = f->owner;
	if (a->err == ERR_DB_DENIED) {
		client_on_answer(f, req, a);
		return;
	}
	const char *wrong =
	    a->err == ERR_DB_RANGE ? out_of_range : client_select(c, req->via.database);
	/* Its EXEC would name a database that the server may not have, and run in another one. */
	if (!wrong && c->guard && (a->err || a->kind == REPLY_ERROR)) c->guard->broken = true;
	client_on_answer(f, req,
			 &(struct answer){ .bytes = wrong ? slice_of(wrong) : SLICE("+OK\r\n"),
					   .kind = wrong ? REPLY_ERROR : REPLY_HIT });
}

/* The command goes to a connection of the new database, whose handshake has the server's answer. */
static void ask_server(struct client_conn *c, const struct route *entry, const struct command *cmd,
		       uint16_t database)
{
	struct request *req = client_request(c, entry, cmd, NULL);
	req->bottom.reply = on_selected;
	req->via.database = database;
	req->retry_mode = RETRY_MODE_ONE_TRY;
	c->holds |= HOLD_STEPS;
	route_send(entry, req);
}

void answer_select(struct client_conn *c, const struct command *cmd)
{
	const struct route *home = worker_entry(c->worker, c->home);
	int64_t number = 0;
	const char *wrong = "-ERR value is not an integer or out of range\r\n";
	const bool is_number = arg_integer(cmd->argv[1], &number);
	if (is_number && number > 0 && number <= SERVER_DATABASE_MAX && client_has_databases(c) &&
	    !pool_closes_database(home->pool->spec, (uint64_t)number)) {
		ask_server(c, home, cmd, (uint16_t)number);
		return;
	}
	if (is_number) wrong = client_select(c, number);
	client_say(c, cmd->info, wrong ? slice_of(wrong) : SLICE("+OK\r\n"));
	/* A plain Redis has this database, so clients ignore the reply. They would mix its keys
	 * with those of database 0. */
	if (wrong && is_number && number > 0 && number < USUAL_DATABASES &&
	    !c->worker->core.view->snapshot->dialect.hides_options)
		client_stop_reading(c);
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
			    (uint16_t)find_listener(c->worker->core.view->snapshot, home, d->pool));
		if (entry && (!d->pool || client_may_enter(c, spec, entry->pool->spec)))
			fn(c, entry, slice_of(d->prefix ? d->prefix : ""), ctx);
	}
}
