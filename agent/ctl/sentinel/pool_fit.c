#include "agent/ctl/sentinel/pool_fit.h"

#include "agent/ctl/sentinel/exchange.h"
#include "agent/view/out.h"
#include "common/client/foreign_client.h"

struct fit {
	struct arena *a;
	const struct pool_spec *pool;
	struct texts misfits;
};

static void add_misfit(struct fit *f, const char *text)
{
	array_each (known, f->misfits)
		if (text_eq(*known, text)) return;
	texts_add(f->a, &f->misfits, text);
}

/* A database that is a prefix does not have the keys of the server's database. */
static void check_database(struct fit *f, uint64_t number)
{
	const struct pool_spec *p = f->pool;
	if (number == 0 || pool_is_single(p)) return;
	for (uint32_t i = 0; i < p->database_count; i++)
		if (p->databases[i].number == number && p->databases[i].pool != NULL) return;
	add_misfit(f, arena_printf(f->a,
				   "database %llu is in use, but clients of the proxies cannot "
				   "reach its keys; give the pool 'distribution: single'",
				   (unsigned long long)number));
}

static void check_user(struct fit *f, struct slice user)
{
	if (user.n == 0 || slice_eq(user, slice_of(text_or(f->pool->auth_user, "default"))) ||
	    redis_users_find(&f->pool->users, user) != NULL)
		return;
	add_misfit(f, arena_printf(f->a,
				   "a client logs in as '%.*s', whom the proxies would refuse; add "
				   "that user to 'redis_users'",
				   (int)user.n, user.p));
}

static void check_clients(struct fit *f, struct slice list)
{
	for (struct listed_client client; client_list_next(&list, &client);) {
		const enum connection_kind kind = foreign_client_kind(&client);
		uint64_t database = 0;
		if (kind == CONNECTION_OWN ||
		    slice_begins(client_list_field(client.line, "name"), SLICE("sentinel-")))
			continue;
		if (slice_number(client_list_field(client.line, "db"), &database) &&
		    (database != f->pool->redis_db || kind == CONNECTION_FOREIGN))
			check_database(f, database);
		if (kind == CONNECTION_FOREIGN)
			check_user(f, client_list_field(client.line, "user"));
	}
}

static void check_instance(struct fit *f, const struct exchange *e)
{
	struct slice info = resp_text(e->commands.items[0].reply);
	if (redis_info_is(info, "slave_priority", "0"))
		out_note(
		    "warning: %s has replica-priority 0, but the coordinator promotes it if no "
		    "other replica has every write",
		    e->address);
	for (struct info_database db; redis_info_next_database(&info, &db);)
		if (db.number != f->pool->redis_db) check_database(f, db.number);
	check_clients(f, resp_text(exchange_reply(e)));
}

bool pool_fits_clients(struct arena *a, const struct pool_spec *pool)
{
	struct fit f = { .a = a, .pool = pool };
	const struct exchanges instances = exchanges_with_instances(a, pool);
	array_each (e, instances) {
		e->peer.client_name = CONTROL_CLIENT_NAME;
		exchange_add(e, "INFO");
		exchange_add(e, "CLIENT", "LIST");
	}
	exchanges_run(instances);
	array_each (e, instances) check_instance(&f, e);
	array_each (misfit, f.misfits) ctl_say("%s: %s", pool->name, *misfit);
	return f.misfits.count == 0;
}
