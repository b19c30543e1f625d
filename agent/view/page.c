#include "agent/view/page.h"

#include <pthread.h>
#include <stdlib.h>

#include "agent/store/store_client.h"
#include "agent/view/decision_text.h"
#include "agent/view/fleet_usage.h"
#include "agent/view/local_history.h"
#include "agent/view/local_proxies.h"
#include "agent/view/local_report.h"
#include "agent/view/local_usage.h"
#include "agent/view/out.h"
#include "agent/view/tree_status.h"
#include "common/base/clock.h"
#include "common/base/crash.h"
#include "common/base/memory.h"
#include "common/model/usage/findings.h"
#include "common/model/usage/key_mention.h"

enum {
	ROUND_US = 1000000,
	IDLE_S = 10,
	TICK_US = 20000, /* how soon the thread notices that it is to stop */
	TIMEOUT_MS = 2000,
	LOG_ENTRIES = 12,
	FIRST_RATES_US = 200000,
	HISTORY_KEPT_US = 2000000,
};

struct page {
	struct page_source source;
	pthread_t thread;
	bool started; /* the thread has to be joined */

	pthread_mutex_t lock; /* for what follows */
	struct scratch text;  /* empty: no document yet */
	uint64_t asked_us;    /* monotonic: when somebody looked last */
	bool running;	      /* until the thread's last moment */
	bool stop;
	struct scratch history; /* empty: none yet */
	uint64_t history_us;	/* when it was read */
	bool wants_history;
	struct scratch fleet;	 /* empty: none yet */
	uint64_t fleet_asked_us; /* when somebody looked at it last; 0: never */
};

/* What the thread remembers from one round to the next. */
struct reader {
	const struct page_source *source;
	struct store_client *store; /* NULL: not connected */
	json_t *last;		    /* the newest document that is whole; or NULL */
	json_t *stats;		    /* of the proxies, at stats_us */
	uint64_t stats_us;
	struct share_cache shares;
	struct fleet_usage fleet;
};

/* --- one document -------------------------------------------------------------------------- */

static json_t *read_traffic(struct reader *r)
{
	uint64_t now_us = clock_now_us(), took_us = now_us - r->stats_us;
	json_t *now = proxies_stats(r->source->run_dir, TIMEOUT_MS);
	json_t *out = traffic_between(r->stats, now, took_us > 0 ? took_us : 1);
	json_decref(r->stats);
	r->stats = now;
	r->stats_us = now_us;
	return out;
}

static json_t *begin_document(const struct page_source *s)
{
	return json_pack("{s:s, s:s, s:s, s:I}", "from", "agent", "name", s->id, "version",
			 TWINRING_VERSION, "at_ms", (json_int_t)(clock_wall_us() / 1000));
}

static void add_status(json_t *doc, const struct fleet_status *status, struct server_lists lists)
{
	json_object_set_new(doc, "words", fleet_status_words(status));
	json_object_set_new(doc, "status", JSON_OF(fleet_status, status));
	json_object_set_new(doc, "servers", server_lists_json(lists));
}

/* A new reference; NULL: the store does not answer. */
static json_t *read_all(struct reader *r, const json_t *traffic)
{
	json_t *doc = NULL, *log = NULL;
	struct fleet_status status = { 0 };
	struct pool_views views;
	enum store_rc rc = pools_read(r->store, NULL, REPORT_PARTS, &views);
	if (rc == STORE_OK) rc = tree_status_of(r->store, &views, &status);
	if (rc == STORE_OK) rc = decisions_read(r->store, LOG_ENTRIES, &log);
	for (size_t i = 0; i < json_array_size(log); i++) decision_add_text(json_array_get(log, i));
	if (rc == STORE_OK) {
		doc = begin_document(r->source);
		add_status(doc, &status, tree_status_servers(&status, &views, traffic, &r->shares));
		json_object_set(doc, "log", log);
	}
	views_fini(&views);
	fleet_status_fini(&status);
	json_decref(log);
	return doc;
}

static char *store_problem(const struct reader *r)
{
	if (r->store && client_was_refused(r->store) && client_is_zookeeper(r->store))
		return xasprintf("%s is closed, and this agent does not have its digest: set "
				 "digest_file. Proxies keep the last good topology.",
				 r->source->store);
	return xasprintf("%s does not answer. Proxies keep the last good topology; changes wait. "
			 "Bring it back.",
			 r->source->store);
}

/* The pools that this host's proxies serve now. If there are none, those of the last document. */
static json_t *without_store(const struct reader *r, const json_t *traffic)
{
	struct client_names paths;
	struct fleet_status status;
	char *problem = store_problem(r);
	proxies_find(r->source->run_dir, &paths);
	const struct server_lists lists = local_report(
	    &(struct local_question){ &paths, NULL, traffic, TIMEOUT_MS, problem }, &status);
	json_t *doc = NULL;
	if (lists.count > 0 || !r->last) {
		doc = begin_document(r->source);
		add_status(doc, &status, lists);
		json_object_set(doc, "log", json_object_get(r->last, "log"));
	} else {
		json_t *words = fleet_status_words(&status);
		doc = json_deep_copy(r->last);
		json_object_del(words, "pools");
		json_object_update_new(json_object_get(doc, "words"), words);
	}
	fleet_status_fini(&status);
	client_names_fini(&paths);
	free(problem);
	return doc;
}

static json_t *read_round(struct reader *r)
{
	struct err_at at;
	/* Rates need two looks, some time apart. */
	if (!r->stats) {
		json_decref(read_traffic(r));
		clock_sleep_us(FIRST_RATES_US);
	}
	if (r->store && !client_lives(r->store)) store_client_close(&r->store);
	if (!r->store)
		store_client_open(r->source->store, r->source->digest, TIMEOUT_MS, &r->store, &at);
	json_t *traffic = read_traffic(r);
	json_t *doc = r->store ? read_all(r, traffic) : NULL;
	if (doc) {
		json_decref(r->last);
		r->last = json_incref(doc);
	} else {
		doc = without_store(r, traffic);
	}
	/* Messages about a transition name keys. The page has no password. */
	key_mentions_hide(doc);
	json_t *usage = local_usage_of_host(r->source->run_dir, USAGE_KEYS_ALLOWED, TIMEOUT_MS);
	json_object_set_new(doc, "findings", findings_of(usage));
	json_object_set_new(doc, "usage", usage);
	json_decref(traffic);
	return doc;
}

/* `own`: this host's usage. */
static json_t *read_fleet(struct reader *r, const json_t *own)
{
	json_t *doc = NULL;
	const enum store_rc rc =
	    r->store ? fleet_usage_read(&r->fleet, r->store, own, &doc) : STORE_AWAY;
	if (rc != STORE_OK) return json_pack("{s:s}", "error", store_rc_text(rc));
	json_object_set_new(doc, "scope", fleet_usage_scope(json_object_get(doc, "hosts")));
	return doc;
}

/* --- the thread ---------------------------------------------------------------------------- */

static void publish(struct page *p, const json_t *doc)
{
	struct scratch text = { 0 }, old;
	json_text_write(doc, JSON_COMPACT, &text);
	pthread_mutex_lock(&p->lock);
	old = p->text;
	p->text = text;
	pthread_mutex_unlock(&p->lock);
	scratch_fini(&old);
}

static void publish_history_if_wanted(struct page *p)
{
	pthread_mutex_lock(&p->lock);
	const bool is_wanted = p->wants_history;
	pthread_mutex_unlock(&p->lock);
	if (!is_wanted) return;
	struct scratch text = { 0 };
	json_t *doc = local_history_read(p->source.run_dir, TIMEOUT_MS);
	json_text_write(doc, JSON_COMPACT, &text);
	json_decref(doc);
	pthread_mutex_lock(&p->lock);
	scratch_fini(&p->history);
	p->history = text;
	p->history_us = clock_now_us();
	p->wants_history = false;
	pthread_mutex_unlock(&p->lock);
}

/* The other hosts are asked only while somebody looks at their figures. */
static void publish_fleet_if_wanted(struct page *p, struct reader *r, const json_t *own)
{
	struct scratch text = { 0 };
	pthread_mutex_lock(&p->lock);
	const bool is_wanted =
	    p->fleet_asked_us > 0 && clock_now_us() - p->fleet_asked_us < IDLE_S * 1000000ull;
	pthread_mutex_unlock(&p->lock);
	if (is_wanted) {
		json_t *doc = read_fleet(r, own);
		json_text_write(doc, JSON_COMPACT, &text);
		json_decref(doc);
	} else {
		fleet_usage_end(&r->fleet, r->store);
	}
	pthread_mutex_lock(&p->lock);
	scratch_fini(&p->fleet);
	p->fleet = text;
	pthread_mutex_unlock(&p->lock);
}

/* Does somebody look? */
static bool goes_on(struct page *p)
{
	pthread_mutex_lock(&p->lock);
	bool yes = !p->stop && clock_now_us() - p->asked_us < IDLE_S * 1000000ull;
	pthread_mutex_unlock(&p->lock);
	return yes;
}

/* The last thing that the thread does, so that the loop can join it at once. */
static void end(struct page *p)
{
	pthread_mutex_lock(&p->lock);
	scratch_clear(&p->text); /* it would be old when somebody looks again */
	scratch_fini(&p->history);
	scratch_fini(&p->fleet);
	p->running = false;
	pthread_mutex_unlock(&p->lock);
}

static void *page_main(void *arg)
{
	struct page *p = arg;
	crash_prepare_thread();
	struct reader r = { .source = &p->source };
	do {
		uint64_t began_us = clock_now_us();
		publish_history_if_wanted(p);
		json_t *doc = read_round(&r);
		publish(p, doc);
		publish_fleet_if_wanted(p, &r, json_object_get(doc, "usage"));
		json_decref(doc);
		/* A large cluster, or a slow store, is read for half of the time at most. */
		uint64_t every_us = 2 * (clock_now_us() - began_us);
		if (every_us < ROUND_US) every_us = ROUND_US;
		while (goes_on(p) && clock_now_us() - began_us < every_us) {
			publish_history_if_wanted(p);
			clock_sleep_us(TICK_US);
		}
	} while (goes_on(p));
	store_client_close(&r.store);
	json_decref(r.last);
	json_decref(r.stats);
	share_cache_fini(&r.shares);
	end(p);
	return NULL;
}

/* --- the owner's side ---------------------------------------------------------------------- */

struct page *page_new(const struct page_source *source)
{
	struct page *p = xcalloc(1, sizeof(*p));
	p->source = *source;
	pthread_mutex_init(&p->lock, NULL);
	return p;
}

static void page_end_thread(struct page *p)
{
	if (p->started) io_thread_join(p->thread);
	p->started = false;
}

void page_free(struct page **p)
{
	if (!*p) return;
	pthread_mutex_lock(&(*p)->lock);
	(*p)->stop = true;
	pthread_mutex_unlock(&(*p)->lock);
	page_end_thread(*p);
	pthread_mutex_destroy(&(*p)->lock);
	scratch_fini(&(*p)->text);
	scratch_fini(&(*p)->history);
	scratch_fini(&(*p)->fleet);
	free(*p);
	*p = NULL;
}

/* Somebody looks. Ends the answer, which is empty if the thread has not made it yet. */
static void page_answer(struct page *p, struct http_page *out)
{
	out->type = HTTP_JSON;
	pthread_mutex_lock(&p->lock);
	p->asked_us = clock_now_us();
	bool running = p->running;
	p->running = true;
	pthread_mutex_unlock(&p->lock);
	if (out->body.n == 0) {
		out->code = 202;
		out->reason = "Accepted";
		scratch_puts(&out->body, SLICE("{}\n"));
	}
	if (running) return;
	page_end_thread(p);
	p->started = io_thread_start(&p->thread, page_main, p) == 0;
	if (!p->started) p->running = false;
}

void page_document(void *page, struct http_page *out)
{
	struct page *p = page;
	pthread_mutex_lock(&p->lock);
	scratch_puts(&out->body, scratch_slice(&p->text));
	pthread_mutex_unlock(&p->lock);
	page_answer(p, out);
}

void page_history(void *page, struct http_page *out)
{
	struct page *p = page;
	pthread_mutex_lock(&p->lock);
	if (clock_now_us() - p->history_us < HISTORY_KEPT_US)
		scratch_puts(&out->body, scratch_slice(&p->history));
	if (out->body.n == 0) p->wants_history = true;
	pthread_mutex_unlock(&p->lock);
	page_answer(p, out);
}

void page_fleet(void *page, struct http_page *out)
{
	struct page *p = page;
	pthread_mutex_lock(&p->lock);
	scratch_puts(&out->body, scratch_slice(&p->fleet));
	p->fleet_asked_us = clock_now_us();
	pthread_mutex_unlock(&p->lock);
	page_answer(p, out);
}
