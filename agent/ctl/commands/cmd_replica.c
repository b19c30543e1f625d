/* cmd_replica.c - twinringctl replica add, replica remove. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/ctl/args.h"
#include "agent/ctl/cluster_guard.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/spec/replica_guard.h"
#include "agent/ctl/spec/replica_watch.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/view/out.h"
#include "agent/view/replica_status.h"
#include "common/base/memory.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/replication.h"

struct replica_change {
	struct ctl *ctl;
	const struct ctl_command *command;
	const char *server;
	struct replica_spec instance;
	/* The address of `instance`, in the form that the coordinator's reports use. */
	const char *address;
	/* Applies the change to *s, or prints why it is refused. The array of replicas in *s has
	 * room for one more entry. */
	enum ctl_exit (*plan)(const struct replica_change *change, const struct pool_view *now,
			      struct server_spec *s);
};

static enum ctl_exit replica_text(void *ctx, const struct pool_view *now, struct scratch *text_out)
{
	const struct replica_change *change = ctx;
	struct replica_spec replicas[REPLICAS_MAX + 1];
	uint32_t index;
	if (now->spec == NULL) {
		out_issues(&now->issues);
		ctl_say("%s: the spec is invalid; first correct it with pool set --from",
			now->name);
		return CTL_REFUSED;
	}
	if (cluster_guard(change->command, now) != CTL_OK) return CTL_REFUSED;
	enum ctl_exit e = server_find(now, change->server, &index);
	if (e != CTL_OK && view_pool(now) != NULL &&
	    pool_spec_server(view_pool(now), change->server) != NULL)
		ctl_say("%s is still in the ring, but no longer in the spec. %s", change->server,
			ADVISE(KEEP_SERVER, .pool = now->name));
	if (e == CTL_OK) e = spec_check_settled(now, change->server);
	if (e != CTL_OK) return e;
	struct server_spec s = now->spec->pool->servers[index];
	for (uint32_t i = 0; i < s.replicas.count; i++) replicas[i] = s.replicas.items[i];
	s.replicas.items = replicas;
	e = change->plan(change, now, &s);
	if (e != CTL_OK) return e;
	const struct edit edit = server_edit_set(&s, index);
	e = spec_change_edits(now, &edit, 1, text_out);
	json_decref(edit.value);
	return e;
}

/* The common part of `replica add` and `replica remove`. The caller has set the members of `s` that
 * depend on the command, such as the success message. */
static enum ctl_exit replica_run(const struct args *a, struct replica_change *change,
				 struct spec_change s)
{
	const char *rack = args_option(a, "rack");
	const char *fault = rack != NULL ? rack_name_fault(rack) : NULL;
	if (fault != NULL) {
		ctl_say("--rack '%s': %s", rack, fault);
		return CTL_USAGE;
	}
	if (!copy_parse(a->operands[2], &change->instance)) return CTL_USAGE;
	if (rack != NULL) {
		free(change->instance.rack);
		change->instance.rack = xstrdup(rack);
	}
	json_t *address = replica_address_json(&change->instance.endpoint);
	change->command = a->command;
	change->server = s.replicas_of = a->operands[1];
	change->address = s.copy = json_string_value(address);
	s.pool = a->operands[0];
	s.fn = replica_text;
	s.ctx = change;
	s.wait = args_option(a, "wait") != NULL;
	const enum ctl_exit e = spec_change(change->ctl, &s);
	json_decref(address);
	replica_spec_fini(&change->instance);
	return e;
}

/* --- add ----------------------------------------------------------------------------------- */

static enum ctl_exit add_plan(const struct replica_change *change, const struct pool_view *now,
			      struct server_spec *s)
{
	const struct pool_spec *pool = now->spec->pool;
	for (uint32_t i = 0; i < pool->server_count; i++) {
		if (server_instance_index(&pool->servers[i], &change->instance.endpoint) < 0)
			continue;
		ctl_say("%s: %s is an address of %s already", now->name, change->address,
			pool->servers[i].ring_name);
		return CTL_REFUSED;
	}
	s->replicas.items[s->replicas.count++] = change->instance;
	/* Check the new replica only in a Redis pool. memcached cannot have replicas: the
	 * validation of the spec refuses them later, and explains why. */
	return pool->protocol == PROTOCOL_REDIS ? replica_guard_new(now, s, s->replicas.count)
						: CTL_OK;
}

static enum ctl_exit add_run(struct ctl *c, const struct args *a)
{
	struct replica_change change = { .ctl = c, .plan = add_plan };
	return replica_run(
	    a, &change,
	    (struct spec_change){ .done = "replica added", .copies_of = a->operands[1] });
}

static const struct ctl_option add_options[] = {
	{ "rack", 0, "RACK", "the rack of the new replica" },
	{ "wait", 'w', NULL, "wait until the replica is in sync" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_replica_add = {
	.name = "replica add",
	.operands = "POOL NAME HOST:PORT",
	.help = "add a replica to a Redis server",
	.more =
	    "The Redis at HOST:PORT must be empty, or an instance of the server NAME. No key "
	    "changes\n"
	    "its server. With `promoted_by: sentinel` or `other` the address is only listed: you\n"
	    "set up its replication.\n",
	.least = 3,
	.most = 3,
	.first = OPERAND_POOL,
	.writes = true,
	.options = add_options,
	.run = add_run,
};

/* --- remove -------------------------------------------------------------------------------- */

static bool is_primary(const struct replica_change *change, const char *pool)
{
	struct arena a = { 0 };
	struct shard_status report;
	replica_watch_read(change->ctl, &a, pool, change->server, &report);
	const bool is = text_eq(report.primary, change->address);
	arena_fini(&a);
	return is;
}

static enum ctl_exit remove_plan(const struct replica_change *change, const struct pool_view *now,
				 struct server_spec *s)
{
	const bool is_coordinated = pool_is_coordinated(now->spec->pool);
	int index = server_instance_index(s, &change->instance.endpoint);
	if (index < 0) {
		ctl_say("%s: %s is not an address of %s", now->name, change->address,
			change->server);
		return CTL_REFUSED;
	}
	if (s->replicas.count == 0) {
		ctl_say("%s: %s is the primary of %s, and its only address. %s", now->name,
			change->address, change->server,
			view_has_dns(now)
			    ? "To remove the server, take it out of DNS"
			    : ADVISE(REMOVE_SERVER, .pool = now->name, .server = change->server));
		return CTL_REFUSED;
	}
	/* The primary must not be removed. If the coordinator manages the replicas,
	 * replica_guard_spec() enforces this rule. That function reads the coordinator's record of
	 * the primary, which is more up to date than the status report. For all other pools, check
	 * the status report here. */
	if (!is_coordinated && is_primary(change, now->name)) {
		ctl_say("%s: %s is the primary of %s: first let another instance take over",
			now->name, change->address, change->server);
		return CTL_REFUSED;
	}
	if (index == 0) { /* the first replica takes over as the server's main address */
		s->name = s->ring_name;
		s->endpoint = s->replicas.items[0].endpoint;
		s->rack = s->replicas.items[0].rack;
		index = 1;
	}
	for (uint32_t i = (uint32_t)index; i < s->replicas.count; i++)
		s->replicas.items[i - 1] = s->replicas.items[i];
	s->replicas.count--;
	return CTL_OK;
}

static enum ctl_exit remove_run(struct ctl *c, const struct args *a)
{
	struct replica_change change = { .ctl = c, .plan = remove_plan };
	return replica_run(a, &change, (struct spec_change){ .done = "replica removed" });
}

static const struct ctl_option remove_options[] = { WAIT_OPTION, { NULL, 0, NULL, NULL } };

const struct ctl_command cmd_replica_remove = {
	.name = "replica remove",
	.operands = "POOL NAME HOST:PORT",
	.help = "remove a replica from a Redis server",
	.more = "The primary cannot be removed: promote another instance first. The removed Redis "
		"keeps\n"
		"the keys that it has.\n",
	.least = 3,
	.most = 3,
	.first = OPERAND_POOL,
	.writes = true,
	.options = remove_options,
	.run = remove_run,
};
