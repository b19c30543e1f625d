#include "agent/change/old_agents.h"

#include <stdio.h>

#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"

/* once the list of names is this long, further programs are only counted */
enum { NAMES_BYTES = 90 };

/* Add a program to the list. `proxy` is NULL for the agent itself. */
static void add_program(struct old_agents *f, const char *agent, const char *proxy)
{
	if (f->names.n >= NAMES_BYTES) {
		f->unnamed++;
		return;
	}
	if (f->names.n > 0) scratch_puts(&f->names, SLICE(", "));
	if (proxy) scratch_printf(&f->names, "proxy %.30s of ", proxy);
	scratch_printf(&f->names, "agent %.40s", agent);
}

/* A setting that release 0.2.0 does not know, or NULL. */
static const char *newest_setting(const struct pool_spec *p)
{
	if (pool_is_cluster(p)) return "distribution: redis_cluster";
	if (p->local_cache.memory_bytes > 0) return "local_cache";
	if (p->keys_together != KEYS_TOGETHER_SERVER) return "keys_together";
	if (p->write_extra_ms > 0) return "write_extra_ms";
	if (p->sentinel_password_file) return "sentinel_auth.password_file";
	return p->sentinel_password_env ? "sentinel_auth.password_env" : NULL;
}

static bool has_arm_hash(const struct pool_spec *p)
{
	return hash_kind_on_x86(p->hash) != p->hash;
}

static bool gains_hangup(const struct pool_spec *p, const struct pool_spec *in_force)
{
	return p->gutter_on_hangup && (in_force == NULL || !in_force->gutter_on_hangup);
}

/* Returns a setting of ring format 6 or 7 that this change switches on, or NULL. Old programs
 * simply ignore these settings, so only the change that switches one on is checked. If every change
 * were checked, and a host with old programs joined later, that host would block all edits of the
 * pool. */
static const char *gained_setting(const struct pool_spec *p, const struct pool_spec *in_force)
{
	if (gains_hangup(p, in_force)) return "gutter_on_hangup";
	if (p->gutter_ms > 0 && (in_force == NULL || in_force->gutter_ms == 0)) return "gutter_ms";
	if (p->broadcast_scripts && (in_force == NULL || !in_force->broadcast_scripts))
		return "broadcast_scripts";
	return NULL;
}

struct old_agents old_agents_for(const struct pool_spec *p, const struct pool_spec *in_force)
{
	if (pool_is_single(p)) return (struct old_agents){ .format = RING_BODY_FORMAT_SINGLE };
	if (gains_hangup(p, in_force))
		return (struct old_agents){ .format = RING_BODY_FORMAT_HANGUP };
	if (gained_setting(p, in_force))
		return (struct old_agents){ .format = RING_BODY_FORMAT_GUTTER };
	const uint32_t format = has_arm_hash(p)	    ? RING_BODY_FORMAT_ARM
				: newest_setting(p) ? RING_BODY_FORMAT_OPTIONS
						    : RING_BODY_FORMAT_REPLICAS;
	return (struct old_agents){ .format = format };
}

const char *old_agents_setting(const struct pool_spec *p, const struct pool_spec *in_force)
{
	if (pool_is_single(p)) return "distribution: single";
	if (gained_setting(p, in_force)) return gained_setting(p, in_force);
	if (has_arm_hash(p)) return hash_kind_name(p->hash);
	if (newest_setting(p)) return newest_setting(p);
	if (pool_replication_setting(p)) return pool_replication_setting(p);
	if (p->distribution == RING_DYNOMITE) return "distribution: dynomite";
	return p->filling ? "filling" : NULL;
}

void old_agents_judge(struct old_agents *f, const char *agent, struct slice registration)
{
	json_t *doc = json_loadb(registration.p, registration.n, 0, NULL), *proxy;
	size_t i;
	/* Skip an empty registration, because it is about to be deleted. */
	if (json_object_size(doc) > 0 &&
	    json_integer_value(json_object_get(doc, "ring_format")) < f->format)
		add_program(f, agent, NULL);
	json_array_foreach (json_object_get(doc, "proxies"), i, proxy) {
		const json_t *format = json_object_get(proxy, "ring_format");
		const char *name = json_string_value(json_object_get(proxy, "name"));
		/* Skip a proxy without a format. The agent reports a proxy's format only after it
		 * has talked to that proxy. */
		if (name && json_is_integer(format) && json_integer_value(format) < f->format)
			add_program(f, agent, name);
	}
	json_decref(doc);
}

void old_agents_explain(const struct old_agents *f, const char *setting, struct err_at *out)
{
	char more[32] = "";
	if (f->unnamed > 0) snprintf(more, sizeof(more), " and %u more", f->unnamed);
	snprintf(out->where, sizeof(out->where), "%s", setting);
	snprintf(out->why, sizeof(out->why),
		 "too old for '%s': %.*s%s. Upgrade them, or deregister hosts that are gone",
		 setting, (int)f->names.n, f->names.p, more);
}

void old_agents_fini(struct old_agents *f)
{
	scratch_fini(&f->names);
}
