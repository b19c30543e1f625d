#include "agent/coordinate/old_programs.h"

#include <stdio.h>

#include "common/base/scratch.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"

enum { NAMES_BYTES = 90 }; /* later programs are only counted */

struct findings {
	struct scratch names;
	uint32_t unnamed;
};

/* `proxy`: NULL for the agent itself. */
static void add_program(struct findings *f, const char *agent, const char *proxy)
{
	if (f->names.n >= NAMES_BYTES) {
		f->unnamed++;
		return;
	}
	if (f->names.n > 0) scratch_puts(&f->names, SLICE(", "));
	if (proxy) scratch_printf(&f->names, "proxy %.30s of ", proxy);
	scratch_printf(&f->names, "agent %.40s", agent);
}

static void judge_agent(struct findings *f, const char *agent, struct slice registration)
{
	json_t *doc = json_loadb(registration.p, registration.n, 0, NULL), *proxy;
	size_t i;
	/* An empty registration is about to be deleted. */
	if (json_object_size(doc) > 0 &&
	    json_integer_value(json_object_get(doc, "ring_format")) < RING_BODY_FORMAT)
		add_program(f, agent, NULL);
	json_array_foreach (json_object_get(doc, "proxies"), i, proxy) {
		const json_t *format = json_object_get(proxy, "ring_format");
		const char *name = json_string_value(json_object_get(proxy, "name"));
		/* The agent leaves the format out until it has talked to the proxy. */
		if (name && json_is_integer(format) &&
		    json_integer_value(format) < RING_BODY_FORMAT)
			add_program(f, agent, name);
	}
	json_decref(doc);
}

static void explain(const struct findings *f, const char *setting, struct err_at *out)
{
	char more[32] = "";
	if (f->unnamed > 0) snprintf(more, sizeof(more), " and %u more", f->unnamed);
	snprintf(out->where, sizeof(out->where), "%s", setting);
	snprintf(out->why, sizeof(out->why),
		 "too old for '%s': %.*s%s. Upgrade them, or deregister hosts that are gone",
		 setting, (int)f->names.n, f->names.p, more);
}

enum old_programs old_programs_find(struct mirror *m, const struct pool_spec *wanted,
				    struct err_at *why_out)
{
	struct findings f = { 0 };
	char path[STORE_PATH_MAX];
	if (!pool_replication_setting(wanted)) return OLD_PROGRAMS_NONE;
	const struct mirror_node *agents = mirror_list(m, "agents");
	bool pending = agents->state == MIRROR_PENDING;
	for (uint32_t i = 0; i < agents->count; i++) {
		snprintf(path, sizeof(path), "agents/%.255s", agents->names[i]);
		const struct mirror_node *n = mirror_data(m, path);
		pending |= n->state == MIRROR_PENDING;
		if (n->state == MIRROR_OK) judge_agent(&f, agents->names[i], n->data);
	}
	const bool found = f.names.n > 0;
	if (found && !pending) explain(&f, pool_replication_setting(wanted), why_out);
	scratch_fini(&f.names);
	if (pending) return OLD_PROGRAMS_NOT_READ_YET;
	return found ? OLD_PROGRAMS_FOUND : OLD_PROGRAMS_NONE;
}
