#include "agent/coordinate/restart_log.h"

#include <stdio.h>

#include "agent/config/agent_events.h"
#include "agent/coordinate/spec/options.h"
#include "agent/view/out.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/restarts.h"

enum {
	CHECK_MS = 500,
	/* A new coordinator skips restarts older than this, because its predecessor has announced
	 * them. */
	ELECTION_MS = 30000,
};

static json_t *read_nannies(struct mirror *mirror)
{
	json_t *all = json_array();
	const struct mirror_node *nannies = mirror_list(mirror, "lock/nanny");
	for (uint32_t i = 0; i < nannies->count; i++) {
		char path[STORE_PATH_MAX];
		snprintf(path, sizeof(path), "agents/%.255s", nannies->names[i]);
		const struct mirror_node *n = mirror_data(mirror, path);
		if (n->state != MIRROR_OK ||
		    memmem(n->data.p, n->data.n, "\"restarts\"", 10) == NULL)
			continue;
		json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
		json_array_extend(all, json_object_get(doc, "restarts"));
		json_decref(doc);
	}
	return all;
}

/* True if another module announces this server's restarts. The promoter does so for servers with
 * replicas. The walker, which runs transitions, does so if the restart pauses a transition. */
static bool is_told_elsewhere(const struct managed_pool *mp, const char *server)
{
	if (mp->body == NULL) return false;
	const struct server_spec *s = pool_spec_server(mp->body->pools, server);
	if (s != NULL && s->replicas.count > 0) return true;
	return mp->state.transition != NULL &&
	       (options_is_store(mp) || pool_is_replicated(mp->body->pools));
}

/* Announce new restarts. A restart before `since_ms` (Unix time) is only remembered. */
static void tell_new(struct restart_log *l, const struct coordination *c, json_int_t since_ms)
{
	const json_t *restart = NULL;
	size_t i = 0;
	json_array_foreach (l->reported, i, restart) {
		const char *server = out_string(restart, "server");
		struct managed_pool *mp = managed_pool_find(c, out_string(restart, "pool"));
		if (mp == NULL) continue;
		char *key = xasprintf("%s %s %s", mp->name, server, out_string(restart, "process"));
		if (json_object_get(l->told, key) == NULL &&
		    out_integer(restart, "at") >= since_ms && !is_told_elsewhere(mp, server))
			managed_pool_announce_server(mp, agent_event_name(AGENT_EVENT_RESTARTED),
						     server,
						     "it has lost the keys that it had not saved");
		json_object_set_new(l->told, key, json_integer((json_int_t)l->checked_ms));
		free(key);
	}
}

/* Forget a restart only when no nanny has listed it for some time. A nanny that loses its session
 * and reconnects lists the same restarts again, and they must not be announced twice. */
static void forget_old(struct restart_log *l)
{
	const char *key = NULL;
	const json_t *at = NULL;
	void *next = NULL;
	json_object_foreach_safe(l->told, next, key, at)
	{
		if (l->checked_ms - (uint64_t)json_integer_value(at) > RESTARTS_KEPT_MS)
			json_object_del(l->told, key);
	}
}

void restart_log_update(struct restart_log *l, struct coordination *c)
{
	const bool is_first = l->told == NULL;
	const uint64_t now_ms = clock_now_us() / 1000;
	if (!is_first && !mirror_has_news(&l->changes)) return;
	if (now_ms - l->checked_ms < CHECK_MS) {
		coordination_run_in(c, CHECK_MS);
		return;
	}
	json_decref(l->reported);
	mirror_note(c->mirror, &l->changes);
	l->reported = read_nannies(c->mirror);
	mirror_note(c->mirror, NULL);
	if (l->changes.saw_pending) return;
	l->checked_ms = now_ms;
	if (is_first) l->told = json_object();
	tell_new(l, c, is_first ? (json_int_t)(clock_wall_us() / 1000) - ELECTION_MS : 0);
	forget_old(l);
}

size_t restart_log_count(const struct restart_log *l, const struct managed_pool *mp)
{
	json_t *servers = json_object();
	restarts_of_pool(l->reported, mp->body != NULL ? mp->body->pools : NULL, servers);
	const size_t count = json_object_size(servers);
	json_decref(servers);
	return count;
}

void restart_log_forget(struct restart_log *l)
{
	mirror_notes_fini(&l->changes);
	json_decref(l->reported);
	json_decref(l->told);
	*l = (struct restart_log){ 0 };
}
