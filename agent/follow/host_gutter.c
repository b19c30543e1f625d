/* host_gutter.c - reports pending deletes in the tree. */
#include "agent/follow/host_gutter.h"

#include <stdlib.h>

#include "agent/store/chain.h"
#include "agent/store/mirror.h"
#include "agent/view/out.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/net/ctlmsg.h"

enum {
	/* Wait this long before creating a node. Often no node is needed, because the proxy reports
	 * within a second that it has sent the deletes. is_due() skips the wait in urgent cases. */
	MOMENT_US = 1500000,
	/* the least time between two writes that change only the count of deletes */
	COUNT_US = 5000000,
	/* how often to check whether the coordinator has deleted a node */
	ASK_US = 1000000,
	/* After a proxy exits, its successor reports within this time. */
	SUCCESSOR_US = 3000000,
};

/* This host's report about one server: one node in the tree. */
struct server_deletes {
	struct server_deletes *next;
	struct host_gutter *owner;
	char *path, *pool, *address;
	uint64_t since_ms; /* when the report began, as Unix time */
	uint64_t since_us, written_us, asked_us;
	json_t *written; /* the content that the node has now; NULL if there is no node */
	/* how often deletes were lost since the coordinator last deleted the node */
	uint32_t losses;
	/* After a loss, the agent reads the node periodically, to see whether the coordinator has
	 * deleted it. While such a read is in flight, `asked` is the value that `losses` had when
	 * the read began, so that a further loss during the read is noticed. At other times `asked`
	 * is 0. */
	uint32_t asked;
};

struct host_gutter {
	const struct follower *host;
	struct topology *const *topology;
	struct mirror *mirror;
	/* True once we have read the nodes that this host's previous agent left in the tree.
	 * Nothing is written until then. */
	bool has_read;
	/* An object for each proxy process. Its key is "NAME CLIENT_NAME": the proxy's name, and
	 * the client name that is unique to the process. The members are:
	 * - "servers": {PATH of the node: what the process's last "health" event said about that
	 *   server}
	 * - "hands_over", "since_us": whether the process is passing its deletes to a successor,
	 *   and since when
	 * - "saves_notes": its deletes are in a file for the next proxy
	 * - "moves": for each transition that it knows of, {POOL: the result of targets_of()}
	 * - "ended_us": when it exited
	 * - "adopted": it is known only from the previous agent's nodes */
	json_t *processes;
	struct server_deletes *servers;
};

static bool is_set(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}

static struct server_deletes *server_find(const struct host_gutter *h, const char *path)
{
	struct server_deletes *s = h->servers;
	while (s && strcmp(s->path, path) != 0) s = s->next;
	return s;
}

static struct server_deletes *server_get(struct host_gutter *h, const char *path, const char *pool,
					 const char *address)
{
	struct server_deletes *s = server_find(h, path);
	if (!s) {
		s = xmalloc(sizeof(*s));
		*s = (struct server_deletes){ .next = h->servers,
					      .owner = h,
					      .path = xstrdup(path),
					      .pool = xstrdup(pool),
					      .since_ms = clock_wall_us() / 1000,
					      .since_us = clock_now_us() };
		h->servers = s;
	}
	if (s->losses > 0) return s; /* keep the address of the server that missed the deletes */
	free(s->address);
	s->address = xstrdup(address);
	return s;
}

static void server_free(struct server_deletes *s)
{
	json_decref(s->written);
	free(s->path);
	free(s->pool);
	free(s->address);
	free(s);
}

/* --- what proxies say ---------------------------------------------------------------------- */

static void take_pool(struct host_gutter *h, const char *pool, json_t *servers,
		      const json_t *before, json_t *out)
{
	const char *server = NULL;
	json_t *said = NULL;
	json_object_foreach (servers, server, said) {
		char node[NODE_NAME_MAX], path[STORE_PATH_MAX];
		const bool is_lost = is_set(said, "notes_lost");
		if (!is_lost && !is_set(said, "away") && out_integer(said, "notes") <= 0) continue;
		node_name(node, server);
		pool_path(path, pool, "gutter/%.150s/%s", node, h->host->config->id);
		struct server_deletes *s = server_get(h, path, pool, out_string(said, "address"));
		/* Count a loss only when it first appears. The proxy repeats the same loss in each
		 * later event, usually until its topology shows the server as ejected. */
		if (is_lost && !is_set(json_object_get(before, path), "notes_lost")) s->losses++;
		json_object_set(out, path, said);
	}
}

/* Returns everything that decides which servers receive keys in this pool's transition: the epoch
 * and the ejected servers of the next ring. */
static json_t *targets_of(const struct pool_spec *pool)
{
	const struct pool_spec *next = pool->transition->next;
	json_t *out = json_pack("[I]", (json_int_t)pool->ring_epoch);
	for (uint32_t i = 0; i < next->server_count; i++)
		if (next->servers[i].ejected) json_array_append_new(out, json_integer(i));
	return out;
}

/* Returns {POOL: the result of targets_of()} for each transition that the proxy knows of. During
 * these transitions, the proxy keeps pending deletes not only for a key's old server, but also for
 * the server to which the key moves. */
static json_t *known_moves(const struct host_gutter *h, const json_t *event)
{
	const char *name = NULL;
	json_t *moves = json_object(), *hits = NULL;
	json_object_foreach (*h->topology ? json_object_get(event, "hits") : NULL, name, hits) {
		const struct pool_spec *pool = topology_pool(*h->topology, slice_of(name));
		if (pool && pool->transition) json_object_set_new(moves, name, targets_of(pool));
	}
	return moves;
}

static bool is_key_of(const char *key, const struct push_proxy *proxy)
{
	const size_t n = strlen(proxy->name);
	return strncmp(key, proxy->name, n) == 0 && key[n] == ' ';
}

/* With a shared `spool`, a proxy of another name may have taken the process's deletes. */
static void forget_process(struct host_gutter *h, const char *client_name)
{
	const char *key = NULL;
	json_t *process = NULL;
	json_object_foreach (h->processes, key, process) {
		const char *space = strrchr(key, ' ');
		if (!space || strcmp(space + 1, client_name) != 0) continue;
		json_object_del(h->processes, key);
		return;
	}
}

/* Update the entries of this proxy's predecessors: exited processes that had the same name. `taken`
 * lists the predecessors whose saved deletes this proxy has taken over. Their entries are removed.
 *
 * A proxy looks for saved deletes every second. So a process that exited at least SUCCESSOR_US ago,
 * and is still not in `taken`, has saved nothing. Clear its "saves_notes", so that drop_ended()
 * counts its deletes as lost. */
static void settle_predecessors(struct host_gutter *h, const struct push_proxy *proxy,
				const json_t *taken)
{
	const char *key = NULL;
	json_t *one = NULL;
	size_t i = 0;
	json_array_foreach (taken, i, one) {
		if (json_is_string(one)) forget_process(h, json_string_value(one));
	}
	json_object_foreach (taken ? h->processes : NULL, key, one) {
		const uint64_t ended_us = (uint64_t)out_integer(one, "ended_us");
		if (is_key_of(key, proxy) && ended_us && clock_now_us() - ended_us >= SUCCESSOR_US)
			json_object_set_new(one, "saves_notes", json_false());
	}
}

void host_gutter_take(struct host_gutter *h, const struct push_proxy *proxy, const json_t *event)
{
	const char *pool = NULL;
	json_t *servers = NULL, *now = json_object();
	char *key = xasprintf("%s %s", proxy->name, proxy->client_name);
	const json_t *known = json_object_get(h->processes, key);
	json_t *before = json_object_get(known, "servers");
	json_object_foreach (json_object_get(event, "pools"), pool, servers)
		take_pool(h, pool, servers, before, now);
	/* During an upgrade, the old process passes its pending deletes to the new one, and stops
	 * reporting them. Keep the old process's earlier report until the new process has had time
	 * to report. Otherwise the deletes would seem to be done. */
	const bool hands_over = is_set(event, "hands_over");
	const json_int_t now_us = (json_int_t)clock_now_us();
	const json_int_t since_us =
	    is_set(known, "hands_over") ? out_integer(known, "since_us") : now_us;
	if (hands_over && now_us - since_us < SUCCESSOR_US) json_object_update_missing(now, before);
	/* Record the process even if it has no pending deletes. The previous agent may have left a
	 * node which says that this process has pending deletes. When adopt() finds the entry in
	 * h->processes, it knows that such a node is outdated. */
	json_object_set_new(h->processes, key,
			    json_pack("{s:o, s:b, s:I, s:b, s:o}", "servers", now, "hands_over",
				      hands_over, "since_us", since_us, "saves_notes",
				      is_set(event, "saves_notes"), "moves",
				      known_moves(h, event)));
	free(key);
	settle_predecessors(h, proxy, json_object_get(event, "took_notes_of"));
	host_gutter_update(h);
}

/* --- proxies that exit --------------------------------------------------------------------- */

/* True if the process `key` may still be running. A running proxy with the same name could be that
 * process, as long as the proxy has not sent its client name. */
static bool may_run(const char *key, const struct push_proxy *proxies, uint32_t count)
{
	for (uint32_t i = 0; i < count && i < PUSH_PROXIES_MAX; i++) {
		const char *client = proxies[i].client_name;
		if (is_key_of(key, &proxies[i]) &&
		    (!client[0] || strcmp(key + strlen(proxies[i].name) + 1, client) == 0))
			return true;
	}
	return false;
}

static void lose_deletes(struct host_gutter *h, const char *key, json_t *servers)
{
	const char *path = NULL;
	const json_t *said = NULL;
	json_object_foreach (servers, path, said) {
		struct server_deletes *s = server_find(h, path);
		if (!s || out_integer(said, "notes") <= 0) continue;
		log_warn("pool %s: proxy %.*s has exited, and its pending deletes for %s are lost",
			 s->pool, (int)strcspn(key, " "), key, s->address);
		s->losses++;
	}
}

/* True if keys now move to new servers that the exited process did not know of. The deletes that
 * the process has saved then count as lost at once, without a wait for the next proxy.
 *
 * The reason is that the process has pending deletes only for the old server, so a loss makes the
 * coordinator flush only that server. If the agent waited, stale values could move to the new
 * servers meanwhile. A later flush of the old server would not remove them. */
static bool has_new_targets(const struct pool_spec *pool, const json_t *process)
{
	if (!pool || !pool->transition) return false;
	json_t *targets = targets_of(pool);
	const bool are_known =
	    json_equal(targets, json_object_get(json_object_get(process, "moves"), pool->name));
	json_decref(targets);
	return !are_known;
}

/* True if the process has exited with pending deletes that the next proxy may still take. */
static bool awaits_successor(const struct host_gutter *h, const json_t *process,
			     uint64_t ended_for_us)
{
	const char *path = NULL;
	const json_t *said = NULL;
	bool has_pending_deletes = false;
	if (!is_set(process, "saves_notes")) return false;
	json_object_foreach (json_object_get(process, "servers"), path, said) {
		const struct server_deletes *s = server_find(h, path);
		if (!s || out_integer(said, "notes") <= 0) continue;
		has_pending_deletes = true;
		if (has_new_targets(topology_pool(*h->topology, slice_of(s->pool)), process))
			return false;
	}
	return has_pending_deletes && ended_for_us < SAVED_DELETES_WAIT_S * UINT64_C(1000000);
}

static void drop_ended(struct host_gutter *h, uint64_t now)
{
	struct push_proxy proxies[PUSH_PROXIES_MAX];
	const uint32_t count = push_list(h->host->push, proxies, PUSH_PROXIES_MAX);
	const char *key = NULL;
	json_t *process = NULL;
	void *next = NULL;
	json_object_foreach_safe(h->processes, next, key, process)
	{
		if (may_run(key, proxies, count)) continue;
		if (!json_object_get(process, "ended_us"))
			json_object_set_new(process, "ended_us", json_integer((json_int_t)now));
		const uint64_t ended_for_us = now - (uint64_t)out_integer(process, "ended_us");
		const bool hands_over = is_set(process, "hands_over");
		if (hands_over ? ended_for_us < SUCCESSOR_US
			       : awaits_successor(h, process, ended_for_us))
			continue;
		if (!hands_over) lose_deletes(h, key, json_object_get(process, "servers"));
		json_object_del(h->processes, key);
	}
}

/* --- the nodes of the previous agent ------------------------------------------------------- */

static void adopt(struct host_gutter *h, const char *pool, const char *path, struct slice text)
{
	json_t *doc = json_loadb(text.p, text.n, 0, NULL), *name = NULL;
	size_t i = 0;
	struct server_deletes *s = server_get(h, path, pool, out_string(doc, "address"));
	json_array_foreach (s->written ? NULL : json_object_get(doc, "processes"), i, name) {
		const char *key = json_string_value(name);
		if (!key) continue;
		if (!json_object_get(h->processes, key))
			json_object_set_new(h->processes, key,
					    json_pack("{s:{}, s:b, s:b}", "servers", "adopted",
						      true, "saves_notes", true));
		const json_t *process = json_object_get(h->processes, key);
		/* Skip a process that has reported to this agent: its own report is newer. */
		if (!is_set(process, "adopted")) continue;
		json_object_set_new(json_object_get(process, "servers"), path,
				    json_pack("{s:I}", "notes", (json_int_t)1));
	}
	if (!s->written) {
		s->written = json_object();
		s->since_ms = (uint64_t)out_integer(doc, "since");
		s->losses += is_set(doc, "lost");
	}
	json_decref(doc);
}

/* Take over the previous agent's nodes of this pool. Returns false if some have not been read
 * yet. */
static bool adopt_pool(struct host_gutter *h, const char *pool)
{
	char path[STORE_PATH_MAX];
	pool_path(path, pool, "gutter");
	const struct mirror_node *servers = mirror_list(h->mirror, path);
	bool is_read = servers->state != MIRROR_PENDING;
	for (uint32_t i = 0; i < servers->count; i++) {
		pool_path(path, pool, "gutter/%s/%s", servers->names[i], h->host->config->id);
		const struct mirror_node *n = mirror_data(h->mirror, path);
		is_read &= n->state != MIRROR_PENDING;
		if (n->state == MIRROR_OK) adopt(h, pool, path, n->data);
	}
	return is_read;
}

static void adopt_all(struct host_gutter *h, const struct topology *t)
{
	if (!t || !reader_confirmed_us(h->host->reader) || !identity_ours(h->host->identity))
		return;
	h->has_read = true;
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (t->pools[i].gutter_ms > 0) h->has_read &= adopt_pool(h, t->pools[i].name);
	if (!h->has_read) return;
	mirror_mark(h->mirror);
	mirror_sweep(h->mirror);
}

/* --- writing ------------------------------------------------------------------------------- */

/* Returns the content that the node should have, or NULL if there is nothing to report. */
static json_t *describe(const struct server_deletes *s)
{
	const char *key = NULL;
	json_t *process = NULL, *holders = json_array();
	json_int_t kept = 0, handed_over = 0;
	bool is_away = false, requests_fail = false, is_cut_off = false;
	json_object_foreach (s->owner->processes, key, process) {
		const json_t *said = json_object_get(json_object_get(process, "servers"), s->path);
		const json_int_t pending_deletes = out_integer(said, "notes");
		is_away |= is_set(said, "away") && !json_object_get(process, "ended_us");
		requests_fail |= is_set(said, "requests_fail");
		is_cut_off |= is_set(said, "cut_off") && !json_object_get(process, "ended_us");
		if (is_set(process, "hands_over")) handed_over += pending_deletes;
		else kept += pending_deletes;
		if (pending_deletes > 0 && !is_set(process, "hands_over"))
			json_array_append_new(holders, json_string(key));
	}
	/* During an upgrade the old and the new process report the same pending deletes, so do not
	 * add their counts. */
	const json_int_t pending_deletes = kept > handed_over ? kept : handed_over;
	json_t *doc = NULL;
	if (is_away || pending_deletes > 0 || s->losses > 0)
		doc = json_pack("{s:s, s:I, s:b, s:I, s:b, s:I, s:O}", "address", s->address,
				"since", (json_int_t)s->since_ms, "away", is_away, "notes",
				pending_deletes, "lost", s->losses > 0, "losses",
				(json_int_t)s->losses, "processes", holders);
	if (doc && requests_fail) json_object_set_new(doc, "requests_fail", json_true());
	if (doc && is_cut_off) json_object_set_new(doc, "cut_off", json_true());
	json_decref(holders);
	return doc;
}

static bool differs(const json_t *a, const json_t *b, const char *key)
{
	return !json_equal(json_object_get(a, key), json_object_get(b, key));
}

static bool is_due(const struct server_deletes *s, const json_t *doc, uint64_t now)
{
	const json_t *was = s->written;
	/* Once the node reports a loss, rewrite it only to report a further loss. Any other write
	 * could recreate a node that the coordinator has just deleted, and so report the same loss
	 * twice. */
	if (s->losses > 0) return differs(doc, was, "losses");
	if (!was)
		return (is_set(doc, "away") && out_integer(doc, "notes") > 0) ||
		       is_set(doc, "requests_fail") || now - s->since_us >= MOMENT_US;
	return differs(doc, was, "away") || differs(doc, was, "processes") ||
	       differs(doc, was, "address") ||
	       is_set(doc, "requests_fail") != is_set(was, "requests_fail") ||
	       is_set(doc, "cut_off") != is_set(was, "cut_off") ||
	       (differs(doc, was, "notes") && now - s->written_us >= COUNT_US);
}

static void delete_node(struct server_deletes *s)
{
	if (s->written) keeper_sweep(s->owner->host->keeper, s->path);
	json_decref(s->written);
	s->written = NULL;
}

static void on_checked(void *ctx, enum store_rc rc, struct slice data,
		       const struct store_stat *stat)
{
	(void)data, (void)stat;
	struct server_deletes *s = ctx;
	if (rc == STORE_NO_NODE && s->asked == s->losses) {
		s->losses = 0;
		/* The coordinator has deleted the node. Tell host->keeper, which maintains this
		 * agent's nodes, to drop the node too. Otherwise the keeper would recreate the node
		 * in the agent's next ZooKeeper session. */
		delete_node(s);
	}
	s->asked = 0;
}

/* Write or delete the node as needed. Returns false if `s` is no longer needed. */
static bool update_node(struct server_deletes *s, const struct topology *t, uint64_t now)
{
	const struct follower *host = s->owner->host;
	json_t *doc = topology_pool(t, slice_of(s->pool)) ? describe(s) : NULL;
	if (!doc) {
		delete_node(s);
		return s->asked > 0;
	}
	if (is_due(s, doc, now)) {
		char *text = json_text_take(json_incref(doc), JSON_COMPACT);
		keeper_set(host->keeper, s->path, slice_of(text), false);
		free(text);
		json_decref(s->written);
		s->written = json_incref(doc);
		s->written_us = now;
	}
	json_decref(doc);
	if (s->losses > 0 && !s->asked && now - s->asked_us >= ASK_US &&
	    keeper_has_written(host->keeper, s->path)) {
		s->asked = s->losses;
		s->asked_us = now;
		store_get(host->store, s->path, false, on_checked, s);
	}
	return true;
}

void host_gutter_update(struct host_gutter *h)
{
	const struct topology *t = *h->topology;
	const uint64_t now = clock_now_us();
	if (!h->has_read) adopt_all(h, t);
	if (t) drop_ended(h, now);
	for (struct server_deletes **at = &h->servers; h->has_read && *at;) {
		struct server_deletes *s = *at;
		if (update_node(s, t, now)) {
			at = &s->next;
			continue;
		}
		*at = s->next;
		server_free(s);
	}
}

/* --- life ---------------------------------------------------------------------------------- */

static void on_mirror(void *ctx)
{
	host_gutter_update(ctx);
}

struct host_gutter *host_gutter_new(struct io_loop *l, const struct follower *host,
				    struct topology *const *topology)
{
	struct host_gutter *h = xcalloc(1, sizeof(*h));
	h->host = host;
	h->topology = topology;
	h->mirror = mirror_new(l, host->store, on_mirror, h);
	h->processes = json_object();
	return h;
}

void host_gutter_changed(struct host_gutter *h, const char *path)
{
	if (!h->has_read) mirror_changed(h->mirror, path);
}

void host_gutter_free(struct host_gutter **h)
{
	if (!*h) return;
	for (struct server_deletes *s = (*h)->servers, *next = NULL; s; s = next) {
		next = s->next;
		server_free(s);
	}
	mirror_free(&(*h)->mirror);
	json_decref((*h)->processes);
	free(*h);
	*h = NULL;
}
