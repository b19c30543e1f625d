#include "common/model/status/host_status.h"

#include "common/model/status/cluster_report.h"

/* clang-format off */
#define SELF struct registered_proxy
static const struct schema registered_proxy_schema = SCHEMA(
	MEMBER(name),
	MEMBER(pid),
	MEMBER(version),
	MEMBER(release, .if_empty = AS_NULL),
	MEMBER(state),
	MEMBER(error, .if_empty = AS_NULL),
	MEMBER(listens),
	MEMBER(routed, .if_empty = OMITTED),
	MEMBER(lag));
#undef SELF

#define SELF struct dead_proxy
static const struct schema dead_proxy_schema = SCHEMA(
	MEMBER_DOCUMENT(document), MEMBER(name), MEMBER(since_ms, .key = "since"), MEMBER(lock));
#undef SELF

#define SELF struct host_reports
static const struct schema host_reports_schema = SCHEMA(
	MEMBER(faults, .if_empty = OMITTED),
	MEMBER(dns_warnings, .if_empty = OMITTED),
	MEMBER(keys_by_chance, .if_empty = OMITTED),
	MEMBER(concatenating_scripts, .if_empty = OMITTED),
	MEMBER_LIST_OF(dead_proxies, dead_proxy, .if_empty = OMITTED),
	MEMBER(restarts, .if_empty = OMITTED),
	MEMBER(slow_servers, .if_empty = OMITTED),
	/* Each host has nearly the same map, and the pool shows the best one. */
	MEMBER(clusters, .is_private = true));
#undef SELF

#define SELF struct host_status
const struct schema host_status_schema = SCHEMA(
	MEMBER(agent),
	MEMBER(live),
	MEMBER(host, .if_empty = AS_NULL),
	MEMBER(rack),
	MEMBER(version, .if_empty = AS_NULL),
	MEMBER(lineage, .if_empty = AS_NULL),
	MEMBER(epoch),
	MEMBER(problem, .if_empty = AS_NULL),
	MEMBER(nanny),
	MEMBER(exports, .is_private = true),
	MEMBER_LIST_OF(proxies, registered_proxy),
	MEMBER(stopped, .if_empty = OMITTED),
	MEMBER(deregistered_at_ms, .key = "deregistered_at", .if_empty = OMITTED),
	MEMBER_OF(reports, host_reports, .key = WHOLE_VALUE));
#undef SELF
/* clang-format on */

struct host_status host_status_read(struct arena *a, const json_t *registration)
{
	struct host_status host = { 0 };
	READ_AS(host_status, a, registration, &host);
	return host;
}

bool host_may_use(const struct host_status *host, const char *pool)
{
	array_each (proxy, host->proxies)
		if (array_find(proxy->listens, pool) != NULL ||
		    array_find(proxy->routed, pool) != NULL)
			return true;
	return false;
}

uint32_t hosts_count_users(struct host_statuses hosts, const char *pool)
{
	uint32_t count = 0;
	array_each (host, hosts) count += host->live && host_may_use(host, pool);
	return count;
}

bool host_exports(const struct host_status *host, const char *pool)
{
	return json_object_get(host->exports, "*") != NULL ||
	       json_object_get(host->exports, pool) != NULL;
}

json_t *hosts_cluster_report(struct arena *a, struct host_statuses hosts, const char *pool)
{
	struct cluster_report best = { 0 };
	json_t *troubled = arena_hold(a, json_array());
	array_each (host, hosts) {
		struct cluster_report own = { 0 };
		READ_AS(cluster_report, a, json_object_get(host->reports.clusters, pool), &own);
		if (own.document == NULL) continue;
		if (best.document == NULL || cluster_report_is_better(&own, &best)) best = own;
		const struct troubled_host entry = { host->agent, own.has_map, own.trouble };
		if (text_is_set(own.trouble))
			json_array_append_new(troubled, JSON_OF(troubled_host, &entry));
	}
	json_t *out = arena_hold(a, json_copy(best.document));
	json_object_set(out, "troubled_hosts", troubled);
	return out;
}
