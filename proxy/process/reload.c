#include "proxy/process/reload.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/daemon.h"
#include "common/base/host_limits.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/credentials.h"
#include "common/net/tls.h"
#include "proxy/process/config_watch.h"
#include "proxy/process/dns_servers.h"
#include "proxy/process/life.h"
#include "proxy/process/node_state.h"
#include "proxy/process/options.h"
#include "proxy/process/options_dynomite.h"
#include "proxy/process/publish.h"
#include "proxy/sentinel/service.h"

/* An environment variable, because the files of other proxies have no place for this setting. */
static bool override_shutdown_delay(struct proxy_spec *spec, struct err_at *where_out)
{
	static const char name[] = "TWINRING_SHUTDOWN_DELAY_MS";
	const char *text = getenv(name);
	uint64_t ms;
	if (!text || !text[0]) return true;
	if (slice_number(slice_of(text), &ms) && ms <= NUMBER_MAX) {
		spec->shutdown_delay_ms = (uint32_t)ms;
		return true;
	}
	snprintf(where_out->where, sizeof(where_out->where), "%s", name);
	snprintf(where_out->why, sizeof(where_out->why),
		 "must be a whole number of milliseconds, not '%.40s'", text);
	return false;
}

/* nutcracker clears its umask when it becomes a daemon, so every user can connect. */
static void open_sockets_to_all(struct config *c)
{
	for (uint32_t i = 0; i < c->listener_count; i++) {
		const struct listen_list *list = &c->listeners[i].listen;
		for (struct listen_spec *at = list->items; at < list->items + list->count; at++)
			if (at->host[0] == '/' && at->mode == 0) at->mode = 0777;
	}
}

bool proxy_override(const struct options *o, struct config *c, struct err_at *where_out)
{
	struct proxy_spec *spec = &c->proxy;
	char text[300];
	const char *why = "";
	if (o->threads != OPTION_UNSET) spec->threads = o->threads;
	if (o->log_level != OPTION_UNSET) spec->log_level = o->log_level;
	if (o->pipeline_max > 0) spec->pipeline_max = o->pipeline_max;
	spec->page_keys |= o->page_keys;
	if (o->log_file) {
		free(spec->log_file);
		spec->log_file = strdup(o->log_file);
	}
	if (o->control) {
		free(spec->control);
		spec->control = strdup(o->control);
	}
	if (options_stats_listen(o, text, sizeof(text))) {
		listen_spec_fini(&spec->stats);
		if (!listen_spec_parse(text, &spec->stats, &why)) {
			snprintf(where_out->where, sizeof(where_out->where), "%.150s", text);
			snprintf(where_out->why, sizeof(where_out->why), "%s", why);
			return false;
		}
	}
	if (o->metrics) {
		listen_spec_fini(&spec->metrics);
		if (!listen_spec_parse(o->metrics, &spec->metrics, &why)) {
			snprintf(where_out->where, sizeof(where_out->where), "--metrics %.140s",
				 o->metrics);
			snprintf(where_out->why, sizeof(where_out->why), "%s", why);
			return false;
		}
	}
	if (!override_shutdown_delay(spec, where_out)) return false;
	if (spec->threads == 0) spec->threads = host_usable_cores();
	if (!c->has_memory_max) {
		/* The other half is for the rest of the process, and for the kernel's socket
		 * buffers. */
		const uint64_t half = cgroup_limits_read("").memory_bytes / 2;
		if (half < spec->memory_max_bytes) spec->memory_max_bytes = half;
	}
	if (o->nutcracker) c->dialect.divides_connections = true;
	if (o->nutcracker && o->daemonize) open_sockets_to_all(c);
	return !c->dynomite || options_dynomite_override(o, c, where_out);
}

static void proxy_log_issues(const struct config_issues *issues, struct err_at *first_out)
{
	bool found = false;
	for (uint32_t i = 0; i < issues->count; i++) {
		const struct config_issue *it = &issues->items[i];
		if (it->warning) log_warn("%s: %s", it->at.where, it->at.why);
		else log_error("%s: %s", it->at.where, it->at.why);
		if (!it->warning && !found) {
			*first_out = it->at;
			found = true;
		}
	}
}

/* What a running process cannot change. */
static void proxy_keep_fixed(const struct proxy *p, struct config *c)
{
	if (c->proxy.threads != p->worker_count)
		log_warn("threads: %u takes effect at the next start", c->proxy.threads);
	c->proxy.threads = p->worker_count;
}

static bool text_differs(const char *a, const char *b)
{
	return a && b ? strcmp(a, b) != 0 : a != b;
}

/* Names a change that only a new process can make, or returns NULL. */
static const char *change_for_new_process(const struct proxy *p, const struct config *c)
{
	const struct proxy_spec *now = &p->config->proxy, *next = &c->proxy;
	if (text_differs(now->control, next->control)) return "change `control`";
	if (text_differs(now->control_group, next->control_group)) return "change `control_group`";
	if (text_differs(now->saved_topology, next->saved_topology))
		return "change `saved_topology`";
	if (text_differs(now->heal_journal, next->heal_journal)) return "change `heal_journal`";
	if (text_differs(now->spool, next->spool)) return "change `spool`";
	if (now->spool_format != next->spool_format) return "change `spool_format`";
	/* A new process waits for its agent, while this one keeps serving. */
	if (!p->pushed && p->topology->pool_count > 0 && c->topology->pool_count == 0)
		return "remove all pools before an agent has sent others";
	return NULL;
}

static enum err proxy_check_reload(const struct proxy *p, const struct config *c,
				   struct err_at *where_out)
{
	const char *change = change_for_new_process(p, c);
	if (!change) return ERR_NONE;
	snprintf(where_out->where, sizeof(where_out->where), "%s", p->options->config_file);
	snprintf(where_out->why, sizeof(where_out->why),
		 "a reload cannot %s. Send USR2 instead: a new process then takes over the clients",
		 change);
	return ERR_INVALID;
}

static enum err proxy_adopt_config(struct proxy *p, struct config *c, struct err_at *where_out)
{
	struct topology *t = p->pushed ? topology_copy(p->topology) : topology_copy(c->topology);
	if (!t) abort();
	if (!p->pushed) dns_servers_carry_over(c, p->topology, t);
	tls_renew(TLS_AT_ONCE);
	/* Who reloads wants to hear of a broken password file, so no old password stands in. */
	enum err e = topology_read_passwords(t, NULL, where_out);
	if (e == ERR_NONE) e = sentinel_check_config(c, t, where_out);
	if (e == ERR_NONE) e = listeners_open(&p->listeners, c, where_out);
	if (e != ERR_NONE) {
		topology_free(&t);
		return e;
	}
	struct config *old = p->config;
	p->config = c;
	t->version = p->pushed ? t->version : p->topology->version + 1;
	listeners_prune(&p->listeners, c);
	e = proxy_apply(p, t, where_out);
	if (e != ERR_NONE) {
		p->config = old;
		return e;
	}
	dns_servers_follow(p);
	config_free(&old);
	if (life_allows(p, ACT_START_LISTENERS)) listeners_start(&p->listeners);
	struct err_at at = { 0 };
	if (p->hooks->open_ports(p, &at) != ERR_NONE)
		log_error("stats stay where they were: %s: %s", at.where, at.why);
	return ERR_NONE;
}

enum err proxy_reload(struct proxy *p, struct err_at *where_out)
{
	struct config *c = NULL;
	struct config_issues issues = { 0 };
	if (!life_allows(p, ACT_CONFIGURE)) return ERR_INVALID;
	p->process.config_reloads++;
	__atomic_store_n(&p->shared.config_tried_s, clock_wall_us() / 1000000, __ATOMIC_RELAXED);
	if (p->process.ready) daemon_notify("RELOADING=1");
	enum err e = options_load_config(p->options, NULL, &c, &issues);
	proxy_log_issues(&issues, where_out);
	config_files_tried(p->files, c ? &c->sources : &issues.tried);
	config_issues_fini(&issues);
	if (e == ERR_NONE && !proxy_override(p->options, c, where_out)) e = ERR_INVALID;
	if (e == ERR_NONE) e = proxy_check_reload(p, c, where_out);
	if (e == ERR_NONE) {
		proxy_keep_fixed(p, c);
		node_state_configure(c, p->node_state);
		e = proxy_adopt_config(p, c, where_out);
	}
	if (e != ERR_NONE) {
		config_free(&c);
		p->process.config_failures++;
		__atomic_add_fetch(&p->shared.config_failures, 1, __ATOMIC_RELAXED);
		p->process.config_ok = false;
		log_error("the configuration stays as it was: %s: %s", where_out->where,
			  where_out->why);
	} else {
		p->process.config_ok = true;
		config_files_keep(p->files);
		p->process.config_at_us = clock_wall_us();
		log_level_set((int)p->config->proxy.log_level);
		log_notice("configuration reloaded%s",
			   p->pushed ? "; the pools stay as the control socket set them" : "");
	}
	if (p->process.ready) daemon_notify("READY=1");
	return e;
}
