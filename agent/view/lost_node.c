#include "agent/view/lost_node.h"

#include "common/base/clock.h"
#include "common/base/kubernetes.h"
#include "common/model/pool/advice.h"

enum { LONG_MS = 30000 }; /* a pod that merely restarts is usually back within this time */

static bool is_long_ago(json_int_t since_ms)
{
	return since_ms > 0 && since_ms <= (json_int_t)(clock_wall_us() / 1000) - LONG_MS;
}

/* The next three functions each return the address of a Redis that has been silent for LONG_MS, or
 * NULL. A server that replies with an error does not count, because its Kubernetes node must be
 * alive. */

static const char *silent_instance(const struct pool_status *p)
{
	array_each (shard, p->shards)
		array_each (i, shard->instances)
			if (is_long_ago(i->failing_since_ms) &&
			    fault_quoted_in(i->problem) == FAULT_NONE)
				return i->address;
	return NULL;
}

static const char *silent_server(const struct pool_status *p)
{
	array_each (fault, p->faults) {
		const enum fault f = fault_by_name(fault->error);
		if ((f == FAULT_UNREACHABLE || f == FAULT_TIMEOUT) && is_long_ago(fault->since_ms))
			return text_or(fault->instance, fault->address);
	}
	return NULL;
}

static const char *silent_ejected_server(const struct pool_status *p)
{
	array_each (e, p->ejected)
		if (is_long_ago(e->since_ms) && !e->by_hand && !e->returning && !e->quarantined &&
		    fault_of_probe(e->why) == FAULT_NONE)
			return e->address;
	return NULL;
}

void lost_node_warn(struct arena *a, struct pool_status *p)
{
	if (!p->tree.is_storage || !kubernetes_is_in_pod()) return;
	const char *address = silent_instance(p);
	if (address == NULL) address = silent_server(p);
	if (address == NULL) address = silent_ejected_server(p);
	if (address != NULL)
		texts_printf(a, &p->warnings, "%s", ADVISE(TAINT_NODE, .address = address));
}
