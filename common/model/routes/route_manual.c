#include "common/model/routes/route_manual.h"

#include <ctype.h>
#include <string.h>

#include "common/model/routes/route_types.h"

static const char introduction[] =
    "# Route types\n\n"
    "A [route](routes.md) decides which pools get a request. Its *children* are the routes that it "
    "passes requests to. All types except PrefixRoute and RacksRoute have mcrouter's names.\n\n"
    "Write a route in one of three ways:\n\n"
    "- as a mapping with `type` and the options of that type;\n"
    "- as text: `NullRoute`, or a type with its first option, such as `PoolRoute|main`;\n"
    "- as the name of another route.\n\n"
    "Command permissions, such as `allow_flush`, come from the route's first pool. If a route "
    "names no pool, its listener needs [`protocol`](proxy-options.md#listener).\n\n"
    "The examples belong under `routes:`, and use the pools `main` and `spare`. Booleans are false "
    "by default.\n\n";

static const char shared_options[] =
    "## Shared options\n\n"
    "| option | value | meaning |\n|---|---|---|\n"
    "| `children` | routes; required | The child routes. |\n"
    "| `target` | route; required | Gets the requests. |\n"
    "| `copies` | boolean | Treat the children as [replicas](#children-as-replicas). |\n"
    "| `failover_errors` | list or mapping | The errors that cause a failover: `tko` (the server "
    "is marked down), `timeout`, `connect_error`, `busy` and `remote_error`. Default: all. A "
    "mapping has separate lists for `gets`, `updates` and `deletes`. |\n"
    "| `failover_policy` | mapping | [The order of the children](#failover-policies). |\n"
    "| `failover_limit` | mapping | `{rate: 0.2, burst: 1000}` lets each thread fail over a burst "
    "of 1,000 requests, and then a fifth of them. Failovers after `tko` are never limited. "
    "Default: no limit. |\n"
    "| `failover_tag` | boolean | Append `:failover=1` to a key that fails over, if it contains "
    "mcrouter's separator `\\|#\\|`. For memcached only. |\n\n";

static const char failover_policies[] =
    "## Failover policies\n\n"
    "The first child is always tried first. `failover_policy` is a mapping whose `type` sets the "
    "order of the other children:\n\n"
    "- `InOrderPolicy`, the default, tries them as listed. It gives up after `max_tries` errors. "
    "`tko` and errors listed in `exclude_errors` do not count.\n"
    "- `LeastFailuresPolicy` prefers the child with the fewest consecutive failures. It tries at "
    "most `max_tries` children.\n"
    "- `DeterministicOrderPolicy` orders them by a hash of the key, so a dead server's keys spread "
    "evenly. Its option `hash` is a mapping with HashRoute's hash options. It tries at most "
    "`max_tries` children. It also gives up after `max_error_tries` errors, counted as in "
    "`InOrderPolicy`.\n"
    "- `RendezvousPolicy` orders them by rendezvous hashing of the key. Its option `tags` must "
    "name every child except the first.\n\n"
    "The last two policies fail over within one pool. Make the whole pool the first child, and "
    "add a child for each of its servers, in the pool's order. The failed server's child is "
    "skipped, unless `DeterministicOrderPolicy` has `ignore_normal_reply_index: true`.\n\n"
    "## Children as replicas\n\n"
    "With `copies: true` or `compare: bytes`, a route treats its children as [replicas](racks.md) "
    "of the same keys, as RacksRoute does:\n\n"
    "- The error for a failed write says how many replicas have that write.\n"
    "- The proxy counts the writes that each replica misses.\n"
    "- It refuses commands that would make the replicas differ.\n\n";

static const char above_redis[] =
    "## Routes above Redis\n\n"
    "- The proxy refuses SCAN, KEYS, RANDOMKEY, DBSIZE, WATCH, WAIT and blocking commands. But a "
    "top-level OperationSelectorRoute can send `keys`, `scan`, `randomkey`, `dbsize`, `info` and "
    "`config|get` to a PoolRoute.\n"
    "- Of the routes with children, only PrefixSelectorRoute and HashRoute allow CLIENT TRACKING.\n"
    "- A route cannot treat a Redis Cluster as a [replica](#children-as-replicas).\n"
    "- A transaction is routed by its keys, and counts as one write (`update_like`).\n"
    "- Storage pools have [more rules](routes.md#storage-pools).\n"
    "- WarmUpRoute and L1L2CacheRoute copy only the strings that GET and MGET read.\n"
    "- Behind a ModifyKeyRoute, scripts see the changed key names. LMPOP, ZMPOP, XREAD and "
    "XREADGROUP are refused there.\n\n"
    "After each Redis write except a delete, ModifyExptimeRoute and FailoverWithExptimeRoute set "
    "the TTL with a second command. Their `target` or `failover` routes must be PoolRoutes. To "
    "shorten a TTL, the proxy needs EVAL on the server. The metric `lifetimes_failed` counts "
    "failures to set a TTL.\n\n"
    "After a conditional write they never extend the TTL, so a failed attempt to take a lock does "
    "not renew it. Conditional writes are SETNX, MSETNX, HSETNX, DELEX, DELIFEQ, and SET or MSETEX "
    "with NX or a comparison.\n";

/* Print a list item with links to route types: the memcached-only types, or all the others. */
static void put_index(const char *title, bool memcached_only, FILE *out)
{
	const char *separator = "";
	fprintf(out, "- %s: ", title);
	for (const struct route_rule *rule = route_rules; rule < route_rules + ROUTE_TYPE_MAX;
	     rule++) {
		if (rule->memcached_only != memcached_only) continue;
		fprintf(out, "%s[%s](#", separator, rule->name);
		for (const char *c = rule->name; *c; c++) fputc(tolower((unsigned char)*c), out);
		fputc(')', out);
		separator = ", ";
	}
	fputs(".\n", out);
}

static void put_overview(FILE *out)
{
	fputs("For common tasks, see [which type to use](routes.md#which-type). The types are:\n\n",
	      out);
	put_index("For memcached and [Redis](#routes-above-redis)", false, out);
	put_index("For memcached only", true, out);
	fputc('\n', out);
}

/* The kind of value, and its default if the table knows it. */
static void put_value(const struct route_rule *rule, const struct route_param *p, FILE *out)
{
	static const char *const kinds[PARAM_LATE + 1] = {
		[PARAM_ROUTE] = "route",
		[PARAM_ROUTES] = "routes",
		[PARAM_CHOICES] = "mapping",
		[PARAM_POOL] = "name",
		[PARAM_TEXT] = "text",
		[PARAM_KEY_PART] = "text",
		[PARAM_REGION] = "text",
		[PARAM_BOOL] = "boolean",
		[PARAM_ERRORS] = "list or mapping",
		[PARAM_KEYS] = "range",
		[PARAM_LISTED] = "list",
		[PARAM_SERVERS] = "range",
		[PARAM_NUMBER] = "number",
		[PARAM_PART] = "number",
		[PARAM_RATES] = "mapping",
		[PARAM_WARMTH] = "mapping",
	};
	const uint32_t number = route_param_number(p, &rule->defaults);
	if (p->type == PARAM_WORD) {
		for (const char *const *word = p->words; *word; word++)
			fprintf(out, "%s`%s`",
				word == p->words ? ""
				: word[1]	 ? ", "
						 : " or ",
				*word);
	} else if (p->unit && p->type != PARAM_LATE) {
		fprintf(out, "number of %s", p->unit);
	} else {
		fputs(p->unit ? p->unit : kinds[p->type], out);
	}
	if (p->required) fputs("; required", out);
	else if (p->type == PARAM_NUMBER) fprintf(out, "; default %u", number);
	else if (p->type == PARAM_BOOL && number) fputs("; default true", out);
	else if (p->type == PARAM_WORD) fprintf(out, "; default `%s`", p->words[0]);
}

static bool is_shared(const struct route_param *p)
{
	return p->help[0] == '\0';
}

static void put_shared_options(const struct route_rule *rule, FILE *out)
{
	size_t count = 0;
	ROUTE_PARAM_FOREACH (p, rule)
		if (is_shared(p))
			fprintf(out, "%s`%s`", count++ ? ", " : "[Takes](#shared-options) ",
				p->key);
	if (count > 0) fputs(".\n\n", out);
}

static void put_own_options(const struct route_rule *rule, FILE *out)
{
	size_t count = 0;
	ROUTE_PARAM_FOREACH (p, rule) {
		if (is_shared(p)) continue;
		if (count++ == 0) fputs("| option | value | meaning |\n|---|---|---|\n", out);
		fprintf(out, "| `%s` | ", p->key);
		put_value(rule, p, out);
		fprintf(out, " | %s%s |\n", p->help,
			p->memcached_only ? " For memcached only." : "");
	}
	if (count > 0) fputc('\n', out);
}

/* The table of options says enough, unless the example has a mapping inside. */
static void put_example(const char *example, FILE *out)
{
	if (strchr(example, '{') == NULL) return;
	fputs("```yaml\nexample:\n  ", out);
	for (const char *c = example; *c; c++) {
		fputc(*c, out);
		if (*c == '\n') fputs("  ", out);
	}
	fputs("\n```\n\n", out);
}

static void put_type(const struct route_rule *rule, FILE *out)
{
	fprintf(out, "## %s\n\n%s%s\n\n", rule->name, rule->summary,
		rule->memcached_only ? " For memcached only." : "");
	if (rule->details) fprintf(out, "%s\n\n", rule->details);
	put_shared_options(rule, out);
	put_own_options(rule, out);
	put_example(rule->example, out);
}

void route_types_document(FILE *out)
{
	fputs(introduction, out);
	put_overview(out);
	for (unsigned i = 0; i < ROUTE_TYPE_MAX; i++) put_type(&route_rules[i], out);
	fputs(shared_options, out);
	fputs(failover_policies, out);
	fputs(above_redis, out);
}
