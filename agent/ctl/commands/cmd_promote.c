/* cmd_promote.c - twinringctl promote: ask the coordinator to make a replica the primary.
 *
 * The command writes a request (`struct promotion_wish`) into the tree. The coordinator writes its
 * answer into the same node. An instance is a primary or a replica of one Redis server. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/ctl/args.h"
#include "agent/ctl/cluster_guard.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/replica_losses.h"
#include "agent/ctl/spec/replica_guard.h"
#include "agent/ctl/spec/replica_watch.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/store/chain.h"
#include "agent/view/out.h"
#include "agent/view/replica_status.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/promotion_wish.h"
#include "common/model/pool/replication.h"

enum {
	CHECK_MS = 100,
	/* How long to wait if --wait is not given. That is long enough to see whether the
	 * coordinator refuses the request. */
	BRIEF_US = 2000000,
	GIVE_UP_US = 60000000,
	LINE_US = 5000000,
	/* how long to wait for the coordinator's report to show the promotion */
	REPORT_US = 3000000,
};

struct promotion {
	struct ctl *ctl;
	const char *pool, *server;
	char path[STORE_PATH_MAX];
	struct promotion_wish wish;
	const char *if_primary; /* the value of --if-primary, or NULL */
	bool is_needless;	/* nothing to do: wish.to is already the primary */
};

/* --- before anything is written ------------------------------------------------------------ */

/* Find the server in the current ring, or in the next ring of a transition. A server that joins or
 * leaves is in only one of them. */
static const struct server_spec *find_server(const struct pool_view *v, const char *name)
{
	const struct server_spec *s = pool_spec_server(view_pool(v), name);
	if ((s == NULL || s->replicas.count == 0) && v->next != NULL &&
	    pool_spec_server(v->next->pools, name) != NULL)
		return pool_spec_server(v->next->pools, name);
	return s;
}

static enum ctl_exit choose_target(struct promotion *p, const struct server_spec *s,
				   const char *text)
{
	struct replica_spec target;
	if (!copy_parse(text, &target)) return CTL_USAGE;
	const bool is_instance = server_instance_index(s, &target.endpoint) >= 0;
	json_t *address = replica_address_json(&target.endpoint);
	snprintf(p->wish.to, sizeof(p->wish.to), "%s", json_string_value(address));
	json_decref(address);
	replica_spec_fini(&target);
	if (is_instance) return CTL_OK;
	ctl_say("%s: %s is not an instance of %s. %s", p->pool, text, p->server,
		ADVISE(MAKE_COPY, .pool = p->pool, .server = p->server, .address = text));
	return CTL_REFUSED;
}

static bool report_names_primary(const struct promotion *p)
{
	struct arena a = { 0 };
	struct shard_status report;
	replica_watch_read(p->ctl, &a, p->pool, p->server, &report);
	const bool names = text_eq(report.primary, p->wish.to);
	arena_fini(&a);
	return names;
}

/* For --if-primary: cancel the promotion if the option does not name the current primary. The
 * primary may change right after this check. That does no harm: our request contains the run_id of
 * the checked primary, and the coordinator replaces only a primary with that run_id. */
static enum ctl_exit spare_other_primary(struct promotion *p, const struct server_spec *s,
					 const char *primary)
{
	struct promotion named = *p;
	const enum ctl_exit e = choose_target(&named, s, p->if_primary);
	if (e != CTL_OK || strcmp(named.wish.to, primary) == 0) return e;
	snprintf(p->wish.to, sizeof(p->wish.to), "%s", primary);
	p->is_needless = true;
	return CTL_OK;
}

/* Check that the server allows a promotion, and fill in the request. `target` is the address to
 * promote, or NULL to let the coordinator choose. */
static enum ctl_exit prepare(struct promotion *p, const struct pool_view *v, const char *target)
{
	const struct pool_spec *ring = view_pool(v);
	const struct server_spec *s = ring != NULL ? find_server(v, p->server) : NULL;
	struct primary_record record;
	if (s == NULL) server_say_unknown(v, p->server, " in force");
	else if (pool_promoted_by(ring) == PROMOTED_BY_SENTINEL)
		ctl_say("%s: Sentinel promotes in this pool. Send a Sentinel: SENTINEL FAILOVER %s",
			p->pool, p->server);
	else if (!pool_is_coordinated(ring))
		ctl_say(
		    "%s has 'promoted_by: other': promote with the service that runs the servers",
		    p->pool);
	else if (s->replicas.count == 0) ctl_say("%s: %s has no replicas", p->pool, p->server);
	else if (!replica_guard_read_record(p->ctl, p->pool, p->server, &record))
		ctl_say("%s: the coordinator has not set up the replication of %s yet; see: %s",
			p->pool, p->server, ADVISE(SEE_STATUS, .pool = p->pool));
	else {
		memcpy(p->wish.process, record.primary.process, sizeof(p->wish.process));
		const enum ctl_exit e = target != NULL ? choose_target(p, s, target) : CTL_OK;
		p->is_needless =
		    strcmp(p->wish.to, record.primary.address) == 0 && report_names_primary(p);
		if (e != CTL_OK || p->if_primary == NULL) return e;
		return spare_other_primary(p, s, record.primary.address);
	}
	return CTL_REFUSED;
}

/* Print which writes the promotion will lose. With --json the text goes to stderr. */
static void tell_losses(const struct promotion *p)
{
	struct scratch text = { 0 };
	struct arena a = { 0 };
	struct shard_status report;
	replica_watch_read(p->ctl, &a, p->pool, p->server, &report);
	replica_losses_print(p->pool, p->server, arena_hold(&a, JSON_OF(shard_status, &report)),
			     p->wish.to, &text);
	if (p->ctl->json) out_note("%.*s", (int)text.n - 1, text.p);
	else out_text(scratch_slice(&text));
	arena_fini(&a);
	scratch_fini(&text);
}

/* --- the request --------------------------------------------------------------------------- */

static bool wish_of(const struct client_node *n, struct promotion_wish *out)
{
	return n->rc == STORE_OK && promotion_wish_parse((struct slice){ n->data, n->n }, out);
}

static enum ctl_exit send_wish(const struct promotion *p, struct slice text)
{
	struct store_client *client = p->ctl->client;
	struct client_node n = client_get(client, p->path, CLIENT_ONCE);
	struct promotion_wish before;
	const bool is_open = wish_of(&n, &before) && before.outcome == PROMOTION_OPEN &&
			     strcmp(before.process, p->wish.process) == 0;
	enum store_rc rc = n.rc;
	const int32_t version = n.stat.version;
	client_node_fini(&n);
	if (is_open && strcmp(before.to, p->wish.to) == 0 &&
	    before.lose_writes == p->wish.lose_writes)
		return CTL_OK;
	if (is_open) {
		ctl_say("%s: another promotion of %s is under way; try again when it has ended",
			p->pool, p->server);
		return CTL_CONFLICT;
	}
	if (rc == STORE_OK) rc = client_put(client, p->path, text, version, NULL);
	else if (rc == STORE_NO_NODE) rc = client_create(client, p->path, text, STORE_PARENTS);
	return ctl_exit_of(rc, p->path);
}

static enum ctl_exit request(const struct promotion *p)
{
	struct scratch text = { 0 };
	enum ctl_exit e = CTL_OK;
	promotion_wish_print(&p->wish, &text);
	if (p->ctl->dry_run) spec_show_dry(p->ctl, p->path, scratch_slice(&text));
	else e = send_wish(p, scratch_slice(&text));
	scratch_fini(&text);
	if (e != CTL_OK || p->ctl->dry_run) return e;
	char *what = xasprintf("promotion of %s requested%s%s%s", p->server,
			       p->wish.to[0] != '\0' ? " to " : "", p->wish.to,
			       p->wish.lose_writes ? ", with --lose-writes" : "");
	operator_log(p->ctl, p->pool, what, "");
	free(what);
	return CTL_OK;
}

/* --- the answer ---------------------------------------------------------------------------- */

static const char *obstacle(const struct promotion *p)
{
	json_t *coordinator;
	coordinator_read(p->ctl->client, &coordinator);
	const bool exists = json_is_string(coordinator);
	json_decref(coordinator);
	return exists ? "the coordinator has not finished it yet" : "no agent coordinates";
}

/* Wait for the coordinator's answer, and put it into p->wish. After `limit_us` or Ctrl-C the wait
 * ends without an answer, and the outcome stays PROMOTION_OPEN. */
static enum ctl_exit await_answer(struct promotion *p, uint64_t limit_us)
{
	const uint64_t began_us = clock_now_us();
	uint64_t told_us = began_us;
	follow_begin();
	do {
		struct client_node n = client_get(p->ctl->client, p->path, CLIENT_WATCH);
		struct promotion_wish found;
		const bool is_ours = wish_of(&n, &found) && !strcmp(found.process, p->wish.process);
		const enum store_rc rc = n.rc;
		client_node_fini(&n);
		if (rc != STORE_OK && rc != STORE_NO_NODE) return ctl_exit_of(rc, p->path);
		if (!is_ours) {
			ctl_say("%s: the request for %s was replaced or deleted; see: %s", p->pool,
				p->server, ADVISE(SEE_SERVERS, .pool = p->pool));
			return CTL_CONFLICT;
		}
		p->wish = found;
		if (found.outcome != PROMOTION_OPEN) break;
		if (clock_now_us() - told_us < LINE_US) continue;
		out_note("%s: %s: waiting: %s", p->pool, p->server, obstacle(p));
		told_us = clock_now_us();
	} while (clock_now_us() - began_us < limit_us && follow_wait(p->ctl, CHECK_MS));
	return CTL_OK;
}

/* Wait for the coordinator's report, so that `twinringctl servers` shows the new primary right
 * after this command. */
static void await_report(const struct promotion *p)
{
	const uint64_t end_us = clock_now_us() + REPORT_US;
	while (!report_names_primary(p) && clock_now_us() < end_us)
		if (!follow_wait(p->ctl, CHECK_MS)) return;
}

static enum ctl_exit tell_outcome(const struct promotion *p, bool has_waited)
{
	const bool is_done = p->is_needless || p->wish.outcome == PROMOTION_DONE;
	if (p->wish.outcome == PROMOTION_REFUSED) {
		ctl_say("%s: %s: the coordinator refused it: %s", p->pool, p->server, p->wish.why);
		return CTL_REFUSED;
	}
	if (!is_done && has_waited) {
		ctl_say("%s: %s: no longer waiting: %s. The request stays; see: %s", p->pool,
			p->server, obstacle(p), ADVISE(SEE_SERVERS, .pool = p->pool));
		return CTL_FAILED;
	}
	if (p->wish.warning[0] != '\0')
		out_note("warning: %s: %s: %s", p->pool, p->server, p->wish.warning);
	if (p->ctl->json)
		out_json(json_pack("{s:s, s:s, s:b, s:s?}", "pool", p->pool, "server", p->server,
				   "done", is_done, "primary", is_done ? p->wish.to : NULL));
	else if (is_done)
		out_line("%s: %s is the primary of %s%s", p->pool, p->wish.to, p->server,
			 p->is_needless ? " already" : "");
	else out_line("%s: promotion of %s requested; %s", p->pool, p->server, obstacle(p));
	return CTL_OK;
}

static enum ctl_exit promote_run(struct ctl *c, const struct args *a)
{
	struct promotion p = { .ctl = c, .pool = a->operands[0], .server = a->operands[1] };
	const bool waits = args_option(a, "wait") != NULL;
	struct pool_views views;
	char node[NODE_NAME_MAX];
	p.wish.lose_writes = args_option(a, "lose-writes") != NULL;
	p.if_primary = args_option(a, "if-primary");
	enum ctl_exit e = views_read(c, p.pool, VIEW_STATE, &views);
	if (e == CTL_OK) e = cluster_guard(a->command, views.items);
	if (e == CTL_OK) e = prepare(&p, views.items, a->count > 2 ? a->operands[2] : NULL);
	views_fini(&views);
	if (e != CTL_OK) return e;
	if (p.is_needless) return tell_outcome(&p, waits);
	node_name(node, p.server);
	pool_path(p.path, p.pool, "promote/%s", node);
	if (p.wish.lose_writes) tell_losses(&p);
	if (p.wish.lose_writes && c->dry_run && !c->json) return CTL_OK;
	e = request(&p);
	if (e != CTL_OK || c->dry_run) return e;
	e = await_answer(&p, waits ? GIVE_UP_US : BRIEF_US);
	if (e != CTL_OK) return e;
	if (p.wish.outcome == PROMOTION_DONE) await_report(&p);
	return tell_outcome(&p, waits);
}

static const struct ctl_option promote_options[] = {
	{ "wait", 'w', NULL, "wait until the new primary takes writes, for a minute at most" },
	{ "if-primary", 0, "HOST:PORT",
	  "do nothing unless this instance is the primary; use before restarting it" },
	{ "lose-writes", 0, NULL, "promote even if acknowledged writes may be lost" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_promote = {
	.name = "promote",
	.operands = "POOL NAME [HOST:PORT]",
	.help = "make a replica the primary of its server",
	.more =
	    "Without HOST:PORT the coordinator chooses the replica. Writes pause for a moment, "
	    "and\n"
	    "none is lost. If the coordinator cannot be sure of that, it refuses. Then stop the\n"
	    "old primary permanently, and add --lose-writes. That promotes the most up-to-date\n"
	    "instance, and first prints what each instance has and what will be lost;\n"
	    "--dry-run prints only that.\n",
	.least = 2,
	.most = 3,
	.first = OPERAND_POOL,
	.writes = true,
	.options = promote_options,
	.run = promote_run,
};
