#include "common/model/routes/route_manual.h"

#include <ctype.h>

#include "common/model/routes/route_types.h"

static const char introduction[] =
    "# Route types\n\n"
    "A route says where requests go. All types but PrefixRoute and RacksRoute have the names "
    "that mcrouter uses. "
    "`make docs` writes this page from `common/model/routes/route_types.def`.\n\n"
    "Write a route in one of three ways:\n\n"
    "- as a mapping with `type` and the options of that type;\n"
    "- as text: `NullRoute`, or a type with its first option, such as `PoolRoute|main`;\n"
    "- as the name of another route.\n\n"
    "The first pool that a route names decides what clients may do. If a listener's route "
    "names no pool, the listener needs [`protocol`](proxy-options.md#listener). The examples "
    "belong under "
    "`routes:`, and use two pools, `main` and `spare`.\n\n";

static const char failover_options[] =
    "## Failover options\n\n"
    "`failover_errors` is a list of `tko` (the server is marked down), `timeout`, `connect_error`, "
    "`busy` and `remote_error`. It can also be a mapping with such a list for `gets`, `updates` "
    "and `deletes`.\n\n"
    "The first child is always asked first. `failover_policy` is a mapping whose `type` says which "
    "come next:\n\n"
    "- `InOrderPolicy`, the default: as they are written. A request ends after `max_tries` "
    "errors; `tko` and those in `exclude_errors` do not count.\n"
    "- `LeastFailuresPolicy`: the child with the fewest failures in a row; `max_tries` children in "
    "all.\n"
    "- `DeterministicOrderPolicy`: by `hash` of the key (a mapping as in HashRoute), so that "
    "the keys of a dead server spread evenly; `max_tries` children in all, and "
    "`max_error_tries` errors, without `exclude_errors`. The other children stand for "
    "the servers of the first child's pool, in their order. The one that failed is left "
    "out, unless `ignore_normal_reply_index` is true.\n"
    "- `RendezvousPolicy`: the same by rendezvous hashing, with a name in `tags` for each child "
    "but the first.\n\n"
    "`failover_limit: {rate: 0.2, burst: 1000}` lets a fifth of a thread's requests fail "
    "over, after the first 1,000. A `tko` may always fail over.\n\n"
    "With `failover_tag: true`, a key that has `|#|` in it gets `:failover=1` at its end when it "
    "fails over.\n\n";

static const char above_redis[] =
    "## Routes above Redis\n\n"
    "- The proxy refuses commands that are for all keys of one pool, or that need a connection of "
    "their own: "
    "SCAN, KEYS, RANDOMKEY, DBSIZE, WATCH, WAIT, and blocking commands such as BLPOP.\n"
    "- Of the routes that have children, only PrefixSelectorRoute and HashRoute allow CLIENT "
    "TRACKING.\n"
    "- A Redis Cluster cannot be a child of a RacksRoute, or of another route that "
    "heals its children.\n"
    "- An OperationSelectorRoute at the top may name a PoolRoute for `keys`, `scan`, `randomkey`, "
    "`dbsize`, `info` and `config|get`. Then that pool answers them.\n"
    "- A transaction goes where its keys lead, as one update.\n"
    "- Above storage pools, use only routes that choose by the key. What a FailoverRoute has "
    "written elsewhere is not found when the first server is back. The exception is RacksRoute, "
    "which [can lose writes](../operate/data-safety.md#racks).\n"
    "- Routes that change TTLs set one on each key of every command that writes, and must "
    "lead "
    "straight to a PoolRoute. To shorten a TTL they need EVAL. A second "
    "command sets the TTL; "
    "`lifetimes_failed` counts its failures.\n"
    "- SETNX, MSETNX, HSETNX, DELEX, DELIFEQ, and SET and MSETEX with NX or a comparison never "
    "extend a TTL, so a failed attempt to lock does not renew it.\n"
    "- WarmUpRoute and L1L2CacheRoute copy the strings that GET and MGET read.\n"
    "- Behind a ModifyKeyRoute, LMPOP, ZMPOP, XREAD and XREADGROUP are refused, and scripts see "
    "the new names.\n";

static void put_overview(FILE *out)
{
	fputs("| type | what it does | above Redis |\n|---|---|---|\n", out);
	for (const struct route_rule *rule = route_rules; rule < route_rules + ROUTE_TYPE_MAX;
	     rule++) {
		fprintf(out, "| [%s](#", rule->name);
		for (const char *c = rule->name; *c; c++) fputc(tolower((unsigned char)*c), out);
		fprintf(out, ") | %s | %s |\n", rule->summary, rule->memcached_only ? "no" : "yes");
	}
	fputs("\nSee also [Failover options](#failover-options) and [Routes above "
	      "Redis](#routes-above-redis).\n\n",
	      out);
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
		[PARAM_BOOL] = "true or false",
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
	} else {
		const bool has_default = p->type == PARAM_NUMBER && !p->required;
		fputs(p->unit && !has_default ? p->unit : kinds[p->type], out);
	}
	if (p->required) fputs("; required", out);
	else if (p->type == PARAM_NUMBER) fprintf(out, "; default %u %s", number, p->unit);
	else if (p->type == PARAM_BOOL) fprintf(out, "; default %s", number ? "true" : "false");
	else if (p->type == PARAM_WORD) fprintf(out, "; default `%s`", p->words[0]);
}

static void put_type(const struct route_rule *rule, FILE *out)
{
	fprintf(out, "## %s\n\n%s%s\n\n", rule->name, rule->summary,
		rule->memcached_only ? " For memcached only." : "");
	if (rule->details) fprintf(out, "%s\n\n", rule->details);
	if (rule->params[0].key) fputs("| option | value | meaning |\n|---|---|---|\n", out);
	ROUTE_PARAM_FOREACH (p, rule) {
		fprintf(out, "| `%s` | ", p->key);
		put_value(rule, p, out);
		fprintf(out, " | %s%s |\n", p->help,
			p->memcached_only ? " For memcached only." : "");
	}
	fprintf(out, "%s```yaml\nexample:\n  ", rule->params[0].key ? "\n" : "");
	for (const char *c = rule->example; *c; c++) {
		fputc(*c, out);
		if (*c == '\n') fputs("  ", out);
	}
	fputs("\n```\n\n", out);
}

void route_types_document(FILE *out)
{
	fputs(introduction, out);
	put_overview(out);
	for (unsigned i = 0; i < ROUTE_TYPE_MAX; i++) put_type(&route_rules[i], out);
	fputs(failover_options, out);
	fputs(above_redis, out);
}
