/* cmd_status.c - twinringctl status. */
#include <stdio.h>

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/local_status.h"
#include "agent/ctl/open_tree.h"
#include "agent/store/store_client.h"
#include "agent/view/coordinator_ping.h"
#include "agent/view/out.h"
#include "agent/view/status_text.h"
#include "agent/view/tree_status.h"
#include "agent/view/view.h"

/* The source does not answer, but this host's proxies may. */
static void tell_local_pools(struct ctl *c, const char *pool)
{
	struct fleet_status status;
	struct server_lists lists;
	if (c->json || !local_status_has_proxies(c)) return;
	if (local_status_read(c, NULL, pool, LOCAL_NO_RATES, &status, &lists) == CTL_OK)
		tell_report(&status);
	fleet_status_fini(&status);
}

/* The coordinator is asked first, because its session may end meanwhile. */
static enum ctl_exit fleet_status_read(struct ctl *c, const char *pool, struct fleet_status *out)
{
	enum ctl_exit e = ctl_open(c);
	if (e != CTL_OK) return e;
	const bool is_silent = coordinator_is_silent(c->client);
	e = report_read(c, pool, CLIENT_ONCE, out);
	if (e == CTL_OK && is_silent) tree_status_set_silent_coordinator(out);
	return e;
}

static void status_print(struct ctl *c, const struct args *a, const char *pool,
			 const struct fleet_status *status)
{
	json_t *open = status->is_from_tree ? open_tree_find_password(c, pool) : NULL;
	if (c->json) {
		json_t *doc = JSON_OF(fleet_status, status);
		json_object_set(doc, "open_tree", open);
		out_json(doc);
	} else {
		tell_report(status);
		if (open != NULL) open_tree_warn(c, open, out_line);
		if (status->is_from_tree && args_option(a, "verbose") != NULL) {
			out_line("%s", "");
			tell_details(status);
		}
	}
	json_decref(open);
}

static enum ctl_exit status_run(struct ctl *c, const struct args *a)
{
	const char *pool = a->count > 0 ? a->operands[0] : NULL, *socket = args_option(a, "socket");
	const bool is_local = socket != NULL || (c->source == NULL && local_status_has_proxies(c));
	struct fleet_status status = { 0 };
	struct server_lists lists;
	enum ctl_exit e = is_local
			      ? local_status_read(c, socket, pool, LOCAL_NO_RATES, &status, &lists)
			      : fleet_status_read(c, pool, &status);
	if (e == CTL_OK) status_print(c, a, pool, &status);
	if (e == CTL_OK && args_option(a, "check") != NULL &&
	    !verdict_word_is_good(status.verdict.word))
		e = CTL_FAILED;
	const bool is_refused =
	    e == CTL_FAILED && c->client != NULL && client_was_refused(c->client);
	if ((e == CTL_AWAY || is_refused) && !is_local) tell_local_pools(c, pool);
	if (e == CTL_AWAY && !is_local)
		ctl_say("if that address is right: proxies keep serving the pools that they have, "
			"and every change waits until it answers. Meanwhile no server is ejected, "
			"and no replica is promoted: a primary that fails stays without a "
			"successor, unless Sentinel or its service promotes");
	fleet_status_fini(&status);
	return e;
}

static const struct ctl_option status_options[] = {
	{ "check", 'c', NULL, "exit with 1 if a pool, agent or proxy is unhealthy" },
	{ "socket", 0, "PATH", "ask only the proxy with this control socket; needs no source" },
	{ "verbose", 'v', NULL, "also print versions, epochs, votes, and every proxy" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_status = {
	.name = "status",
	.operands = "[POOL]",
	.help = "show the state of pools, servers and hosts",
	.more =
	    "Prints one line for each pool, worst first. A problem gets more lines, with the\n"
	    "command that fixes it. Without a source it asks the proxies of this host.\n"
	    "  OK        all servers are in use\n"
	    "  MOVING    keys are moving to a new ring\n"
	    "  PAUSED    the move waits for an operator to resume it\n"
	    "  DEGRADED  clients get errors, or a server is down, ejected or refusing requests\n"
	    "  DOWN      a server with replicas has no primary, or a Redis Cluster serves no key\n"
	    "  AT RISK   no replica could take over, racks differ, a Cluster's slot map may be\n"
	    "            stale, or deletes are pending or lost\n"
	    "  SLOW      a server is much slower than the others; --check does not count it\n"
	    "  WAITING   some hosts have not applied a change yet, or there is no coordinator\n"
	    "  ABORTED   the spec lists other servers than the active ring\n"
	    "  REJECTED  the spec is invalid; the last valid spec stays active\n"
	    "  BROKEN    the pool's state cannot be used; proxies keep the last good one\n"
	    "  NEW, NO SPEC, PROBLEM: see the text beside it\n"
	    "With --check, warnings are ignored, and the exit status is 1 if:\n"
	    "  - a pool is not OK, has a problem, or is waiting for something\n"
	    "  - an agent or proxy is dead or has a problem, or a proxy lags\n"
	    "  - no coordinator answers\n"
	    "  - a server with replicas is not protected\n",
	.most = 1,
	.first = OPERAND_POOL,
	.options = status_options,
	.run = status_run,
};
