/* cmd_slow.c - twinringctl slow: what has been slow in the last minute, and likely causes. */
#include <string.h>

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/fleet_query.h"
#include "agent/ctl/local_status.h"
#include "agent/view/local_usage.h"
#include "agent/view/out.h"
#include "common/model/pool/advice.h"
#include "common/model/usage/findings.h"

enum { POOLS_SHOWN_MAX = 5 };

static enum ctl_exit read_local(struct ctl *c, const char *socket, const char *pool, json_t **out)
{
	struct client_names paths;
	struct err_at why = { 0 };
	fleet_query_paths(c, socket, &paths);
	json_t *usage = local_usage_read(
	    &(struct usage_question){ &paths, pool, USAGE_KEYS_ALL, c->timeout_ms }, &why);
	const size_t count = json_array_size(json_object_get(usage, "proxies"));
	if (paths.count == 0) ctl_say("%s: there is no proxy", c->run_dir);
	else if (count < paths.count) ctl_say("%s: %s", why.where, why.why);
	client_names_fini(&paths);
	*out =
	    json_pack("{s:o, s:o, s:o}", "scope",
		      json_sprintf("%zu %s of this host", count, count == 1 ? "proxy" : "proxies"),
		      "findings", findings_of(usage), "usage", usage);
	if (count == 0) return CTL_AWAY;
	if (pool == NULL || json_object_size(json_object_get(usage, "pools")) > 0) return CTL_OK;
	struct fleet_status status; /* the pool has no traffic, so check whether it exists */
	struct server_lists lists;
	const enum ctl_exit e = local_status_read(c, socket, pool, LOCAL_NO_RATES, &status, &lists);
	fleet_status_fini(&status);
	return e;
}

static enum ctl_exit read_fleet(struct ctl *c, const char *host, const char *pool, json_t **out)
{
	struct fleet_usage fleet = { .host = host, .pool = pool };
	struct pool_views views = { 0 };
	enum ctl_exit e = pool != NULL ? views_read(c, pool, VIEW_SPEC, &views) : CTL_OK;
	views_fini(&views);
	if (e == CTL_OK) e = fleet_query(c, &fleet, out);
	fleet_usage_end(&fleet, c->client);
	if (e != CTL_OK) return e;
	json_object_set_new(*out, "scope", fleet_usage_scope(json_object_get(*out, "hosts")));
	json_object_del(*out, "traffic");
	return CTL_OK;
}

/* Print the findings of one pool. They begin at index *place, which is advanced past them. Returns
 * true if a finding is about a key whose name is hidden. */
static bool print_pool(const json_t *findings, size_t *place)
{
	const json_t *finding = json_array_get(findings, *place);
	const char *pool = out_string(finding, "pool");
	const bool has_latency = strcmp(out_string(finding, "kind"), "latency") == 0;
	bool has_hidden = false;
	if (has_latency) out_line("%s: %s", pool, out_string(finding, "text"));
	else out_line("%s:", pool);
	for (*place += has_latency; *place < json_array_size(findings); ++*place) {
		finding = json_array_get(findings, *place);
		if (strcmp(out_string(finding, "pool"), pool) != 0) break;
		out_line("  %-8s %s", out_string(finding, "kind"), out_string(finding, "text"));
		if (*out_string(finding, "help") != '\0')
			out_line("  %-8s %s", "", out_string(finding, "help"));
		has_hidden |= json_is_true(json_object_get(finding, "is_hidden"));
	}
	return has_hidden;
}

static void print_findings(const json_t *doc)
{
	const json_t *findings = json_object_get(doc, "findings");
	const size_t count = json_array_size(findings);
	size_t place = 0;
	bool has_hidden = false;
	out_line("the last minute, on %s", out_string(doc, "scope"));
	for (int pools = 0; place < count && pools < POOLS_SHOWN_MAX; pools++)
		has_hidden |= print_pool(findings, &place);
	if (place < count) out_line("more pools have findings: name a pool, or give --json");
	if (has_hidden) out_line("to see a hidden key's name, run `twinringctl slow` on its host");
	if (json_array_size(json_object_get(json_object_get(doc, "usage"), "proxies")) == 0)
		out_line("no proxy has reported");
	else if (count == 0)
		out_line("nothing unusual: no slow server or request, no hot key, no large value");
}

static enum ctl_exit slow_run(struct ctl *c, const struct args *a)
{
	const char *pool = a->count > 0 ? a->operands[0] : NULL, *host = args_option(a, "host");
	const char *socket = args_option(a, "socket");
	const bool wants_local = socket != NULL || args_option(a, "local") != NULL;
	json_t *doc = NULL;
	if (wants_local && host != NULL) {
		ctl_say(
		    "--host asks an agent, and --local and --socket ask proxies: give only one");
		return CTL_USAGE;
	}
	const bool is_local = wants_local || (c->source == NULL && host == NULL);
	const enum ctl_exit e =
	    is_local ? read_local(c, socket, pool, &doc) : read_fleet(c, host, pool, &doc);
	if (e == CTL_OK && c->json) out_json(json_incref(doc));
	else if (e == CTL_OK) print_findings(doc);
	else if (!is_local && (e == CTL_AWAY || e == CTL_FAILED))
		ctl_say("%s", ADVISE(SEE_LOCAL_SLOW, 0));
	json_decref(doc);
	return e;
}

static const struct ctl_option slow_options[] = {
	{ "host", 0, "AGENT", "ask only this host" },
	{ "local", 0, NULL, "ask only the proxies of this host; needs no source" },
	{ "socket", 0, "PATH", "ask only the proxy with this control socket; needs no source" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_slow = {
	.name = "slow",
	.operands = "[POOL]",
	.help = "name the servers, commands, keys and clients that make requests slow",
	.more =
	    "Sums up the last minute. With a source it asks the hosts of the fleet, at most 100, "
	    "and\n"
	    "waits for them for half of --timeout. Without one it asks the proxies of this host.\n"
	    "  server   is much slower than the others of its pool\n"
	    "  script, command   takes 10 ms or more on average\n"
	    "  request  the slowest one, if it took at least the proxy's slow_ms\n"
	    "  key      gets 10 % of the pool's requests, or 1 % if other keys get far fewer\n"
	    "  value    a request or reply of 100 kB or more\n"
	    "  client   sends half of the pool's requests or more\n"
	    "  user     sends more than all other users, or is slowed by its rate\n"
	    "A key of another host is hidden, unless its proxies have `page_keys: true` and the\n"
	    "tree has a digest. `twinringctl top` shows the full tables.\n",
	.most = 1,
	.first = OPERAND_POOL,
	.options = slow_options,
	.run = slow_run,
};
