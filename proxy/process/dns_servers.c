#include "proxy/process/dns_servers.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/net/dns_lookup.h"
#include "common/net/dns_watch.h"
#include "proxy/process/publish.h"

/* The path of the placeholder server. Nothing can ever listen below /dev/null. */
#define NO_SERVER_PATH "/dev/null/none"
#define NO_SERVER_NAME "(no server from DNS yet)"

enum { TROUBLE_MAX = 600, PERCENT = 100, US_PER_MS = 1000 };

/* The state of one pool. p->dns_servers is the head of the list. */
struct dns_servers {
	struct dns_servers *next;
	struct proxy *proxy;
	const struct dns_pool *options; /* points into p->config */
	char *pool;
	struct dns_watch *watch;
	/* True once the pool's servers have been equal to a DNS answer from `watch`. Until then, an
	 * answer is used even if DNS keeps changing, or if the answer drops many servers. */
	bool has_followed;
	char trouble[TROUBLE_MAX];
};

static bool has_servers(const struct pool_spec *pool)
{
	return strcmp(pool->servers[0].ring_name, NO_SERVER_NAME) != 0;
}

void dns_servers_carry_over(const struct config *c, const struct topology *running,
			    struct topology *t)
{
	char path[] = NO_SERVER_PATH, name[] = NO_SERVER_NAME;
	struct server_spec none = {
		.name = name, .ring_name = name, .endpoint = { .host = path }, .weight = 1
	};
	for (uint32_t i = 0; i < c->dns_pools.count; i++) {
		struct pool_spec *pool = &t->pools[c->dns_pools.items[i].index];
		const struct pool_spec *old =
		    running != NULL ? topology_pool(running, slice_of(pool->name)) : NULL;
		struct server_set servers = { &none, 1 };
		if (old != NULL && old->protocol == pool->protocol) servers = server_set_of(old);
		server_set_give(servers, pool);
	}
}

/* --- an answer ----------------------------------------------------------------------------- */

/* Record why the pool's servers cannot be updated from DNS, and log the reason when it changes.
 * `why` is NULL if there is no problem. */
static void set_trouble(struct dns_servers *d, const char *why)
{
	char text[TROUBLE_MAX] = "";
	if (why != NULL)
		snprintf(text, sizeof(text), "%.200s: %.300s; the pool keeps its servers",
			 dns_source_name(&d->options->source), why);
	text_make_valid(text);
	if (strcmp(text, d->trouble) == 0) return;
	if (why != NULL) log_warn("pool %s: %s", d->pool, text);
	else log_notice("pool %s follows DNS again", d->pool);
	memcpy(d->trouble, text, sizeof(text));
}

static bool shrinks_too_much(struct dns_servers *d, struct server_set now, struct server_set found)
{
	char why[TROUBLE_MAX];
	const uint32_t lost = server_set_count_missing(now, found);
	if (lost * PERCENT <= now.count * d->options->max_shrink_percent) return false;
	snprintf(why, sizeof(why),
		 "DNS drops %u of %u servers, more than %u %%: if that is meant, raise "
		 "max_shrink_percent and reload",
		 lost, now.count, d->options->max_shrink_percent);
	set_trouble(d, why);
	return true;
}

static void take_servers(struct dns_servers *d, struct server_set found)
{
	struct proxy *p = d->proxy;
	struct err_at at = { 0 };
	if (p->snapshot == NULL) { /* the proxy is starting */
		server_set_give(found, &p->topology->pools[d->options->index]);
	} else {
		struct topology *t = topology_copy(p->topology);
		server_set_give(found, &t->pools[d->options->index]);
		t->version++;
		if (proxy_apply(p, t, &at) != ERR_NONE) {
			set_trouble(d, at.why);
			return;
		}
	}
	d->has_followed = true;
	set_trouble(d, NULL);
	log_notice("pool %s: DNS names %u server%s", d->pool, found.count,
		   found.count == 1 ? "" : "s");
}

/* Copies the servers of a DNS answer. Hosts from SRV records get a final dot, so that lookups skip
 * the search list of resolv.conf. The caller frees the result. */
static struct server_set spell(struct server_set answer, const struct dns_source *source,
			       const struct pool_spec *pool)
{
	struct server_set found = server_set_copy(answer);
	for (uint32_t i = 0; source->srv != NULL && i < found.count; i++)
		server_set_add_final_dot(&found, i, pool->distribution);
	return found;
}

static void on_news(void *ctx)
{
	struct dns_servers *d = ctx;
	const struct proxy *p = d->proxy;
	if (p->pushed || p->stopping) return;
	const struct dns_news *news = dns_watch_news(d->watch);
	const struct pool_spec *pool = &p->topology->pools[d->options->index];
	const struct server_set now = server_set_of(pool);
	struct server_set found = spell(news->servers, &d->options->source, pool);
	if (news->problem != NULL) {
		set_trouble(d, news->problem);
	} else if (server_set_equal(now, found)) {
		d->has_followed = true;
		if (!news->is_flapping) set_trouble(d, NULL);
	} else if (d->has_followed && news->is_flapping) {
		set_trouble(d, "the answer of DNS has not settled yet");
	} else if (!d->has_followed || !shrinks_too_much(d, now, found)) {
		take_servers(d, found);
	}
	server_set_fini(&found);
}

/* --- the list ------------------------------------------------------------------------------ */

/* Unlinks and returns the entry of this pool, if that entry watches `source`. Else returns NULL. */
static struct dns_servers *take_entry(struct dns_servers **list, const char *pool,
				      const struct dns_source *source)
{
	for (; *list != NULL; list = &(*list)->next) {
		struct dns_servers *d = *list;
		if (strcmp(d->pool, pool) != 0 ||
		    !dns_source_equal(dns_watch_source(d->watch), source))
			continue;
		*list = d->next;
		return d;
	}
	return NULL;
}

void dns_servers_follow(struct proxy *p)
{
	struct dns_servers *list = NULL;
	for (uint32_t i = 0; !p->pushed && i < p->config->dns_pools.count; i++) {
		const struct dns_pool *options = &p->config->dns_pools.items[i];
		const struct pool_spec *pool = &p->topology->pools[options->index];
		struct dns_servers *d = take_entry(&p->dns_servers, pool->name, &options->source);
		if (d == NULL) {
			d = xcalloc(1, sizeof(*d));
			d->proxy = p;
			d->pool = xstrdup(pool->name);
			d->watch = dns_watch_new(&p->loop, &options->source, on_news, d);
		}
		if (!has_servers(pool)) d->has_followed = false;
		d->options = options;
		d->next = list;
		list = d;
	}
	dns_servers_stop(p);
	p->dns_servers = list;
}

static bool all_have_asked(const struct proxy *p)
{
	for (const struct dns_servers *d = p->dns_servers; d != NULL; d = d->next)
		if (!d->has_followed && d->trouble[0] == '\0') return false;
	return true;
}

static void on_timeout(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	*(bool *)owner = true;
}

void dns_servers_wait(struct proxy *p, uint32_t ms)
{
	bool is_late = false;
	struct io_timer timeout;
	io_timer_init(&timeout, &p->loop, on_timeout, &is_late);
	io_timer_set(&timeout, (uint64_t)ms * US_PER_MS);
	while (!is_late && !p->pushed && !all_have_asked(p)) io_loop_turn(&p->loop);
	io_timer_stop(&timeout);
}

const char *dns_servers_missing(const struct proxy *p)
{
	for (const struct dns_servers *d = p->dns_servers; d != NULL && !p->pushed; d = d->next)
		if (!has_servers(&p->topology->pools[d->options->index])) return d->pool;
	return NULL;
}

void dns_servers_add_troubles(const struct proxy *p, json_t *texts)
{
	for (const struct dns_servers *d = p->dns_servers; d != NULL && !p->pushed; d = d->next)
		if (d->trouble[0] != '\0')
			json_object_set_new(texts, d->pool, json_string(d->trouble));
}

void dns_servers_stop(struct proxy *p)
{
	while (p->dns_servers != NULL) {
		struct dns_servers *d = p->dns_servers;
		p->dns_servers = d->next;
		dns_watch_free(&d->watch);
		free(d->pool);
		free(d);
	}
}

const char *dns_servers_look_up(struct config *c, const char *pool)
{
	for (uint32_t i = 0; i < c->dns_pools.count; i++) {
		struct pool_spec *spec = &c->topology->pools[c->dns_pools.items[i].index];
		struct server_set found = { 0 };
		if (strcmp(spec->name, pool) != 0) continue;
		const char *problem = dns_lookup(&c->dns_pools.items[i].source, &found);
		struct server_set spelled = spell(found, &c->dns_pools.items[i].source, spec);
		server_set_give(spelled, spec);
		server_set_fini(&spelled);
		server_set_fini(&found);
		return problem;
	}
	return NULL;
}
