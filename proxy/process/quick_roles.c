#include "proxy/process/quick_roles.h"

#include <stdlib.h>

#include "common/model/pool/advice.h"
#include "common/model/pool/pool_text.h"
#include "common/net/net.h"
#include "common/proto/redis/redis_replies.h"

#define PROGRAM "twinring-proxy"

enum role { ROLE_OTHER, ROLE_REPLICA, ROLE_SENTINEL, ROLE_CLUSTER_NODE };

struct listed {
	const struct pool_spec *pool;
	const struct detected *found;
	const char *listen;
	FILE *messages;
};

static struct slice field_of(const struct detected *d, const char *name)
{
	return redis_info_field(scratch_slice(&d->info), slice_of(name));
}

static enum role role_of(const struct detected *d)
{
	if (d->info.n == 0) return ROLE_OTHER;
	if (field_of(d, "sentinel_masters").n > 0) return ROLE_SENTINEL;
	if (slice_eq(field_of(d, "cluster_enabled"), SLICE("1"))) return ROLE_CLUSTER_NODE;
	return slice_eq(field_of(d, "role"), SLICE("slave")) ? ROLE_REPLICA : ROLE_OTHER;
}

/* Returns the number of servers if none has this role. */
static uint32_t first_with(const struct listed *l, enum role role)
{
	uint32_t i = 0;
	while (i < l->pool->server_count && role_of(&l->found[i]) != role) i++;
	return i;
}

static void put_address(const struct listed *l, uint32_t i, struct scratch *out)
{
	json_t *address = address_json(&l->pool->servers[i]);
	scratch_puts(out, slice_of(json_string_value(address)));
	json_decref(address);
}

/* Print a file up to the options of its pool. `list_name` is the option that lists the servers with
 * this role. */
static void print_file(const struct listed *l, enum role role, const char *list_name)
{
	struct scratch list = { 0 };
	for (uint32_t i = 0; i < l->pool->server_count; i++) {
		if (role_of(&l->found[i]) != role) continue;
		scratch_puts(&list, list.n > 0 ? SLICE(", \"") : SLICE("\""));
		put_address(l, i, &list);
		scratch_puts(&list, SLICE("\""));
	}
	fprintf(l->messages,
		" Save this file, and start with -c FILE:\n\nlisteners:\n  - {listen: \"%s\", "
		"pool: main}\n"
		"pools:\n  main:\n    protocol: redis\n    %s: [%.*s]\n",
		l->listen, list_name, (int)list.n, list.p);
	scratch_fini(&list);
}

/* The value of NAME in "name=main,status=ok,address=10.0.0.1:6379". Unprintable bytes are masked.
 */
static void put_part(struct slice parts, const char *name, struct scratch *out)
{
	const char *at = parts.n > 0 ? memmem(parts.p, parts.n, name, strlen(name)) : NULL;
	if (at == NULL) return;
	const char *begin = at + strlen(name), *end = parts.p + parts.n;
	const char *comma = memchr(begin, ',', (size_t)(end - begin));
	scratch_put_printable(out, (struct slice){ begin, (size_t)((comma ? comma : end) - begin) },
			      NET_NAME_MAX);
}

static void refuse_sentinel(const struct listed *l, uint32_t i)
{
	const struct slice master = field_of(&l->found[i], "master0");
	struct scratch server = { 0 };
	fprintf(l->messages, PROGRAM ": %s is a Sentinel, which holds no keys.",
		l->pool->servers[i].ring_name);
	if (field_of(&l->found[i], "master1").n > 0)
		fputs(" It watches several primaries, and the file names the first.", l->messages);
	print_file(l, ROLE_SENTINEL, "sentinels");
	put_part(master, "address=", &server);
	scratch_puts(&server, master.n > 0 ? SLICE(":1 ") : SLICE("HOST:PORT:1 MASTER_NAME"));
	put_part(master, "name=", &server);
	fprintf(l->messages, "    distribution: single\n    servers: [\"%.*s\"]\n", (int)server.n,
		server.p);
	scratch_fini(&server);
}

static void refuse_cluster(const struct listed *l, uint32_t i)
{
	fprintf(l->messages,
		PROGRAM ": %s is a node of a Redis Cluster, which places its keys by itself.",
		l->pool->servers[i].ring_name);
	print_file(l, ROLE_CLUSTER_NODE, "servers");
	fputs("    distribution: redis_cluster\n", l->messages);
}

/* True if another listed server stands for replica i: its primary, or an earlier replica of that.
 */
static bool has_stand_in(const struct listed *l, uint32_t i)
{
	const struct detected *replica = &l->found[i];
	for (uint32_t k = 0; k < l->pool->server_count; k++)
		if ((k < i || role_of(&l->found[k]) != ROLE_REPLICA) && l->found[k].info.n > 0 &&
		    slice_eq(field_of(&l->found[k], "master_replid"),
			     field_of(replica, "master_replid")))
			return true;
	return false;
}

static void put_primary_of(const struct detected *replica, struct scratch *out)
{
	const struct slice host = field_of(replica, "master_host");
	const bool is_ipv6 = host.n > 0 && memchr(host.p, ':', host.n) != NULL;
	scratch_puts(out, is_ipv6 ? SLICE("[") : SLICE(""));
	scratch_put_printable(out, host, NET_NAME_MAX);
	scratch_puts(out, is_ipv6 ? SLICE("]:") : SLICE(":"));
	scratch_put_printable(out, field_of(replica, "master_port"), NET_NAME_MAX);
}

static bool list_has(const struct scratch *list, const struct scratch *item)
{
	for (size_t at = 0, n; at < list->n; at += n + 1) {
		const char *comma = memchr(list->p + at, ',', list->n - at);
		n = comma != NULL ? (size_t)(comma - list->p) - at : list->n - at;
		if (slice_eq((struct slice){ list->p + at, n }, scratch_slice(item))) return true;
	}
	return false;
}

/* Print the command that lists each replica's primary in place of the replica. */
static void print_command(const struct listed *l)
{
	struct scratch primaries = { 0 }, address = { 0 }, command = { 0 };
	for (uint32_t i = 0; i < l->pool->server_count; i++) {
		scratch_clear(&address);
		if (role_of(&l->found[i]) != ROLE_REPLICA) put_address(l, i, &address);
		else if (!has_stand_in(l, i)) put_primary_of(&l->found[i], &address);
		/* A replica that has not synchronized yet has a replication id of its own. */
		if (address.n == 0 || list_has(&primaries, &address)) continue;
		if (primaries.n > 0) scratch_puts(&primaries, SLICE(","));
		scratch_puts(&primaries, scratch_slice(&address));
	}
	advice_put_word(scratch_slice(&primaries), &command);
	scratch_puts(&command, SLICE(" --listen "));
	advice_put_word(slice_of(l->listen), &command);
	fprintf(l->messages, " List only primaries: " PROGRAM " --servers %.*s\n", (int)command.n,
		command.p);
	scratch_fini(&primaries);
	scratch_fini(&address);
	scratch_fini(&command);
}

bool quick_roles_check(const struct pool_spec *pool, const struct detected *found,
		       const char *listen, FILE *messages)
{
	const struct listed l = { pool, found, listen, messages };
	const uint32_t count = pool->server_count, sentinel = first_with(&l, ROLE_SENTINEL),
		       node = first_with(&l, ROLE_CLUSTER_NODE),
		       replica = first_with(&l, ROLE_REPLICA);
	if (sentinel < count) {
		refuse_sentinel(&l, sentinel);
		return false;
	}
	if (node < count) {
		refuse_cluster(&l, node);
		return false;
	}
	if (replica == count) return true;
	/* One replica alone is of use for reads. */
	fprintf(messages, PROGRAM ": %s%s is a replica, which refuses writes.",
		count == 1 ? "warning: " : "", pool->servers[replica].ring_name);
	print_command(&l);
	return count == 1;
}
