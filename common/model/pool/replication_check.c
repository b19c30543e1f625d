#include "common/model/pool/replication_check.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/memory.h"
#include "common/model/pool/replication.h"

/* Where to report an error: the node of the pool's setting `key`, or else the pool's node. */
static const struct node *place_of(const struct node *pool, const char *key)
{
	const struct node *n = pool != NULL ? node_get(pool, key) : NULL;
	return n != NULL ? n : pool;
}

#define REFUSE(key, format, ...) \
	report_error(r, place_of(at, key), AT_KEY, "pool '%.60s'" format, p->name, ##__VA_ARGS__)

struct owned_instance {
	struct replica_spec instance;
	const struct server_spec *server;
};

static int owned_instance_cmp(const void *a, const void *b)
{
	const struct endpoint *x = &((const struct owned_instance *)a)->instance.endpoint;
	const struct endpoint *y = &((const struct owned_instance *)b)->instance.endpoint;
	if (x->port != y->port) return x->port < y->port ? -1 : 1;
	return x->port == 0 ? strcmp(x->host, y->host) : strcasecmp(x->host, y->host);
}

/* Refuse an address that is listed twice, because one process cannot be two instances. As an
 * exception, two servers without replicas may share an address, because earlier releases allowed
 * that. */
static void check_addresses(const struct pool_spec *p, const struct node *at, struct report *r)
{
	size_t count = 0;
	for (uint32_t i = 0; i < p->server_count; i++)
		count += server_instance_count(&p->servers[i]);
	struct owned_instance *all = xcalloc(count + 1, sizeof(*all));
	count = 0;
	for (uint32_t i = 0; i < p->server_count; i++) {
		const struct server_spec *s = &p->servers[i];
		for (uint32_t k = 0; s->ring_name != NULL && k < server_instance_count(s); k++)
			all[count++] = (struct owned_instance){ server_instance_at(s, k), s };
	}
	qsort(all, count, sizeof(*all), owned_instance_cmp);
	for (size_t i = 1; i < count; i++) {
		const struct server_spec *a = all[i - 1].server, *b = all[i].server;
		if (owned_instance_cmp(&all[i - 1], &all[i]) != 0) continue;
		if (a->replicas.count == 0 && b->replicas.count == 0) continue;
		struct scratch address = { 0 };
		replica_spec_print(&(struct replica_spec){ .endpoint = all[i].instance.endpoint },
				   &address);
		REFUSE("servers", " has the address %.*s twice: in server '%.40s'%s%.40s%s",
		       (int)address.n, address.p, a->ring_name, a != b ? " and in '" : "",
		       a != b ? b->ring_name : "", a != b ? "'" : "");
		scratch_fini(&address);
	}
	free(all);
}

static bool has_unix_socket(const struct server_spec *s)
{
	for (uint32_t i = 0; i < server_instance_count(s); i++)
		if (server_instance_at(s, i).endpoint.port == 0) return true;
	return false;
}

static void check_server(const struct pool_spec *p, const struct server_spec *s,
			 const struct node *at, struct report *r)
{
	if (pool_promoted_by(p) == PROMOTED_BY_SENTINEL && (s->name == NULL || s->name[0] == '\0'))
		REFUSE("servers", ": server %.80s needs a name: its master's name at the Sentinels",
		       s->ring_name);
	if (!pool_is_coordinated(p)) return;
	if (s->replicas.count > 0 && has_unix_socket(s))
		REFUSE("servers",
		       ": server '%.60s' has a unix socket, but Redis replicates only over TCP",
		       s->ring_name);
	if (s->replicas.count == 0 && p->write_copies_min > 1)
		REFUSE("write_copies_min",
		       " has 'write_copies_min: 2', but server '%.60s' has no replicas",
		       s->ring_name);
}

/* True if the parser has already reported an error in the pool's `sentinels`. */
static bool has_bad_sentinels(const struct pool_spec *p, const struct node *at,
			      const struct report *r)
{
	const struct node *n = at != NULL ? node_get(at, "sentinels") : NULL;
	const bool is_empty =
	    n == NULL || n->kind == NODE_NULL || (n->kind == NODE_LIST && n->count == 0);
	return !is_empty && p->sentinels.count == 0 && r->error_count > 0;
}

static void check_sentinels(const struct pool_spec *p, const struct node *at, struct report *r)
{
	const bool has_auth = pool_has_sentinel_auth(p);
	if (has_bad_sentinels(p, at, r)) return;
	if (p->promoted_by == PROMOTED_BY_SENTINEL && p->sentinels.count == 0)
		REFUSE("promoted_by", " has 'promoted_by: sentinel', but no 'sentinels'");
	if (pool_promoted_by(p) != PROMOTED_BY_SENTINEL && p->sentinels.count > 0)
		REFUSE("sentinels", " has 'sentinels', which do not fit 'promoted_by: %s'",
		       promoted_by_name(p->promoted_by));
	if (has_auth && p->sentinels.count == 0)
		REFUSE("sentinel_auth", " has 'sentinel_auth', but no 'sentinels'");
	if (has_auth && p->sentinel_password == NULL && p->sentinel_password_file == NULL &&
	    p->sentinel_password_env == NULL)
		REFUSE("sentinel_auth", " has a 'sentinel_auth' user but no password");
	if (p->sentinel_password != NULL && strcmp(p->sentinel_password, SECRET_MASK) == 0)
		REFUSE("sentinel_auth", " has a password that is masked: print the configuration "
					"again with --secrets");
}

void pool_check_replication(const struct pool_spec *p, const struct node *at, struct report *r)
{
	const char *setting = pool_replication_setting(p);
	if (setting == NULL) return;
	if (p->protocol != PROTOCOL_REDIS) {
		REFUSE(setting, " is a memcached pool: '%s' is for Redis only", setting);
		return;
	}
	check_addresses(p, at, r);
	check_sentinels(p, at, r);
	if (p->write_extra_ms > 0 && pool_is_replicated(p))
		REFUSE("write_extra_ms",
		       ": 'write_extra_ms' does not go with replicas, where writes "
		       "wait for the next primary");
	for (uint32_t i = 0; i < p->server_count; i++)
		if (p->servers[i].ring_name != NULL) check_server(p, &p->servers[i], at, r);
	if (p->write_copies_min > pool_write_copies(p))
		REFUSE("write_copies_min", ": 'write_copies_min: 2' needs 'write_copies: 2'");
	if (p->primary_racks.count > 0 && !pool_is_coordinated(p))
		REFUSE(
		    "primary_racks",
		    ": 'primary_racks' has no effect with 'promoted_by: %s', where twinring does "
		    "not choose the primary",
		    promoted_by_name(pool_promoted_by(p)));
}

void pool_check_no_coordinator(const struct pool_spec *p, const char *needs, const struct node *at,
			       struct report *r)
{
	if (p->protocol != PROTOCOL_REDIS || !pool_is_coordinated(p)) return;
	if (has_bad_sentinels(p, at, r)) return;
	const bool said = p->promoted_by != PROMOTED_BY_UNSET;
	if (!said && !pool_is_replicated(p)) return;
	REFUSE(
	    "promoted_by",
	    ": 'promoted_by: %s'%s needs %s. Without that, set 'sentinels' or 'promoted_by: other'",
	    promoted_by_name(pool_promoted_by(p)), said ? "" : ", the default for replicas,",
	    needs);
}
