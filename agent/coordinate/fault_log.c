#include "agent/coordinate/fault_log.h"

#include <stdio.h>

#include "agent/config/agent_events.h"
#include "agent/coordinate/pool/replicas.h"
#include "agent/view/out.h"
#include "agent/view/pool_faults.h"
#include "common/base/clock.h"
#include "common/base/memory.h"

enum { CHECK_MS = 1000, LASTS_US = 5000000, FAULTS_PER_POOL_MAX = 16 };

/* --- what hosts report --------------------------------------------------------------------- */

static void read_host(struct fault_log *l, struct mirror *mirror, const char *agent)
{
	char path[STORE_PATH_MAX];
	const char *pool = NULL;
	json_t *report = NULL;
	snprintf(path, sizeof(path), "agents/%.255s", agent);
	const struct mirror_node *n = mirror_data(mirror, path);
	/* Search the text before parsing it. Few hosts have faults, and parsing the nodes of all
	 * hosts would be slow. */
	if (n->state != MIRROR_OK || memmem(n->data.p, n->data.n, "\"faults\"", 8) == NULL) return;
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
	json_object_foreach (json_object_get(doc, "faults"), pool, report) {
		if (json_object_get(l->reports, pool) == NULL)
			json_object_set_new(l->reports, pool, json_array());
		json_object_set_new(report, "agent", json_string(agent));
		json_array_append(json_object_get(l->reports, pool), report);
	}
	json_decref(doc);
}

static void read_hosts(struct fault_log *l, struct mirror *mirror)
{
	json_object_clear(l->reports);
	mirror_note(mirror, &l->changes);
	const struct mirror_node *live = mirror_list(mirror, "live");
	for (uint32_t i = 0; i < live->count; i++) read_host(l, mirror, live->names[i]);
	mirror_note(mirror, NULL);
}

/* --- entries ------------------------------------------------------------------------------- */

static bool lacks_primary(const struct diagnosis_context *scene, const char *server)
{
	const struct shard_status *shard = array_find(scene->shards, server);
	return shard != NULL && !text_is_set(shard->primary);
}

static void tell_fault(struct managed_pool *mp, const struct diagnosis_context *scene,
		       struct pool_fault fault)
{
	struct arena a = { 0 };
	diagnosis_add(&a, scene, &fault);
	managed_pool_announce_server(
	    mp, agent_event_name(AGENT_EVENT_FAILING), fault.server,
	    arena_printf(&a, "%s; %s", pool_fault_sentence(&a, &fault), fault.help));
	arena_fini(&a);
}

/* Announce the faults that have lasted long enough. Returns all present faults in the format that
 * fault_log.known has for one pool. Also deletes the present faults from `before`, so that only
 * those that have ended remain there. */
static json_t *tell_new(struct managed_pool *mp, const struct diagnosis_context *scene,
			struct pool_faults faults, json_t *before)
{
	const uint64_t now_us = clock_now_us();
	json_t *now = json_object();
	for (size_t i = 0; i < faults.count && i < FAULTS_PER_POOL_MAX; i++) {
		const struct pool_fault *fault = &faults.items[i];
		const char *server = fault->server;
		if (lacks_primary(scene, server)) continue;
		char *key = xasprintf("%s %s", fault->error, server);
		json_t *entry = json_incref(json_object_get(before, key));
		if (entry == NULL)
			entry = json_pack("{s:s, s:I}", "server", server, "seen_us",
					  (json_int_t)now_us);
		if (now_us - (uint64_t)out_integer(entry, "seen_us") >= LASTS_US &&
		    json_object_get(entry, "is_told") == NULL) {
			json_object_set_new(entry, "is_told", json_true());
			tell_fault(mp, scene, *fault);
		}
		if (json_object_get(now, key) == NULL) json_object_set(now, key, entry);
		json_object_del(before, key);
		json_decref(entry);
		free(key);
	}
	return now;
}

/* Announce the end of the faults in `gone`. Skip a server that now has another problem, because
 * that server has not recovered. */
static void tell_ended(struct managed_pool *mp, const struct diagnosis_context *scene,
		       struct pool_faults faults, json_t *gone)
{
	const char *key = NULL;
	const json_t *entry = NULL;
	json_object_foreach (gone, key, entry) {
		const char *server = out_string(entry, "server");
		if (json_object_get(entry, "is_told") == NULL || lacks_primary(scene, server) ||
		    pool_state_ejection(&mp->state, server) != NULL ||
		    (*server != '\0' && pool_faults_find(faults, server) != NULL))
			continue;
		char *why = xasprintf("no host reports the fault `%.*s` any more",
				      (int)strcspn(key, " "), key);
		managed_pool_announce_server(mp, agent_event_name(AGENT_EVENT_FAULT_ENDED), server,
					     why);
		free(why);
	}
}

/* Announce a collapse of the hit rate, and its end. During a collapse, add the entry "hits" to the
 * pool's present faults, `now`. That entry has no "is_told", so tell_ended() ignores it. */
static void tell_hits(struct managed_pool *mp, const char *sentence, const json_t *before,
		      json_t *now)
{
	const bool was_told = json_object_get(before, "hits") != NULL;
	if (sentence != NULL) json_object_set_new(now, "hits", json_object());
	if (sentence != NULL && !was_told)
		managed_pool_announce(mp, agent_event_name(AGENT_EVENT_HITS_COLLAPSED), sentence);
	if (sentence == NULL && was_told)
		managed_pool_announce(mp, agent_event_name(AGENT_EVENT_COLLAPSE_ENDED),
				      "no host reports a drop in the hit rate any more");
}

static void check_pool(struct fault_log *l, struct managed_pool *mp, json_t *known_out)
{
	const json_t *reports = json_object_get(l->reports, mp->name), *report = NULL;
	json_t *before = json_object_get(l->known, mp->name);
	size_t i = 0;
	if (reports == NULL && before == NULL) return;
	if (!mp->has_state || mp->body == NULL) {
		/* The coordinator is reading the pool's state again, as it does after each write.
		 * Keep the known faults meanwhile, so that none is announced twice. */
		if (before != NULL && mp->has_spec) json_object_set(known_out, mp->name, before);
		return;
	}
	struct arena a = { 0 };
	struct pool_faults faults = { 0 };
	const char *low_hits = NULL;
	const struct diagnosis_context scene =
	    managed_pool_scene(mp, shard_statuses_read(&a, arena_hold(&a, replicas_reports(mp))));
	json_array_foreach (reports, i, report) {
		struct fault_report own = { 0 };
		READ_AS(fault_report, &a, report, &own);
		pool_faults_of_host(&a, &scene, &mp->state, out_string(report, "agent"), &own,
				    &faults);
		if (low_hits == NULL && own.symptoms.hit_collapse != NULL)
			low_hits = hit_collapse_sentence(&a, own.symptoms.hit_collapse);
	}
	json_t *now = tell_new(mp, &scene, faults, before);
	tell_ended(mp, &scene, faults, before);
	tell_hits(mp, low_hits, before, now);
	if (json_object_size(now) > 0) json_object_set(known_out, mp->name, now);
	json_decref(now);
	arena_fini(&a);
}

void fault_log_update(struct fault_log *l, struct coordination *c)
{
	const bool has_news = l->reports == NULL || mirror_has_news(&l->changes);
	if (!has_news && json_object_size(l->reports) + json_object_size(l->known) == 0) return;
	coordination_run_in(c, CHECK_MS);
	if (clock_now_us() - l->checked_us < CHECK_MS * 900ULL) return;
	l->checked_us = clock_now_us();
	if (l->reports == NULL) l->reports = json_object();
	if (has_news) read_hosts(l, c->mirror);
	if (l->changes.saw_pending) return;
	json_t *known = json_object();
	for (struct managed_pool *mp = c->pools; mp != NULL; mp = mp->next)
		check_pool(l, mp, known);
	json_decref(l->known);
	l->known = known;
}

void fault_log_forget(struct fault_log *l)
{
	mirror_notes_fini(&l->changes);
	json_decref(l->reports);
	json_decref(l->known);
	*l = (struct fault_log){ 0 };
}
