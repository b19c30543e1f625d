#include "agent/ctl/sentinel/foreign_close.h"

#include "agent/ctl/sentinel/exchange.h"
#include "agent/view/out.h"
#include "common/client/foreign_client.h"

/* The foreign connections of one host at one instance. */
struct foreign_host {
	const char *host, *instance;
	int64_t count;
};

struct foreign_hosts {
	struct foreign_host *items;
	size_t count;
};

struct closed {
	struct foreign_hosts hosts;
	int64_t foreign_count, quiet_count;
};

/* clang-format off */
#define SELF struct foreign_host
static const struct schema foreign_host_schema = SCHEMA(
	MEMBER(instance), MEMBER(host), MEMBER(count));
#undef SELF

#define SELF struct closed
static const struct schema closed_schema = SCHEMA(
	MEMBER_LIST_OF(hosts, foreign_host),
	MEMBER(foreign_count, .key = "foreign"),
	MEMBER(quiet_count, .key = "quiet"));
#undef SELF
/* clang-format on */

/* Adds a CLIENT KILL for each connection in the instance's reply to CLIENT LIST. */
static void plan_kills(struct arena *a, struct exchange *e, struct closed *closed)
{
	struct foreign_hosts hosts = { 0 };
	struct slice rest = resp_text(exchange_reply(e));
	for (struct listed_client client; client_list_next(&rest, &client);) {
		const enum connection_kind kind = foreign_client_kind(&client);
		if (kind == CONNECTION_OWN) continue;
		exchange_add(e, "CLIENT", "KILL", "ID",
			     arena_printf(a, "%llu", (unsigned long long)client.id));
		if (kind == CONNECTION_QUIET) {
			closed->quiet_count++;
			continue;
		}
		const struct slice from = foreign_client_host(&client);
		char *name = (char *)arena_printf(a, "%.*s", (int)from.n, from.p);
		text_make_printable(name);
		struct foreign_host *host = array_find(hosts, name);
		if (host == NULL) {
			host = array_add(a, &hosts);
			*host = (struct foreign_host){ .host = name, .instance = e->address };
		}
		host->count++;
		closed->foreign_count++;
	}
	array_each (host, hosts) *array_add(a, &closed->hosts) = *host;
}

static void print_closed(const struct ctl *c, const char *pool, const struct closed *closed)
{
	static const char *const headings[] = { "INSTANCE", "FROM", "CONNECTIONS" };
	struct table t = { 0 };
	if (c->json) {
		out_json(JSON_OF(closed, closed));
		return;
	}
	table_begin(&t, headings, sizeof(headings) / sizeof(*headings));
	array_each (host, closed->hosts) {
		table_text(&t, host->instance);
		table_text(&t, host->host);
		table_integer(&t, KNOWN(host->count));
	}
	table_print(&t, "no connection uses data past the proxies");
	out_line("%s: %s %lld foreign connection%s, and %lld idle connections or probes", pool,
		 c->dry_run ? "would close" : "closed", (long long)closed->foreign_count,
		 closed->foreign_count == 1 ? "" : "s", (long long)closed->quiet_count);
}

enum ctl_exit foreign_close(const struct ctl *c, struct arena *a, const struct pool_spec *pool)
{
	const struct exchanges instances = exchanges_with_instances(a, pool);
	struct exchanges listed = { 0 };
	struct closed closed = { 0 };
	array_each (e, instances) {
		e->peer.client_name = CONTROL_CLIENT_NAME;
		exchange_add(e, "CLIENT", "LIST");
	}
	bool is_done = exchanges_run(instances);
	array_each (e, instances) {
		if (exchange_reply(e).n == 0 || exchange_is_refused(e, "CLIENT LIST")) {
			is_done = false;
			continue;
		}
		plan_kills(a, e, &closed);
		*array_add(a, &listed) = *e;
	}
	if (!c->dry_run) {
		bool are_killed = exchanges_run(listed);
		array_each (e, listed) are_killed &= !exchange_is_refused(e, "CLIENT KILL");
		if (!are_killed) return CTL_FAILED;
	}
	print_closed(c, pool->name, &closed);
	return is_done ? CTL_OK : CTL_FAILED;
}
