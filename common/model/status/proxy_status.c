#include "common/model/status/proxy_status.h"

#include "common/model/pool/origin.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/transition.h"
#include "common/model/status/traffic.h"

/* clang-format off */
#define SELF struct proxy_report
const struct schema proxy_report_schema = SCHEMA(
	MEMBER(faults), MEMBER(dns_warnings), MEMBER(slow_servers), MEMBER(clusters),
	MEMBER(replicated, .if_empty = OMITTED),
	MEMBER(origins),
	MEMBER(is_dynomite, .if_empty = OMITTED),
	MEMBER(problems, .if_empty = OMITTED));
#undef SELF
/* clang-format on */

/* One pool while it is being filled. */
struct filling {
	struct arena *a;
	const struct proxy_sources *from;
	const struct pool_spec *pool;
	struct pool_traffic traffic;
	struct pool_status *out;
};

static void add_faults(const struct filling *f)
{
	struct fault_report sum = { 0 };
	array_each (proxy, f->from->all) {
		struct fault_report own = { 0 };
		READ_AS(fault_report, f->a, json_object_get(proxy->faults, f->pool->name), &own);
		fault_report_add(f->a, &sum, &own, SIZE_MAX);
	}
	f->out->faults = sum.faults;
	f->out->failed_percent = sum.failed_percent;
	f->out->symptoms = sum.symptoms;
	array_each (fault, f->out->faults) {
		const struct server_spec *s = pool_spec_server(f->pool, fault->server);
		fault->is_new_address =
		    s != NULL && !text_eq(server_address(f->a, s), fault->address);
	}
}

/* A server that the proxies have marked down fails even while no client asks for its keys. */
static void add_marked_down(const struct filling *f, const char *server, const char *address)
{
	const struct pool_fault fault = { .server = server,
					  .address = address,
					  .error = fault_name(FAULT_UNREACHABLE) };
	if (pool_faults_find(f->out->faults, server) == NULL)
		pool_faults_merge(f->a, &f->out->faults, &fault);
}

static void add_server(const struct filling *f, const struct server_spec *s)
{
	const struct server_traffic own = traffic_of_server(f->a, &f->traffic, s->ring_name);
	const struct gutter_news news = { .server = s->ring_name,
					  .waiting_deletes = own.waiting_deletes,
					  .is_away = own.away,
					  .has_lost_deletes = own.keeps_old_values };
	gutter_report_add(f->a, &f->out->gutter, &news);
	if (s->ejected)
		*array_add(f->a, &f->out->ejected) = (struct ejected_server){
			.server = arena_text(f->a, s->ring_name),
			.address = server_address(f->a, s),
			.since_ms = own.ejected_at_us / 1000,
			.outlook =
			    ejection_outlook(f->pool, f->out->from_file, own.ejected_at_us > 0),
			.meanwhile = pool_status_keys_meanwhile(f->pool),
			.keys_fail = f->pool->failover == FAILOVER_ERROR,
		};
	else if (own.marked_down) add_marked_down(f, s->ring_name, server_address(f->a, s));
}

static void add_cluster(const struct filling *f)
{
	json_t *worst = arena_hold(f->a, json_object());
	array_each (proxy, f->from->all) cluster_reports_add(worst, proxy->clusters);
	pool_status_set_cluster(f->a, f->out, f->pool, json_object_get(worst, f->pool->name));
	array_each (shard, f->out->cluster->shards)
		if (traffic_of_server(f->a, &f->traffic, shard->server).marked_down)
			add_marked_down(f, shard->server, shard->server);
}

static int safety_of(const struct shard_status *shard)
{
	return text_is_set(shard->primary) + shard->is_protected;
}

static void add_shards(const struct filling *f)
{
	struct shard_statuses *sum = &f->out->shards;
	array_each (proxy, f->from->all) {
		const struct shard_statuses own =
		    shard_statuses_read(f->a, json_object_get(proxy->replicated, f->pool->name));
		array_each (shard, own) {
			struct shard_status *known = array_find(*sum, shard->server);
			if (known == NULL) *array_add(f->a, sum) = *shard;
			else if (safety_of(shard) < safety_of(known)) *known = *shard;
		}
	}
	if (sum->count > 0) f->out->promoted_by = promoted_by_name(pool_promoted_by(f->pool));
}

static void add_warnings(const struct filling *f)
{
	json_t *slow = arena_hold(f->a, json_object());
	const char *dns = NULL;
	array_each (proxy, f->from->all) {
		slow_servers_add(slow, json_object_get(proxy->slow_servers, f->pool->name), "");
		dns = text_or(
		    json_string_value(json_object_get(proxy->dns_warnings, f->pool->name)), dns);
	}
	pool_status_set_slow(f->a, f->out, slow);
	if (dns != NULL) texts_add(f->a, &f->out->warnings, dns);
}

static void add_advice(const struct filling *f)
{
	const struct proxy_report *own = f->from->own;
	const enum diagnosis_source file =
	    own->is_dynomite ? DIAGNOSIS_OF_DYNOMITE : DIAGNOSIS_IN_FILE;
	const struct diagnosis_context context = {
		.name = f->pool->name,
		.pool = f->pool,
		.next = f->pool->transition != NULL ? f->pool->transition->next : NULL,
		.source = f->out->from_file ? file : DIAGNOSIS_IN_TREE,
		.servers = origins_servers(own->origins, f->pool->name),
		.shards = f->out->shards,
	};
	pool_status_diagnose(f->a, f->out, &context);
	/* The coordinator says what to do about a missing primary. A proxy does not. */
	array_each (shard, f->out->shards) {
		const struct pool_fault *seen = pool_faults_find(f->out->faults, shard->server);
		struct pool_fault silence = { .server = shard->server,
					      .error = fault_name(FAULT_UNREACHABLE) };
		if (text_is_set(shard->primary) || text_is_set(shard->help)) continue;
		diagnosis_add(f->a, &context, &silence);
		shard->help = seen != NULL ? seen->help : silence.help;
	}
}

static struct transition_status *transition_of(struct arena *a, const struct pool_spec *pool)
{
	if (pool->transition == NULL) return NULL;
	struct transition_status *t = arena_new(a, struct transition_status);
	t->is_running = true;
	t->phase = phase_name(pool->transition->rules.phases[0]);
	t->change = server_diff_of(a, pool, pool->transition->next);
	return t;
}

struct pool_status *proxy_status_add_pool(struct fleet_status *fleet,
					  const struct proxy_sources *from,
					  const struct pool_spec *pool)
{
	struct arena *a = &fleet->arena;
	struct pool_status *out = array_add(a, &fleet->pools);
	const struct filling f = { a, from, pool, traffic_of_pool(a, from->traffic, pool->name),
				   out };
	*out = (struct pool_status){ .pool = arena_text(a, pool->name),
				     .state = pool->transition != NULL ? SPEC_MOVING : SPEC_OK,
				     .servers = KNOWN(pool->server_count),
				     .is_from_proxies = true,
				     .from_file = !text_is_set(from->topology->lineage),
				     .transition = transition_of(a, pool) };
	/* With an agent, the coordinator flushes the server, which removes the stale values. */
	if (out->from_file) out->lost_deletes = f.traffic.lost_deletes;
	pool_status_set_origin(a, out, from->own->origins);
	add_faults(&f);
	if (pool_is_cluster(pool)) add_cluster(&f);
	else
		for (uint32_t i = 0; i < pool->server_count; i++) add_server(&f, &pool->servers[i]);
	add_shards(&f);
	add_warnings(&f);
	add_advice(&f);
	return out;
}
