#include "agent/health/witness.h"

#include <stdlib.h>

#include "agent/health/outage_nodes.h"
#include "agent/server/probe.h"
#include "agent/store/chain.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool/pool_text.h"

enum {
	/* The pause after a probe. The answer is written only after this pause. If the server has
	 * just returned for all hosts, the reporting proxies find that out by themselves meanwhile,
	 * and so fail no request. */
	TURN_US = 500000,
	PROBE_TIMEOUT_MS = 1000,
	/* In each turn about this many hosts probe, however large the fleet is. They are drawn by
	 * lot, because any fixed choice may fall on hosts that are cut off too. */
	WITNESSES = 4,
};

/* A server that other hosts report. */
struct reported {
	struct reported *next;
	struct witness *owner;
	char *pool;
	struct outage_word tag;
	json_t *reports; /* {AGENT: [ID]}; NULL: it is about to be freed */
	bool has_answer; /* the node TAG exists */
	uint32_t candidates;
	struct io_timer turn;
	struct probe *probe;
	/* `reports` as it was when the last probe began; NULL if that probe has failed */
	json_t *probed_for;
};

struct witness {
	struct witness_home home;
	struct reported *servers;
};

/* --- one server ---------------------------------------------------------------------------- */

static void on_written(void *, enum store_rc, const struct store_stat *, const char *)
{
}

static void forget_probe(struct reported *s)
{
	json_decref(s->probed_for);
	s->probed_for = NULL;
}

static void write_answer(struct reported *s, const char *path)
{
	const struct witness_home *home = &s->owner->home;
	char *text = json_text_take(
	    json_pack("{s:s, s:O}", "agent", home->agent_id, "reports", s->probed_for),
	    JSON_COMPACT);
	/* Another witness may create the node first, so the answer is always a change. */
	if (!s->has_answer) store_create(home->store, path, SLICE("{}"), 0, on_written, NULL);
	store_put(home->store, path, slice_of(text), STORE_ANY_VERSION, on_written, NULL);
	free(text);
	forget_probe(s);
}

static void on_probed(void *ctx, const struct probe_result *result)
{
	struct reported *s = ctx;
	s->probe = NULL;
	if (result->outcome != PROBE_GOOD) forget_probe(s);
	io_timer_set(&s->turn, TURN_US);
}

static bool has_tag(const struct server_spec *server, const struct outage_word *tag)
{
	json_t *address = address_json(server);
	const bool has = strcmp(outage_tag(json_string_value(address)).text, tag->text) == 0;
	json_decref(address);
	return has;
}

/* The probe speaks the clients' protocol, whatever the pool's `health.probe` is. */
static void start_probe(struct reported *s, const struct pool_spec *ring)
{
	for (uint32_t i = 0; i < ring->server_count && !s->probe; i++) {
		const struct server_spec *server = &ring->servers[i];
		if (!has_tag(server, &s->tag)) continue;
		const struct probe_target target = {
			.kind = ring->protocol == PROTOCOL_REDIS ? PROBE_REDIS : PROBE_MEMCACHED,
			.endpoint = server->endpoint,
			.pool = s->pool,
			.server = server->ring_name,
			.login = server_login_of(ring, server),
			.timeout_ms = PROBE_TIMEOUT_MS,
			.bears_misconf = true,
		};
		s->probed_for = json_incref(s->reports);
		s->probe = probe_start(s->owner->home.loop, &target, on_probed, s);
	}
}

static void on_turn(int, short, void *owner)
{
	struct reported *s = owner;
	const struct witness_home *home = &s->owner->home;
	const struct pool_spec *pool = topology_pool(*home->topology, slice_of(s->pool));
	const bool is_drawn = pool && random_below(s->candidates) < WITNESSES;
	char path[STORE_PATH_MAX];
	pool_path(path, s->pool, OUTAGES_FOLDER "/%s", s->tag.text);
	if (json_object_size(s->reports) == 0) {
		forget_probe(s);
		if (is_drawn) store_delete(home->store, path, STORE_ANY_VERSION, on_written, NULL);
	} else {
		if (s->probed_for) write_answer(s, path);
		if (is_drawn) start_probe(s, pool);
		if (is_drawn && pool->transition) start_probe(s, pool->transition->next);
	}
	if (!s->probe) io_timer_set(&s->turn, TURN_US);
}

/* --- all servers --------------------------------------------------------------------------- */

static struct reported *server_get(struct witness *w, const char *pool, const char *tag)
{
	struct reported *s = w->servers;
	while (s && (strcmp(s->tag.text, tag) != 0 || strcmp(s->pool, pool) != 0)) s = s->next;
	if (s) return s;
	s = xmalloc(sizeof(*s));
	*s = (struct reported){ .next = w->servers, .owner = w, .pool = xstrdup(pool) };
	strlcpy(s->tag.text, tag, sizeof(s->tag.text));
	io_timer_init(&s->turn, w->home.loop, on_turn, s);
	io_timer_set(&s->turn, 0);
	w->servers = s;
	return s;
}

static void read_pool(struct witness *w, const char *pool)
{
	char path[STORE_PATH_MAX];
	pool_path(path, pool, OUTAGES_FOLDER);
	const struct mirror_node *folder = mirror_list(w->home.mirror, path);
	json_t *all = outage_reports(folder), *reports = NULL;
	const char *tag = NULL;
	json_object_foreach (all, tag, reports) {
		const struct mirror_node *live = mirror_list(w->home.mirror, "live");
		if (live->state != MIRROR_OK || json_object_get(reports, w->home.agent_id))
			continue;
		const uint32_t reporting = (uint32_t)json_object_size(reports);
		struct reported *s = server_get(w, pool, tag);
		s->reports = json_incref(reports);
		s->has_answer = mirror_lists(folder, tag);
		s->candidates = live->count > reporting ? live->count - reporting : 1;
	}
	json_decref(all);
}

static void forget_reports(struct witness *w)
{
	for (struct reported *s = w->servers; s; s = s->next) {
		json_decref(s->reports);
		s->reports = NULL;
	}
}

static void free_unreported(struct witness *w)
{
	for (struct reported **at = &w->servers; *at;) {
		struct reported *s = *at;
		if (s->reports) {
			at = &s->next;
			continue;
		}
		*at = s->next;
		probe_cancel(&s->probe);
		io_timer_stop(&s->turn);
		forget_probe(s);
		free(s->pool);
		free(s);
	}
}

void witness_update(struct witness *w)
{
	const struct topology *t = *w->home.topology;
	forget_reports(w);
	for (uint32_t i = 0; t && i < t->pool_count; i++)
		if (t->pools[i].gutter_ms > 0) read_pool(w, t->pools[i].name);
	free_unreported(w);
}

void witness_stop(struct witness *w)
{
	forget_reports(w);
	free_unreported(w);
}

struct witness *witness_new(const struct witness_home *home)
{
	struct witness *w = xcalloc(1, sizeof(*w));
	w->home = *home;
	return w;
}

void witness_free(struct witness **w)
{
	if (!*w) return;
	witness_stop(*w);
	free(*w);
	*w = NULL;
}
