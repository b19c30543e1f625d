#include "common/model/status/pool_status.h"

#include "common/model/pool/advice.h"
#include "common/model/pool/origin.h"

const char *const spec_state_words[] = {
	[SPEC_OK] = "ok",
	[SPEC_MOVING] = "moving",
	[SPEC_WAITING] = "waiting",
	[SPEC_PENDING] = "pending",
	[SPEC_UNDONE] = "undone",
	[SPEC_NEW] = "new",
	[SPEC_REJECTED] = "rejected",
	[SPEC_BROKEN] = "broken",
	[SPEC_MISSING] = "no spec",
	NULL,
};

/* clang-format off */
#define SELF struct spec_problem
const struct schema spec_problem_schema = SCHEMA(MEMBER(where), MEMBER(why));
#undef SELF

#define SELF struct server_vote
const struct schema server_vote_schema = SCHEMA(
	MEMBER_DOCUMENT(document),
	MEMBER(server), MEMBER(agent), MEMBER(address), MEMBER(why),
	MEMBER(since_ms, .key = "since", .is_figure = true),
	MEMBER(untested), MEMBER(presumed), MEMBER(brief), MEMBER(brief_redis));
#undef SELF

#define SELF struct server_text
static const struct schema server_text_schema = SCHEMA(MEMBER(text, .key = WHOLE_VALUE));
#undef SELF

#define SELF struct server_time
static const struct schema server_time_schema = SCHEMA(MEMBER(at_ms, .key = WHOLE_VALUE));
#undef SELF

#define SELF struct ejected_server
static const struct schema ejected_server_schema = SCHEMA(
	MEMBER(server),
	MEMBER(address, .if_empty = AS_NULL),
	MEMBER(since_ms, .key = "since"),
	MEMBER(until_ms, .key = "until", .if_empty = AS_NULL),
	MEMBER(why, .if_empty = AS_NULL),
	MEMBER(reason, .if_empty = AS_NULL),
	MEMBER(by_hand),
	MEMBER(quarantined),
	MEMBER(returning),
	MEMBER(outlook, .if_empty = OMITTED),
	MEMBER(meanwhile),
	MEMBER(keys_fail),
	MEMBER(help, .if_empty = OMITTED));
#undef SELF

#define SELF struct next_ejection
static const struct schema next_ejection_schema = SCHEMA(
	MEMBER(at_ms, .key = "at", .if_empty = AS_NULL),
	MEMBER(stays_because, .if_empty = AS_NULL));
#undef SELF

#define SELF struct tree_facts
static const struct schema tree_facts_schema = SCHEMA(
	MEMBER(spec_version), MEMBER(applied_version), MEMBER(epoch), MEMBER(step),
	MEMBER(ring, .if_empty = AS_NULL),
	MEMBER_OF(rejected, spec_problem),
	MEMBER(blocked_on),
	MEMBER(aborted),
	MEMBER(is_storage),
	MEMBER_OF(problem, spec_problem),
	MEMBER(server_problem, .if_empty = AS_NULL),
	MEMBER(spec_in_force), MEMBER(reported_version), MEMBER(is_step_reported),
	MEMBER(pins_pending),
	MEMBER_LIST_OF(votes, server_vote),
	MEMBER_LIST_OF(suspects, server_vote),
	MEMBER(failing_hosts),
	MEMBER_MAP_OF(silent, server_text));
#undef SELF

#define SELF struct pool_status
const struct schema pool_status_schema = SCHEMA(
	MEMBER(pool),
	MEMBER_WORD(state, spec_state_words),
	MEMBER(servers),
	MEMBER(from_file, ONLY_IF(is_from_proxies)),
	MEMBER_OF(tree, tree_facts, .key = WHOLE_VALUE, ONLY_IF(is_from_tree)),
	MEMBER(coordinator_silent, .if_empty = OMITTED),
	MEMBER_OF(transition, transition_status),
	MEMBER_OF(split, split_status, .if_empty = OMITTED),
	MEMBER_LIST_OF(faults, pool_fault),
	MEMBER(failed_percent, .is_figure = true, .if_empty = AS_NULL),
	MEMBER_LIST_OF(ejected, ejected_server),
	MEMBER_MAP_OF(gutter, gutter_status, .if_empty = OMITTED),
	MEMBER(lost_deletes, .if_empty = OMITTED),
	MEMBER_MAP_OF(next_ejections, next_ejection, .if_empty = OMITTED),
	MEMBER(promoted_by, .if_empty = OMITTED),
	MEMBER_MAP_OF(shards, shard_status, .key = "replicated", .if_empty = OMITTED),
	MEMBER_OF(cluster, cluster_report, .if_empty = OMITTED),
	MEMBER(rack, ONLY_IF(is_rack)),
	MEMBER(site, .if_empty = AS_NULL, ONLY_IF(is_rack)),
	MEMBER(filling, ONLY_IF(is_rack)),
	MEMBER_OF(symptoms, pool_symptoms, .key = WHOLE_VALUE),
	MEMBER_MAP_OF(slow_servers, slow_server, .if_empty = OMITTED),
	MEMBER_MAP_OF(restarted, server_time, .if_empty = OMITTED),
	MEMBER(restoring, .if_empty = OMITTED),
	MEMBER(warnings),
	MEMBER(pods, .if_empty = OMITTED),
	MEMBER(helm_release, .if_empty = OMITTED),
	MEMBER_OF(verdict.health, health_summary, .key = "health"));
#undef SELF
/* clang-format on */

const char *pool_status_keys_meanwhile(const struct pool_spec *pool)
{
	switch (pool->failover) {
	case FAILOVER_RING: return "other servers take its keys";
	case FAILOVER_ERROR:
		return pool->rack != NULL ? "requests for its keys work only if other racks suffice"
					  : "clients get errors for its keys";
	case FAILOVER_POOL: return "another pool takes its keys";
	}
	return "";
}

void pool_status_set_origin(struct arena *a, struct pool_status *p, const json_t *origins)
{
	p->pods = arena_hold(a, json_incref(origins_pods(origins, p->pool)));
	p->helm_release =
	    arena_text(a, text_or(origins_release(origins, p->pool), p->helm_release));
}

void pool_status_set_cluster(struct arena *a, struct pool_status *p, const struct pool_spec *pool,
			     const json_t *report)
{
	p->cluster = cluster_report_with_seeds(a, report, pool);
	p->servers = KNOWN(p->cluster->shard_count);
}

void pool_status_set_slow(struct arena *a, struct pool_status *p, const json_t *servers)
{
	const struct slow_servers all = slow_servers_read(a, servers);
	array_each (slow, all)
		if (pool_faults_find(p->faults, slow->server) == NULL &&
		    array_find(p->ejected, slow->server) == NULL)
			*array_add(a, &p->slow_servers) = *slow;
}

/* The reason that the nannies gave for an ejection may quote an error reply. In that case the
 * server is alive, and the operator needs different advice than for a dead server. */
static const char *help_for_ejection(struct arena *a, const struct diagnosis_context *context,
				     const struct ejected_server *e)
{
	const enum fault refusal = fault_of_probe(text_or(e->why, ""));
	struct pool_fault fault = {
		.server = e->server,
		.address = e->address,
		.error = fault_name(refusal != FAULT_NONE ? refusal : FAULT_UNREACHABLE),
	};
	diagnosis_add(a, context, &fault);
	return fault.help;
}

static const char *help_for_split(struct arena *a, const struct diagnosis_context *context,
				  const struct split_status *s)
{
	if (s->phase == SPLIT_KEPT)
		return diagnosis_of_old_keys(a, context, text_or(s->primary, ""),
					     (uint32_t)s->database);
	return split_phase_needs_operator(s->phase)
		   ? arena_text(a, ADVISE(ABORT_SPLIT, .pool = context->name))
		   : NULL;
}

void pool_status_diagnose(struct arena *a, struct pool_status *p,
			  const struct diagnosis_context *context)
{
	if (context->pool != NULL) p->restoring = arena_text(a, context->pool->restoring);
	if (p->split != NULL) p->split->help = help_for_split(a, context, p->split);
	array_each (fault, p->faults) diagnosis_add(a, context, fault);
	array_each (e, p->ejected)
		if (!e->by_hand) e->help = help_for_ejection(a, context, e);
	array_each (shard, p->shards) shard->help = diagnosis_of_shard(a, context, shard);
}
