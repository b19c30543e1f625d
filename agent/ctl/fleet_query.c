#include "agent/ctl/fleet_query.h"

#include "agent/view/local_proxies.h"
#include "agent/view/local_usage.h"
#include "common/base/clock.h"
#include "common/base/memory.h"

enum { AGAIN_US = 300000 };

void fleet_query_paths(const struct ctl *c, const char *socket, struct client_names *out)
{
	if (socket == NULL) {
		proxies_find(c->run_dir, out);
		return;
	}
	*out = (struct client_names){ (char **)xcalloc(1, sizeof(*out->names)), 1 };
	out->names[0] = xstrdup(socket);
}

static size_t host_count(const json_t *doc, const char *list)
{
	return json_array_size(json_object_get(json_object_get(doc, "hosts"), list));
}

enum ctl_exit fleet_query(struct ctl *c, struct fleet_usage *f, json_t **out)
{
	*out = NULL;
	const enum ctl_exit e = ctl_open(c);
	if (e != CTL_OK) return e;
	json_t *own = local_usage_of_host(c->run_dir, USAGE_KEYS_ALL, c->timeout_ms);
	/* Limit the wait, because an agent may not answer. */
	const uint64_t until_us = f->path[0] == '\0' ? clock_now_us() + c->timeout_ms * 500ULL : 0;
	enum store_rc rc = fleet_usage_read(f, c->client, own, out);
	while (host_count(*out, "silent") > 0 && clock_now_us() < until_us &&
	       !follow_is_stopped()) {
		clock_sleep_us(AGAIN_US);
		json_decref(*out);
		rc = fleet_usage_read(f, c->client, own, out);
	}
	json_decref(own);
	if (rc != STORE_OK) return ctl_exit_of(rc, USAGE_ASKED);
	if (f->host == NULL || host_count(*out, "answered") + host_count(*out, "silent") > 0)
		return CTL_OK;
	ctl_say("no agent '%s' is running. `twinringctl proxy list` names the agents", f->host);
	json_decref(*out);
	*out = NULL;
	return CTL_REFUSED;
}
