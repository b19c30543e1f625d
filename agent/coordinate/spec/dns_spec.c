#include "agent/coordinate/spec/dns_spec.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/coordinate/spec/dns_spelling.h"
#include "agent/coordinate/spec/dropped_servers.h"
#include "agent/coordinate/spec/held_names.h"
#include "agent/coordinate/spec/options.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/advice.h"
#include "common/net/dns_watch.h"

enum { WARNING_MAX = 600 };

struct dns_spec {
	struct dns_watch *watch;
	/* the servers to put into the spec; empty until they are known */
	struct server_set servers;
	struct server_set followed; /* the latest DNS answer, if it matches `servers`; else empty */
	struct dropped_server *dropped;
	struct held_name *held;
	char warning[WARNING_MAX];
};

/* Called for each DNS answer. Wakes the coordinator, unless DNS only repeats an answer that the
 * pool already follows. */
static void on_news(void *ctx)
{
	struct managed_pool *mp = ctx;
	const struct dns_spec *d = mp->dns;
	const struct dns_news *news = dns_watch_news(d->watch);
	if (d->warning[0] != '\0' || news->problem != NULL ||
	    !server_set_equal(news->servers, d->followed) || d->followed.count == 0)
		managed_pool_run_in(mp, 0);
}

/* Set the warning that the pool does not follow DNS, with the reason `why`. NULL clears the
 * warning. */
static void set_warning(struct managed_pool *mp, const char *why)
{
	struct dns_spec *d = mp->dns;
	char text[WARNING_MAX] = "";
	if (why != NULL)
		snprintf(text, sizeof(text), "%.200s: %.300s; the pool %s",
			 dns_source_name(dns_watch_source(d->watch)), why,
			 d->servers.count > 0 ? "keeps its servers" : "has no servers yet");
	text_make_valid(text);
	if (strcmp(text, d->warning) == 0) return;
	if (why != NULL) log_warn("pool %s: %s", mp->name, text);
	else log_notice("pool %s follows DNS again", mp->name);
	memcpy(d->warning, text, sizeof(text));
}

static void set_servers(struct dns_spec *d, struct server_set servers)
{
	server_set_fini(&d->servers);
	d->servers = server_set_copy(servers);
}

/* True if the spec's `confirm_shrink_to` has been used up. That option confirms one large drop in
 * the number of servers, but it stays in the spec afterwards. The pool may grow again, and much
 * later DNS may drop to the same number. The old option must not confirm that second drop. */
static bool confirmation_is_used(const struct managed_pool *mp, const struct mirror_node *node)
{
	const struct spec *in_force = options_in_force(mp);
	if (!mp->has_state || mp->state.transition != NULL || mp->state.undone[0] != '\0')
		return false;
	return in_force != NULL && mp->state.spec_version == (uint64_t)node->stat.mzxid &&
	       (in_force->confirm_shrink_to == 0 ||
		in_force->confirm_shrink_to == in_force->pool->server_count);
}

/* True if the DNS answer drops too many servers. The caller then ignores the answer. If the answer
 * went into the spec, the coordinator would refuse the whole spec, including the operator's other
 * edits. */
static bool shrinks_too_much(struct managed_pool *mp, struct server_set found)
{
	char why[WARNING_MAX];
	struct err_at ignored;
	if (!mp->has_state || mp->body == NULL) return false;
	const struct pool_spec *ring = &mp->body->pools[0];
	struct spec wanted = *options_wanted(mp);
	struct pool_spec pool = *wanted.pool;
	pool.servers = found.items;
	pool.server_count = found.count;
	wanted.pool = &pool;
	if (spec_check_shrink(&wanted, ring, &ignored) == ERR_NONE) return false;
	snprintf(why, sizeof(why),
		 "DNS drops %u of %u servers, more than max_shrink_percent; %.500s",
		 server_set_count_missing(server_set_of(ring), found), ring->server_count,
		 ADVISE(CONFIRM_SHRINK, .pool = mp->name, .number = found.count));
	set_warning(mp, why);
	return true;
}

/* True while a ring change is being undone because DNS has gone back to the old servers. The undo
 * is complete only when the spec with the old servers has been applied. A new DNS answer must wait
 * until then. */
static bool is_turning_back(const struct managed_pool *mp)
{
	if (!mp->has_state || !options_spec_waits(mp)) return false;
	if (mp->state.transition != NULL) return mp->state.transition->back;
	return mp->state.undone[0] != '\0' && options_refusal(mp)->why[0] == '\0';
}

/* Decide whether to put `found` into the spec. `found` has the servers of the new DNS answer, as
 * adjusted by dns_spelling_apply(). */
static void judge_servers(struct managed_pool *mp, const struct dns_news *news,
			  struct server_set found)
{
	struct dns_spec *d = mp->dns;
	const bool is_first = d->servers.count == 0;
	if (found.count == 0 || server_set_equal(found, d->servers)) {
		if (!news->is_flapping) set_warning(mp, NULL);
	} else if (!is_first && !news->is_settled) {
		set_warning(mp, news->is_flapping ? "the answer of DNS has not settled yet" : NULL);
	} else if (!shrinks_too_much(mp, found) && !is_turning_back(mp)) {
		set_warning(mp, NULL);
		set_servers(d, found);
		log_notice("pool %s: DNS names %u server%s", mp->name, d->servers.count,
			   d->servers.count == 1 ? "" : "s");
	}
	if (server_set_equal(found, d->servers)) d->followed = server_set_copy(news->servers);
}

static void judge_answer(struct managed_pool *mp)
{
	struct dns_spec *d = mp->dns;
	const struct dns_news *news = dns_watch_news(d->watch);
	struct server_set found = server_set_copy(news->servers);
	server_set_fini(&d->followed);
	if (dns_watch_source(d->watch)->srv != NULL) dns_spelling_apply(mp, d->servers, &found);
	if (news->problem != NULL) set_warning(mp, news->problem);
	else judge_servers(mp, news, found);
	server_set_fini(&found);
}

/* If no servers are known yet, start with the pool's present servers, or with its new servers
 * during a transition. Returns false if the ring has not been read from the tree yet. */
static bool start_from_tree(struct managed_pool *mp)
{
	bool is_pending = false;
	const struct pool_spec *ring = managed_pool_ring(mp, &is_pending);
	if (mp->has_state && options_in_force(mp) != NULL) ring = options_in_force(mp)->pool;
	if (mp->dns->servers.count == 0 && ring != NULL) set_servers(mp->dns, server_set_of(ring));
	return !is_pending;
}

void dns_spec_update(struct managed_pool *mp, const struct mirror_node *node)
{
	const struct spec *spec = options_wanted(mp);
	if (spec == NULL || dns_source_name(&spec->dns) == NULL) {
		dns_spec_forget(mp);
		return;
	}
	if (mp->dns == NULL) mp->dns = xcalloc(1, sizeof(*mp->dns));
	struct dns_spec *d = mp->dns;
	if (d->watch != NULL && !dns_source_equal(dns_watch_source(d->watch), &spec->dns))
		dns_watch_free(&d->watch);
	if (d->watch == NULL) d->watch = dns_watch_new(mp->c->loop, &spec->dns, on_news, mp);
	const bool knows_ring = start_from_tree(mp);
	options_set_servers(mp, d->servers);
	if (!knows_ring) return;
	if (confirmation_is_used(mp, node)) options_drop_shrink_confirmation(mp);
	judge_answer(mp);
	options_set_servers(mp, d->servers);
	held_names_update(&d->held, mp);
	dropped_servers_update(&d->dropped, mp, d->servers);
}

bool dns_spec_is_gone(const struct managed_pool *mp, const char *server)
{
	return mp->dns != NULL && dropped_server_is_gone(mp->dns->dropped, server);
}

bool dns_spec_target_is_gone(const struct managed_pool *mp)
{
	const struct pool_spec *next = &mp->next_body->pools[0];
	for (uint32_t i = 0; mp->dns != NULL && i < next->server_count; i++) {
		const char *name = next->servers[i].ring_name;
		if (dns_spec_is_gone(mp, name) &&
		    pool_spec_server(&mp->body->pools[0], name) == NULL)
			return true;
	}
	return false;
}

void dns_spec_add_warnings(const struct managed_pool *mp, json_t *texts)
{
	if (mp->dns == NULL || mp->dns->warning[0] == '\0') return;
	json_array_append_new(texts, json_string(mp->dns->warning));
}

void dns_spec_forget(struct managed_pool *mp)
{
	if (mp->dns == NULL) return;
	dns_watch_free(&mp->dns->watch);
	dropped_servers_free(&mp->dns->dropped);
	held_names_free(&mp->dns->held);
	server_set_fini(&mp->dns->servers);
	server_set_fini(&mp->dns->followed);
	free(mp->dns);
	mp->dns = NULL;
}
