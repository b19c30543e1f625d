#include "agent/ctl/split/instance_check.h"

#include "agent/ctl/backup/calls.h"
#include "agent/promote/rights.h"
#include "agent/promote/split_survey.h"
#include "agent/view/out.h"
#include "agent/view/replica_status.h"
#include "common/model/usage/figure.h"
#include "common/proto/redis/redis_replies.h"

static void read_rights(struct store_link *l, const char *user, struct instance *out)
{
	struct batch questions = { 0 };
	struct slice words[8];
	rights_ask(user, &questions);
	struct slice rest = scratch_slice(&questions.bytes);
	for (uint32_t row = 0; row < questions.count; row++) {
		size_t count = 0;
		for (struct slice command = resp_elements(resp_next_value(&rest));
		     command.n > 0 && count < sizeof(words) / sizeof(*words);)
			words[count++] = resp_text(resp_next_value(&command));
		if (!rights_read(row, try_words(l, words, count), out->forbidden)) break;
	}
	batch_fini(&questions);
}

static struct instance *read_instance(struct calls *calls, struct store_link *l,
				      const char *address, const char *user)
{
	struct instance *out = arena_new(&calls->arena, struct instance);
	*out = (struct instance){ .is_answering = true };
	instance_set_address(out, address);
	replica_view_read_config(&out->view,
				 call_command(l, SLICE("CONFIG"), SLICE("GET"), SLICE("*")));
	replica_view_read_info(&out->view, call_command(l, SLICE("INFO")));
	read_rights(l, user, out);
	return out;
}

/* A server without ACL DRYRUN answers with an error, and is believed to allow it. */
static bool forbids_flush(struct store_link *l, const char *user)
{
	return slice_begins(
	    try_command(l, SLICE("ACL"), SLICE("DRYRUN"), slice_of(user), SLICE("FLUSHDB")),
	    SLICE("$"));
}

static void check_primary(struct calls *calls, struct store_link *l, const struct instance *primary,
			  struct split_survey *survey)
{
	char why[REPORT_WHY_SIZE];
	split_survey_read_info(survey, call_command(l, SLICE("INFO")));
	split_survey_read_clients(survey, call_command(l, SLICE("CLIENT"), SLICE("LIST")));
	if (calls_failed(calls)) return;
	if (survey->database >= primary->view.traits.database_count)
		links_fail(&calls->links, "its server has only the databases 0 to %llu",
			   (unsigned long long)primary->view.traits.database_count - 1);
	else if (primary->forbidden[0] != '\0')
		links_fail(&calls->links, "%s forbids %s", primary->address, primary->forbidden);
	else if (!split_survey_has_only_proxies(survey, why)) links_fail(&calls->links, "%s", why);
}

static void check_new(struct calls *calls, const struct instance *primary,
		      const struct spec *target, const char *user)
{
	const struct server_spec *server = target->pool->servers;
	struct texts processes = { 0 };
	struct pool_spec in_database_0 = *target->pool;
	in_database_0.redis_db = 0; /* too few databases have a message of their own */
	for (uint32_t i = 0; i < server_instance_count(server) && !calls_failed(calls); i++) {
		const struct replica_spec spec = server_instance_at(server, i);
		char address[INSTANCE_ADDRESS_SIZE], why[REPORT_WHY_SIZE];
		instance_address_of(&spec.endpoint, address);
		struct store_link *l = calls_open(calls, &in_database_0, server, address);
		const struct instance *instance = read_instance(calls, l, address, user);
		if (calls_failed(calls)) return;
		if (array_find(processes, instance->view.role.process) != NULL)
			links_fail(&calls->links, "%s is the same Redis as another instance",
				   address);
		else if (server_instance_count(server) == 1 &&
			 replica_view_is_detached(&instance->view))
			links_fail(&calls->links,
				   "%s starts as a replica, which only suits a pool with replicas. "
				   "Remove `replicaof` from its file, and restart it",
				   address);
		else if (forbids_flush(l, user))
			links_fail(&calls->links, "%s forbids FLUSHDB", address);
		else if (!split_survey_admits(primary, instance, target->moving.accept_worse, why))
			links_fail(&calls->links, "%s", why);
		texts_add(&calls->arena, &processes, instance->view.role.process);
	}
}

enum ctl_exit instances_check(struct ctl *c, const struct pool_view *source,
			      const struct spec *target)
{
	const struct pool_spec *ring = view_pool(source);
	const char *user = text_or(credentials_of(ring, ring->servers).user, "default");
	struct split_survey survey = { .database = target->pool->redis_db };
	struct calls calls;
	calls_init(&calls);
	struct arena *a = &calls.arena;
	const struct shard_statuses shards = replica_status(c->client, a, source);
	const struct shard_status *shard = array_find(shards, ring->servers->ring_name);
	struct store_link *l = calls_open_primary(&calls, ring, ring->servers, shard);
	const char *address = shard != NULL ? text_or(shard->primary, "")
					    : instance_address(a, &ring->servers->endpoint);
	const struct instance *primary = read_instance(&calls, l, address, user);
	check_primary(&calls, l, primary, &survey);
	if (forbids_flush(l, user)) links_fail(&calls.links, "%s forbids FLUSHDB", address);
	check_new(&calls, primary, target, user);
	if (!calls_failed(&calls))
		out_note("database %u has %llu keys. Until the switch, each new instance holds all "
			 "databases: %s",
			 survey.database, (unsigned long long)survey.key_count,
			 figure_bytes((double)primary->view.used_bytes).text);
	return calls_fini(&calls, arena_printf(a, "%s is not split", source->name), CTL_REFUSED);
}
