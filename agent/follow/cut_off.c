#include "agent/follow/cut_off.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/health/outage_nodes.h"
#include "agent/health/witness.h"
#include "agent/store/chain.h"
#include "agent/view/out.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/status/host_status.h"

enum {
	/* A proxy sends its "health" event at least every two seconds. */
	FORGET_US = 5000000,
	/* The least time between two reads of the reports. When a server dies, each host adds a
	 * report, and each host would otherwise read the growing list again and again. */
	REREAD_US = 250000,
};

/* A server that a proxy of this host cannot reach. */
struct own_report {
	struct own_report *next;
	char *pool, *address;
	struct outage_word tag, id;
	int64_t answered; /* the modification id of the last answer that was used */
	bool has_verdict;
	json_t *proxies; /* the names of the proxies that cannot reach it, as a set */
};

struct cut_off {
	const struct follower *host;
	struct topology *const *topology;
	struct mirror *mirror;
	struct witness *witness;
	/* For each proxy process that cannot reach some server:
	 * {CLIENT_NAME: {"name", "heard_us", "unreached": {POOL: [ADDRESS]}}} */
	json_t *processes;
	struct own_report *reports;
	json_t *changed; /* the folders that wait for `reread`, as a set */
	struct io_timer reread;
};

/* --- reports ------------------------------------------------------------------------------- */

static void report_path(const struct cut_off *c, const struct own_report *r,
			char path[STORE_PATH_MAX])
{
	pool_path(path, r->pool, OUTAGES_FOLDER "/%s-%s-%s", r->tag.text, r->id.text,
		  c->host->config->id);
}

static struct own_report *report_get(struct cut_off *c, const char *pool, const char *address)
{
	struct own_report *r = c->reports;
	while (r && (strcmp(r->address, address) != 0 || strcmp(r->pool, pool) != 0)) r = r->next;
	if (r) return r;
	uint64_t id = 0;
	random_bytes(&id, sizeof(id));
	r = xmalloc(sizeof(*r));
	*r = (struct own_report){ .next = c->reports,
				  .pool = xstrdup(pool),
				  .address = xstrdup(address),
				  .tag = outage_tag(address),
				  .id = outage_word_of(id),
				  .proxies = json_object() };
	c->reports = r;
	char path[STORE_PATH_MAX];
	char *text = json_text_take(json_pack("{s:s}", "address", address), JSON_COMPACT);
	report_path(c, r, path);
	keeper_set(c->host->keeper, path, slice_of(text), true);
	free(text);
	return r;
}

static void report_free(struct own_report *r)
{
	json_decref(r->proxies);
	free(r->pool);
	free(r->address);
	free(r);
}

static void report_for_process(struct cut_off *c, const json_t *process)
{
	const char *pool = NULL;
	const json_t *addresses = NULL, *address = NULL;
	size_t i = 0;
	json_object_foreach (json_object_get(process, "unreached"), pool, addresses) {
		if (!topology_pool(*c->topology, slice_of(pool))) continue;
		json_array_foreach (addresses, i, address) {
			if (!json_is_string(address)) continue;
			struct own_report *r = report_get(c, pool, json_string_value(address));
			json_object_set_new(r->proxies, out_string(process, "name"), json_true());
		}
	}
}

/* The reports end with the connection to the tree. The next ones have new ids, so an answer that
 * was written in between gives no verdict. */
static void update_reports(struct cut_off *c)
{
	const char *client_name = NULL;
	const json_t *process = NULL;
	for (struct own_report *r = c->reports; r; r = r->next) json_object_clear(r->proxies);
	if (c->host->connected && *c->topology)
		json_object_foreach (c->processes, client_name, process)
			report_for_process(c, process);
	for (struct own_report **at = &c->reports; *at;) {
		struct own_report *r = *at;
		if (json_object_size(r->proxies) > 0) {
			at = &r->next;
			continue;
		}
		char path[STORE_PATH_MAX];
		report_path(c, r, path);
		keeper_unset(c->host->keeper, path);
		*at = r->next;
		report_free(r);
	}
}

/* --- verdicts ------------------------------------------------------------------------------ */

enum finding { FINDING_UNREAD, FINDING_NO, FINDING_YES };

static enum finding host_uses(struct cut_off *c, const char *agent, const char *pool)
{
	char path[STORE_PATH_MAX];
	snprintf(path, sizeof(path), "agents/%.255s", agent);
	const struct mirror_node *node = mirror_data(c->mirror, path);
	if (node->state == MIRROR_PENDING) return FINDING_UNREAD;
	struct arena a = { 0 };
	const struct host_status host =
	    host_status_read(&a, arena_hold(&a, json_loadb(node->data.p, node->data.n, 0, NULL)));
	const bool uses = host_may_use(&host, pool) || host_exports(&host, pool);
	arena_fini(&a);
	return uses ? FINDING_YES : FINDING_NO;
}

/* Do at most half of the pool's hosts report the server? It reads only as many registrations as it
 * needs to find one host without a report for each host with one. */
static enum finding is_minority(struct cut_off *c, const struct own_report *r)
{
	const char *own = c->host->config->id;
	char path[STORE_PATH_MAX];
	pool_path(path, r->pool, OUTAGES_FOLDER);
	const struct mirror_node *live = mirror_list(c->mirror, "live");
	if (live->state == MIRROR_PENDING) return FINDING_UNREAD;
	json_t *all = outage_reports(mirror_list(c->mirror, path));
	const json_t *hosts = json_object_get(all, r->tag.text);
	const size_t reporting = json_object_size(hosts) + !json_object_get(hosts, own);
	size_t others = 0, unread = 0;
	for (uint32_t i = 0; i < live->count && others + unread < reporting; i++) {
		const char *agent = live->names[i];
		if (json_object_get(hosts, agent) || strcmp(agent, own) == 0) continue;
		const enum finding uses = host_uses(c, agent, r->pool);
		others += uses == FINDING_YES;
		unread += uses == FINDING_UNREAD;
	}
	json_decref(all);
	return unread > 0 ? FINDING_UNREAD : others >= reporting ? FINDING_YES : FINDING_NO;
}

static bool lists_report(const struct cut_off *c, const struct mirror_node *answer,
			 const struct own_report *r)
{
	json_t *doc = json_loadb(answer->data.p, answer->data.n, 0, NULL);
	const json_t *ids = json_object_get(json_object_get(doc, "reports"), c->host->config->id);
	bool lists = false;
	for (size_t i = 0; i < json_array_size(ids); i++) {
		const char *id = json_string_value(json_array_get(ids, i));
		lists |= id && strcmp(id, r->id.text) == 0;
	}
	json_decref(doc);
	return lists;
}

static void set_verdict(const struct cut_off *c, struct own_report *r, bool is_cut_off)
{
	const char *proxy = NULL;
	const json_t *unused = NULL;
	char *params = json_text_take(json_pack("{s:s, s:s, s:b}", "pool", r->pool, "address",
						r->address, "cut_off", is_cut_off),
				      JSON_COMPACT);
	r->has_verdict = is_cut_off;
	json_object_foreach (r->proxies, proxy, unused)
		push_call(c->host->push, proxy, "server.verdict", slice_of(params));
	free(params);
}

static void judge(struct cut_off *c, struct own_report *r)
{
	char path[STORE_PATH_MAX];
	pool_path(path, r->pool, OUTAGES_FOLDER "/%s", r->tag.text);
	const struct mirror_node *answer = mirror_data(c->mirror, path);
	const bool is_answered = answer->state == MIRROR_OK && lists_report(c, answer, r);
	if (!is_answered && !r->has_verdict) return;
	const enum finding minority = is_minority(c, r);
	if (minority == FINDING_UNREAD) return;
	const bool is_new = is_answered && answer->stat.mzxid != r->answered;
	if (is_new) r->answered = answer->stat.mzxid;
	if (minority == FINDING_YES ? is_new : r->has_verdict)
		set_verdict(c, r, minority == FINDING_YES);
}

void cut_off_update(struct cut_off *c)
{
	update_reports(c);
	mirror_mark(c->mirror);
	if (c->host->connected) witness_update(c->witness);
	else witness_stop(c->witness);
	for (struct own_report *r = c->reports; r; r = r->next) judge(c, r);
	mirror_sweep(c->mirror);
}

/* --- events -------------------------------------------------------------------------------- */

void cut_off_take(struct cut_off *c, const struct push_proxy *proxy, const json_t *event)
{
	json_t *unreached = json_object_get(event, "unreached");
	const json_t *known = json_object_get(c->processes, proxy->client_name);
	if (!unreached && !known) return;
	const bool is_same = json_equal(unreached, json_object_get(known, "unreached"));
	if (unreached)
		json_object_set_new(c->processes, proxy->client_name,
				    json_pack("{s:s, s:I, s:O}", "name", proxy->name, "heard_us",
					      (json_int_t)clock_now_us(), "unreached", unreached));
	else json_object_del(c->processes, proxy->client_name);
	if (!is_same) cut_off_update(c);
}

void cut_off_check(struct cut_off *c)
{
	const size_t before = json_object_size(c->processes);
	const char *client_name = NULL;
	json_t *process = NULL;
	void *next = NULL;
	json_object_foreach_safe(c->processes, next, client_name, process)
	{
		if (clock_now_us() - (uint64_t)out_integer(process, "heard_us") > FORGET_US)
			json_object_del(c->processes, client_name);
	}
	if (json_object_size(c->processes) < before) cut_off_update(c);
}

static void on_reread(int, short, void *owner)
{
	struct cut_off *c = owner;
	const char *path = NULL;
	const json_t *unused = NULL;
	if (json_object_size(c->changed) == 0) return;
	json_object_foreach (c->changed, path, unused) mirror_changed(c->mirror, path);
	json_object_clear(c->changed);
	io_timer_set(&c->reread, REREAD_US);
}

void cut_off_changed(struct cut_off *c, const char *path)
{
	const char *name = path ? strrchr(path, '/') : NULL;
	if (!name || strcmp(name + 1, OUTAGES_FOLDER) != 0) {
		mirror_changed(c->mirror, path);
		return;
	}
	json_object_set_new(c->changed, path, json_true());
	if (!io_timer_armed(&c->reread)) io_timer_set(&c->reread, 0);
}

static void on_mirror(void *ctx)
{
	cut_off_update(ctx);
}

/* --- life ---------------------------------------------------------------------------------- */

struct cut_off *cut_off_new(struct io_loop *l, const struct follower *host,
			    struct topology *const *topology)
{
	struct cut_off *c = xcalloc(1, sizeof(*c));
	c->host = host;
	c->topology = topology;
	c->mirror = mirror_new(l, host->store, on_mirror, c);
	c->witness = witness_new(
	    &(struct witness_home){ l, host->store, c->mirror, host->config->id, topology });
	c->processes = json_object();
	c->changed = json_object();
	io_timer_init(&c->reread, l, on_reread, c);
	return c;
}

void cut_off_free(struct cut_off **c)
{
	if (!*c) return;
	for (struct own_report *r = (*c)->reports, *next = NULL; r; r = next) {
		next = r->next;
		report_free(r);
	}
	io_timer_stop(&(*c)->reread);
	witness_free(&(*c)->witness);
	mirror_free(&(*c)->mirror);
	json_decref((*c)->processes);
	json_decref((*c)->changed);
	free(*c);
	*c = NULL;
}
