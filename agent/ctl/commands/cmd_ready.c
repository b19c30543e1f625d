/* cmd_ready.c - twinringctl replica ready, replica protected: yes/no checks for readiness probes
 * and scripts.
 *
 * An instance is a primary or a replica of one Redis server. For each server, the coordinator keeps
 * two things in the tree: a "report" on the state of each instance, and a "record" that names the
 * primary and its replicas. Each instance has a key, the "label", that names the instance's pool
 * and server. */
#include <stdio.h>

#include "agent/ctl/args.h"
#include "agent/ctl/cluster_guard.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/spec/replica_guard.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/view/out.h"
#include "agent/view/redis_query.h"
#include "agent/view/replica_status.h"
#include "common/base/clock.h"
#include "common/model/pool/replication.h"

enum { CHECK_MS = 200, LINE_US = 5000000, ANSWER_SIZE = 1000 };

#define SAY(text, ...) snprintf(text, ANSWER_SIZE, __VA_ARGS__)

/* One of the two checks. Returns CTL_OK for yes, or CTL_FAILED for no. In both cases `text` gets an
 * explanation. */
typedef enum ctl_exit (*question_fn)(struct ctl *c, const struct args *a, char *text);

/* What the tree says of one server. */
struct known_server {
	const struct pool_spec *ring;
	const struct server_spec *spec;
	const struct shard_status *report; /* NULL if the server has no replicas */
	bool has_record;
	struct primary_record record;
};

static void read_server(struct ctl *c, const char *pool, struct shard_statuses reports,
			struct known_server *s)
{
	s->report = array_find(reports, s->spec->ring_name);
	s->has_record = s->report != NULL && pool_is_coordinated(s->ring) &&
			replica_guard_read_record(c, pool, s->spec->ring_name, &s->record);
}

/* --- one instance -------------------------------------------------------------------------- */

/* Returns the report's entry for the instance at `address`, or an empty one. */
static const struct instance_status *reported_instance(const struct shard_status *report,
						       const char *address)
{
	static const struct instance_status none = { 0 };
	const struct instance_status *found =
	    report != NULL ? array_find(report->instances, address) : NULL;
	return found != NULL ? found : &none;
}

static bool serves(const struct known_server *s, const struct redis_query *query,
		   const char *address)
{
	if (!query->role.is_master || redis_query_is_loading(query)) return false;
	if (s->report == NULL) return true;
	if (!pool_is_coordinated(s->ring)) return text_eq(s->report->primary, address);
	return redis_role_is_labelled_primary(&query->role, &query->label) &&
	       (!s->has_record || query->label.term > s->record.term ||
		strcmp(s->record.primary.process, query->role.process) == 0);
}

/* True if the instance is a replica that is in sync. `instance` is its entry in the coordinator's
 * report. `query` is the instance's own reply. Both must agree, because the instance may have
 * restarted since the report. */
static bool is_in_step(const struct known_server *s, const struct redis_query *query,
		       const struct instance_status *instance)
{
	if (!text_eq(instance->role, "replica") || !query->role.is_linked) return false;
	if (!pool_is_coordinated(s->ring)) return true;
	const struct follower_entry *follower =
	    s->has_record ? primary_record_follower(&s->record, instance->address) : NULL;
	return follower != NULL && !s->record.alone &&
	       strcmp(follower->process, query->role.process) == 0;
}

enum readiness { NOT_READY, READY_PRIMARY, READY_REPLICA };

static enum readiness judge_instance(const struct known_server *s, const struct redis_query *query,
				     char *text)
{
	json_t *name = replica_address_json(&query->endpoint);
	const char *address = json_string_value(name), *server = s->spec->ring_name;
	const struct instance_status *instance = reported_instance(s->report, address);
	const char *problem = text_or(instance->problem, "");
	enum readiness readiness = NOT_READY;
	if (query->info == NULL) {
		SAY(text, "%s does not answer: %s", address, query->why);
	} else if (serves(s, query, address)) {
		readiness = READY_PRIMARY;
		SAY(text, "%s is the primary of %s", address, server);
	} else if (is_in_step(s, query, instance)) {
		readiness = READY_REPLICA;
		SAY(text, "%s is a replica of %s, and is in sync", address, server);
	} else {
		SAY(text, "%s is neither the primary of %s nor in sync%s%s", address, server,
		    *problem != '\0' ? ": " : "", problem);
	}
	json_decref(name);
	return readiness;
}

/* Returns the current ring for index 0, and the next ring of a transition for index 1. Returns NULL
 * if there is no such ring. Callers search both rings, because a joining or leaving server is in
 * only one. */
static const struct pool_spec *ring_at(const struct pool_view *v, int index)
{
	if (index == 0) return view_pool(v);
	return index == 1 && v->next != NULL ? v->next->pools : NULL;
}

static bool find_instance(const struct pool_view *v, const struct endpoint *at,
			  struct known_server *out)
{
	for (int r = 0; (out->ring = ring_at(v, r)) != NULL; r++) {
		for (uint32_t i = 0; i < out->ring->server_count; i++) {
			out->spec = &out->ring->servers[i];
			if (server_instance_index(out->spec, at) >= 0) return true;
		}
	}
	return false;
}

static enum ctl_exit ask_with_tree(struct ctl *c, const struct pool_view *v,
				   struct redis_query *query, char *text)
{
	struct known_server s = { 0 };
	if (!find_instance(v, &query->endpoint, &s) || s.ring->protocol != PROTOCOL_REDIS) {
		SAY(text, "no Redis server in force has this address");
		return CTL_FAILED;
	}
	struct arena a = { 0 };
	const struct shard_statuses reports = replica_status(c->client, &a, v);
	read_server(c, v->name, reports, &s);
	query->server = s.spec;
	redis_query_all(s.ring, query, 1);
	const enum readiness readiness = judge_instance(&s, query, text);
	arena_fini(&a);
	return readiness != NOT_READY ? CTL_OK : CTL_FAILED;
}

/* Check an instance while the tree is unreachable. Proxies keep using the primary during such an
 * outage, so an instance is ready if its label says that it is the primary. No password is sent,
 * because the password is in the tree. */
static enum ctl_exit ask_without_tree(const char *pool, struct redis_query *query, char *text)
{
	static const struct pool_spec no_pool = { 0 };
	static const struct server_spec no_server = { 0 };
	query->server = &no_server;
	redis_query_all(&no_pool, query, 1);
	if (!redis_role_is_labelled_primary(&query->role, &query->label) ||
	    strcmp(query->label.pool, pool) != 0)
		return CTL_AWAY;
	SAY(text, "by its label, this Redis is the primary of %s", query->label.server);
	return CTL_OK;
}

static enum ctl_exit ask_ready(struct ctl *c, const struct args *a, char *text)
{
	struct replica_spec instance;
	struct pool_views views;
	if (!copy_parse(a->operands[1], &instance)) return CTL_USAGE;
	struct redis_query query = { .endpoint = instance.endpoint };
	enum ctl_exit e = views_read(c, a->operands[0], VIEW_STATE, &views);
	if (e == CTL_OK) e = cluster_guard(a->command, views.items);
	if (e == CTL_OK) e = ask_with_tree(c, views.items, &query, text);
	else if (e == CTL_AWAY) e = ask_without_tree(a->operands[0], &query, text);
	redis_query_fini(&query);
	views_fini(&views);
	replica_spec_fini(&instance);
	return e;
}

/* --- servers ------------------------------------------------------------------------------- */

/* True if the coordinator reports the server as protected, and the instances confirm that. The
 * function queries each instance that the report lists as primary or as in sync. */
static bool is_protected(const struct known_server *s, char *text)
{
	struct redis_query queries[REPLICAS_MAX + 1] = { 0 };
	char why[ANSWER_SIZE];
	uint32_t count = 0;
	bool is = s->report != NULL && s->report->is_protected;
	SAY(why, "%s", s->report != NULL ? s->report->why : "it has no replicas");
	for (uint32_t i = 0; is && i < server_instance_count(s->spec); i++) {
		const struct endpoint endpoint = server_instance_at(s->spec, i).endpoint;
		json_t *address = replica_address_json(&endpoint);
		const char *role = reported_instance(s->report, json_string_value(address))->role;
		if (text_eq(role, "primary") || text_eq(role, "replica"))
			queries[count++] =
			    (struct redis_query){ .server = s->spec, .endpoint = endpoint };
		json_decref(address);
	}
	if (count > 0) redis_query_all(s->ring, queries, count);
	for (uint32_t i = 0; i < count; i++) {
		is = is && judge_instance(s, &queries[i], why) != NOT_READY;
		redis_query_fini(&queries[i]);
	}
	if (!is) SAY(text, "%.100s is not protected: %.800s", s->spec->ring_name, why);
	return is;
}

/* Check whether the server `name` is protected. If `name` is NULL, check all servers that have
 * replicas. */
static enum ctl_exit judge_servers(struct ctl *c, const struct pool_view *v, const char *name,
				   char *text)
{
	struct arena a = { 0 };
	const struct shard_statuses reports = replica_status(c->client, &a, v);
	struct known_server s = { 0 };
	bool has_any = false, all = true;
	for (int r = 0; (s.ring = ring_at(v, r)) != NULL; r++) {
		for (uint32_t i = 0; all && i < s.ring->server_count; i++) {
			s.spec = &s.ring->servers[i];
			if (name != NULL ? strcmp(name, s.spec->ring_name) != 0
					 : !server_is_replicated(s.ring, s.spec))
				continue;
			has_any = true;
			read_server(c, v->name, reports, &s);
			all = is_protected(&s, text);
		}
	}
	arena_fini(&a);
	if (!has_any && name != NULL) SAY(text, "no server '%s' is in force", name);
	else if (!has_any) SAY(text, "no server with replicas is in force");
	else if (all)
		SAY(text, "%s is protected", name != NULL ? name : "each server with replicas");
	return has_any && all ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit ask_protected(struct ctl *c, const struct args *a, char *text)
{
	struct pool_views views;
	enum ctl_exit e = views_read(c, a->operands[0], VIEW_STATE, &views);
	if (e == CTL_OK) e = cluster_guard(a->command, views.items);
	if (e == CTL_OK)
		e = judge_servers(c, views.items, a->count > 1 ? a->operands[1] : NULL, text);
	views_fini(&views);
	return e;
}

/* --- the commands -------------------------------------------------------------------------- */

/* Run the check `ask`, and print the result. With --wait, repeat it until the answer is yes. With
 * --json, the answer goes into the JSON field named `key`. */
static enum ctl_exit answer(struct ctl *c, const struct args *a, question_fn ask, const char *key)
{
	const bool waits = args_option(a, "wait") != NULL;
	const char *pool = a->operands[0];
	uint64_t told_us = clock_now_us();
	char text[ANSWER_SIZE];
	enum ctl_exit e = CTL_OK;
	if (waits) follow_begin();
	do {
		text[0] = '\0';
		e = ask(c, a, text);
		text_make_valid(text);
		if (e == CTL_OK || (text[0] == '\0' && !follow_goes_on(c, e))) break;
		if (!waits || text[0] == '\0' || clock_now_us() - told_us < LINE_US) continue;
		out_note("%s: waiting: %s", pool, text);
		told_us = clock_now_us();
	} while (waits && follow_wait(c, CHECK_MS));
	if (text[0] == '\0') return e;
	if (c->json)
		out_json(json_pack("{s:s, s:b, s:s}", "pool", pool, key, e == CTL_OK, "why", text));
	else out_line("%s: %s", pool, text);
	return e;
}

static enum ctl_exit ready_run(struct ctl *c, const struct args *a)
{
	return answer(c, a, ask_ready, "ready");
}

static enum ctl_exit protected_run(struct ctl *c, const struct args *a)
{
	return answer(c, a, ask_protected, "protected");
}

static const struct ctl_option wait_options[] = {
	{ "wait", 'w', NULL, "wait until the answer is yes, without a limit" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_replica_ready = {
	.name = "replica ready",
	.operands = "POOL HOST:PORT",
	.help = "say whether one instance of a Redis server is ready",
	.more =
	    "Exits with 0 for a primary that serves, also without a replica, and for a replica\n"
	    "that is in sync; else with 1. Write the address as the spec has it.\n",
	.least = 2,
	.most = 2,
	.first = OPERAND_POOL,
	.options = wait_options,
	.run = ready_run,
};

const struct ctl_command cmd_replica_protected = {
	.name = "replica protected",
	.operands = "POOL [NAME]",
	.help = "say whether replicas protect a server",
	.more = "Exits with 0 if the primary of NAME can fail now without a loss; else with 1.\n"
		"Without NAME that must be true for each server with replicas.\n",
	.least = 1,
	.most = 2,
	.first = OPERAND_POOL,
	.options = wait_options,
	.run = protected_run,
};
