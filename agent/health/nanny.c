#include "agent/health/nanny.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/net/resolver.h"

enum { REFUSALS = 3, REFUSED_AGAIN_US = 150000 };

struct probed_server {
	LIST_ENTRY(probed_server) link;	    /* of owner->servers */
	LIST_ENTRY(probed_server) troubled; /* of the nanny's list, if is_troubled */
	bool is_troubled;
	UT_hash_handle hh; /* in owner->by_name */
	struct probed_pool *owner;
	char *name, *host;
	struct server_login login;
	uint16_t port;
	uint32_t address; /* the resolver's id; 0: the host is numeric */
	/* The name's last address, until a probe fails or the connection breaks; then len is 0. */
	struct net_addr proven;
	struct io_timer timer;
	struct probe *probe; /* under way */
	struct probe_line line;
	bool bad;
	bool refuses, is_presumed, is_untested, is_brief; /* see struct nanny_vote */
	bool is_certain;				  /* see struct nanny_vote */
	uint32_t silences;  /* while is_brief: bad probes, less the good ones */
	uint32_t refusals;  /* in a row */
	uint32_t run;	    /* results against `bad`: server_count_probe()  */
	uint64_t turned_us; /* when our own probes found it bad; 0: they did not */
	uint64_t added_us;  /* when this nanny began to probe it */
	uint64_t since_ms;
	char why[PROBE_WHY_MAX];
	char incarnation[PROBE_INCARNATION_MAX];
	bool lacks_info;    /* see struct probe_result ... */
	int64_t client_id;  /* ... for both */
	bool has_failed;    /* its last probe */
	bool has_opinion;   /* see nanny_has_opinions() */
	bool unprobed_told; /* it was logged that it cannot be probed */
	bool wanted;
};

struct probed_pool {
	LIST_ENTRY(probed_pool) link;
	struct nanny *nanny;
	struct nanny_pool pool; /* a copy without its servers */
	char *script;		/* whole path, or NULL */
	LIST_HEAD(, probed_server) servers;
	struct probed_server *by_name;
	bool has_answered; /* one of its servers, at any time: so they understand the probe */
	bool wanted;
};

struct nanny {
	struct io_loop *loop;
	struct nanny_events events;
	struct resolver *resolver; /* NULL until there is a name */
	LIST_HEAD(, probed_pool) pools;
	uint32_t server_count, opinion_count;
	LIST_HEAD(, probed_server) troubled; /* those that are bad, or whose last probe was */
	uint64_t random;
	json_t *losses; /* see nanny_set_losses(); may be NULL */

	struct io_timer review; /* while it abstains */
	bool abstains;
	uint64_t doubted_us; /* there was a reason to abstain then */
	char why[PROBE_WHY_MAX];
	bool told; /* to abstain, by nanny_doubt() */
	char told_why[PROBE_WHY_MAX];
};

static struct probed_server *server_new(struct probed_pool *pp, const struct nanny_server *s);
static void server_free(struct probed_server *ps, bool tell);
static void nanny_review(struct nanny *n);

static void set_text(const char **to, const char *from)
{
	char *copy = from ? strdup(from) : NULL;
	if (from && !copy) abort();
	free((char *)*to);
	*to = copy;
}

/* --- settings ------------------------------------------------------------------------------ */

static void pool_set_script(struct probed_pool *pp, const char *script)
{
	const char *dir = pp->nanny->events.script_dir;
	free(pp->script);
	pp->script = NULL;
	if (!script) return;
	int n =
	    dir ? asprintf(&pp->script, "%s/%s", dir, script) : asprintf(&pp->script, "%s", script);
	if (n < 0) abort();
}

static void pool_set(struct probed_pool *pp, const struct nanny_pool *p)
{
	struct nanny_pool *own = &pp->pool;
	const char *path = own->health.http_path;
	set_text(&path, p->health.http_path);
	own->health = p->health;
	own->has_replicas = p->has_replicas;
	own->gutter_ms = p->health.has_default_fall ? p->gutter_ms : 0;
	own->timeout_ms = p->health.has_default_fall || p->gutter_ms > 0 ? 0 : p->timeout_ms;
	own->health.http_path = (char *)path;
	own->health.script = NULL;
	pool_set_script(pp, p->health.script);
}

static struct probed_pool *pool_find(const struct nanny *n, const char *name)
{
	struct probed_pool *pp;
	LIST_FOREACH (pp, &n->pools, link)
		if (!strcmp(pp->pool.name, name)) return pp;
	return NULL;
}

static struct probed_pool *pool_find_or_add(struct nanny *n, const char *name)
{
	struct probed_pool *pp = pool_find(n, name);
	if (pp) return pp;
	pp = xcalloc(1, sizeof(*pp));
	pp->nanny = n;
	LIST_INIT(&pp->servers);
	set_text(&pp->pool.name, name);
	LIST_INSERT_HEAD(&n->pools, pp, link);
	return pp;
}

static void pool_free(struct probed_pool *pp, bool tell)
{
	while (!LIST_EMPTY(&pp->servers)) server_free(LIST_FIRST(&pp->servers), tell);
	LIST_REMOVE(pp, link);
	free((char *)pp->pool.name);
	free(pp->pool.health.http_path);
	free(pp->script);
	free(pp);
}

/* --- servers ------------------------------------------------------------------------------- */

static struct probed_server *server_find(const struct probed_pool *pp, const struct nanny_server *s)
{
	struct probed_server *ps;
	HASH_FIND_STR(pp->by_name, s->name, ps);
	return ps && ps->port == s->port && !strcmp(ps->host, s->host) ? ps : NULL;
}

static void pool_want(struct probed_pool *pp, const struct nanny_pool *p)
{
	struct probed_server *ps, *next;
	LIST_FOREACH (ps, &pp->servers, link) ps->wanted = false;
	/* First remove, then add: a server may have the same name and another address, and the vote
	 * on the old one is to be taken back first. */
	for (uint32_t i = 0; i < p->server_count; i++)
		if ((ps = server_find(pp, &p->servers[i]))) ps->wanted = true;
	LIST_FOREACH_SAFE (ps, &pp->servers, link, next)
		if (!ps->wanted) server_free(ps, true);
	for (uint32_t i = 0; i < p->server_count; i++) {
		ps = server_find(pp, &p->servers[i]);
		if (!ps) ps = server_new(pp, &p->servers[i]);
		ps->wanted = true;
		server_login_copy(&ps->login, &p->servers[i].login);
	}
}

void nanny_want(struct nanny *n, const struct nanny_pool *pools, uint32_t count)
{
	struct probed_pool *pp, *next;
	LIST_FOREACH (pp, &n->pools, link) pp->wanted = false;
	for (uint32_t i = 0; i < count; i++) {
		if (pools[i].is_same && (pp = pool_find(n, pools[i].name))) pp->wanted = true;
		if (pools[i].is_same || pools[i].health.probe == PROBE_NONE) continue;
		pp = pool_find_or_add(n, pools[i].name);
		pp->wanted = true;
		pool_set(pp, &pools[i]);
		pool_want(pp, &pools[i]);
	}
	LIST_FOREACH_SAFE (pp, &n->pools, link, next)
		if (!pp->wanted) pool_free(pp, true);
	nanny_review(n);
}

void nanny_free(struct nanny **n)
{
	if (!*n) return;
	while (!LIST_EMPTY(&(*n)->pools)) pool_free(LIST_FIRST(&(*n)->pools), false);
	io_timer_stop(&(*n)->review);
	resolver_free(&(*n)->resolver);
	json_decref((*n)->losses);
	free(*n);
	*n = NULL;
}

struct probe_counts {
	uint32_t total, bad;
	uint32_t turned; /* turned bad within doubt_ms, or will with the next bad probe */
};

static struct probe_counts count_servers(const struct nanny *n, uint64_t now)
{
	struct probe_counts s = { .total = n->server_count };
	const struct probed_server *ps;
	LIST_FOREACH (ps, &n->troubled, troubled) {
		/* For a cache, the majority and the cap guard against all but a total loss. */
		if (ps->owner->pool.health.has_default_fall) {
			s.bad +=
			    !ps->refuses && (ps->bad || 2 * ps->run > ps->owner->pool.health.fall);
			continue;
		}
		s.bad += ps->bad;
		if (ps->bad)
			s.turned +=
			    ps->turned_us && now - ps->turned_us < n->events.doubt_ms * 1000ull;
		else s.turned += ps->run > 0 && ps->run + 1 >= ps->owner->pool.health.fall;
	}
	return s;
}

/* Write to n->why why it should abstain; false: no reason. */
static bool nanny_find_reason(struct nanny *n, uint64_t now)
{
	struct probe_counts s = count_servers(n, now);
	if (n->told) {
		snprintf(n->why, sizeof(n->why), "%s", n->told_why);
		return true;
	}
	if (s.turned >= 2 && s.turned * 2 >= s.total) {
		snprintf(n->why, sizeof(n->why), "%u of %u servers turned bad within %u s",
			 s.turned, s.total, (n->events.doubt_ms + 999) / 1000);
		return true;
	}
	if (s.total >= 2 && s.bad == s.total) {
		snprintf(n->why, sizeof(n->why), "none of %u servers can be reached", s.total);
		return true;
	}
	return false;
}

static void nanny_set_abstains(struct nanny *n, bool abstains)
{
	if (n->abstains == abstains) return;
	n->abstains = abstains;
	if (abstains) log_warn("abstaining: %s", n->why);
	else log_notice("votes again");
	n->events.on_abstain(n->events.ctx, abstains ? n->why : NULL);
}

/* Call it after each change that may be a reason to abstain, or to vote again. */
static void nanny_review(struct nanny *n)
{
	uint64_t now = clock_now_us(), rest = n->events.doubt_ms * 1000ull;
	if (nanny_find_reason(n, now)) {
		n->doubted_us = now;
		nanny_set_abstains(n, true);
	} else if (n->abstains && now - n->doubted_us >= rest) {
		nanny_set_abstains(n, false);
	}
	if (n->abstains) io_timer_set(&n->review, rest / 10 + 1);
	else io_timer_stop(&n->review);
}

static void nanny_on_review(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	nanny_review(owner);
}

void nanny_doubt(struct nanny *n, bool doubt, const char *why)
{
	n->told = doubt;
	snprintf(n->told_why, sizeof(n->told_why), "%s", why ? why : "told so");
	nanny_review(n);
}

const char *nanny_abstains(const struct nanny *n)
{
	return n->abstains ? n->why : NULL;
}

/* --- probes and votes ---------------------------------------------------------------------- */

/* 0 <= result < n; n > 0 */
static uint64_t nanny_random(struct nanny *n, uint64_t below)
{
	n->random ^= n->random << 13;
	n->random ^= n->random >> 7;
	n->random ^= n->random << 17;
	return n->random % below;
}

static void server_vote(const struct probed_server *ps, bool changed, bool restarted)
{
	const struct nanny_events *e = &ps->owner->nanny->events;
	struct nanny_vote v = {
		.pool = ps->owner->pool.name,
		.server = ps->name,
		.host = ps->host,
		.port = ps->port,
		.bad = ps->bad,
		.refuses = ps->refuses,
		.answers = !ps->has_failed,
		.is_presumed = ps->is_presumed,
		.is_untested = ps->is_untested,
		.is_brief = ps->is_brief,
		.is_certain = ps->is_certain,
		.changed = changed,
		.restarted = restarted,
		.process = ps->lacks_info ? "unknown" : ps->incarnation,
		.why = ps->why,
		.since_ms = ps->since_ms,
	};
	e->on_vote(e->ctx, &v);
}

/* --- results ------------------------------------------------------------------------------- */

static void server_set_troubled(struct probed_server *ps, bool is_troubled)
{
	if (is_troubled == ps->is_troubled) return;
	ps->is_troubled = is_troubled;
	if (is_troubled) LIST_INSERT_HEAD(&ps->owner->nanny->troubled, ps, troubled);
	else LIST_REMOVE(ps, troubled);
}

static void server_set_bad(struct probed_server *ps, bool bad, const char *why)
{
	const char *pool = ps->owner->pool.name;
	ps->bad = bad;
	ps->run = 0;
	ps->is_brief = ps->is_untested = ps->is_certain = false;
	ps->turned_us = bad ? clock_now_us() : 0;
	ps->since_ms = clock_wall_us() / 1000;
	snprintf(ps->why, sizeof(ps->why), "%s", why);
	if (bad) log_warn("%s: server %s is bad: %s", pool, ps->name, why);
	else log_notice("%s: server %s is healthy: %s", pool, ps->name, why);
}

/* NULL: the probes decide. */
static const char *server_loss(const struct probed_server *ps)
{
	const struct probed_pool *pp = ps->owner;
	const json_t *lost = json_object_get(pp->nanny->losses, pp->pool.name);
	if (pp->pool.health.probe != PROBE_REDIS) return NULL;
	return json_string_value(json_object_get(lost, ps->name));
}

void nanny_set_losses(struct nanny *n, json_t *losses)
{
	struct probed_pool *pp;
	struct probed_server *ps;
	json_decref(n->losses);
	n->losses = losses;
	LIST_FOREACH (pp, &n->pools, link) {
		if (json_object_size(json_object_get(losses, pp->pool.name)) == 0) continue;
		LIST_FOREACH (ps, &pp->servers, link) {
			if (ps->bad || !server_loss(ps)) continue;
			server_set_bad(ps, true, server_loss(ps));
			server_set_troubled(ps, true);
			if (!n->abstains) nanny_review(n);
			server_vote(ps, true, false);
		}
	}
}

/* Count the result. True: the server has turned bad or good. */
static bool server_count_probe(struct probed_server *ps, const struct probe_result *r)
{
	const struct health_spec *h = &ps->owner->pool.health;
	const char *loss = server_loss(ps);
	bool bad = r->outcome != PROBE_GOOD || loss;
	if (bad == ps->bad) {
		/* Else one answer in ten seconds would keep a server in the ring. */
		ps->run = h->has_default_fall && !bad && ps->run > 0 ? ps->run - 1 : 0;
		return false;
	}
	uint32_t limit = bad ? h->fall : h->rise;
	const bool is_dead = loss || (h->has_default_fall && ps->refusals >= REFUSALS);
	if (++ps->run < limit && !is_dead) return false;
	char why[PROBE_WHY_MAX];
	snprintf(why, sizeof(why), "%u good probes in a row", ps->run);
	ps->silences = ps->run - 1; /* server_count_silence() adds this probe */
	server_set_bad(ps, bad, loss ? loss : bad ? r->why : why);
	ps->is_brief = bad && !is_dead;
	return true;
}

/* A machine that boots may refuse for a moment, before its server listens. */
static void server_count_silence(struct probed_server *ps, const struct probe_result *r)
{
	const struct nanny_pool *p = &ps->owner->pool;
	const bool may_boot = ps->refusals > 0 && ps->refusals < REFUSALS;
	if (r->outcome != PROBE_GOOD) ps->silences++;
	else if (ps->silences > 0) ps->silences--;
	const uint32_t brief_ms = p->gutter_ms > 0 ? p->gutter_ms : p->timeout_ms;
	ps->is_brief = brief_ms > 0 && (r->outcome == PROBE_GOOD || r->is_silent || may_boot) &&
		       (uint64_t)ps->silences * p->health.interval_ms <= brief_ms;
}

/* True: the vote against the server has to say something else now. */
static bool server_note_cause(struct probed_server *ps, const struct probe_result *r)
{
	const bool refused = ps->refuses, was_presumed = ps->is_presumed, was_brief = ps->is_brief;
	const bool answers = r->outcome == PROBE_GOOD;
	if (ps->is_brief) server_count_silence(ps, r);
	ps->refuses = ps->bad && (refused || ps->refusals > 0);
	ps->is_presumed = ps->bad && answers && (was_presumed || was_brief);
	if (!ps->bad || (refused == ps->refuses && was_presumed == ps->is_presumed &&
			 was_brief == ps->is_brief))
		return false;
	const char *loss = server_loss(ps);
	if (loss || !answers) ps->is_untested = false;
	if (loss || !answers) snprintf(ps->why, sizeof(ps->why), "%s", loss ? loss : r->why);
	return true;
}

/* A nanny that starts during a silence has no run id to compare, but the uptime tells. With a
 * gutter, no ejection may have come that would flush what the server has loaded. */
static bool server_has_started_unseen(const struct probed_server *ps, const struct probe_result *r)
{
	enum { SLACK_S = 2 }; /* the uptime counts whole seconds */
	const bool is_down = ps->refuses && !ps->is_brief;
	return ps->owner->pool.gutter_ms > 0 && ps->has_failed && !is_down && !ps->incarnation[0] &&
	       r->uptime_s > 0 &&
	       r->uptime_s <= (clock_now_us() - ps->added_us) / 1000000 + SLACK_S;
}

/* True if nothing shows whether the server has restarted: this nanny has never identified the
 * process, and without INFO there is no uptime either. */
static bool server_has_unknown_age(const struct probed_server *ps, const struct probe_result *r)
{
	return r->lacks_info && !ps->incarnation[0] && ps->client_id == 0;
}

static bool server_note_process(struct probed_server *ps, const struct probe_result *r)
{
	/* The process has not ended then, so a client has flushed its scripts. */
	const bool is_unbroken = r->has_old_conn && !ps->has_failed;
	const bool is_new = server_has_started_unseen(ps, r);
	ps->has_failed = r->outcome != PROBE_GOOD;
	if (!r->incarnation[0] && !r->client_id) return false;
	/* If the user's rights have changed, old and new cannot be compared. */
	const bool other = r->client_id ? r->client_id <= ps->client_id
					: ps->incarnation[0] && ps->lacks_info == r->lacks_info &&
					      strcmp(ps->incarnation, r->incarnation) != 0;
	memcpy(ps->incarnation, r->incarnation, sizeof(ps->incarnation));
	ps->lacks_info = r->lacks_info;
	ps->client_id = r->client_id;
	if (!is_new && (!other || is_unbroken)) return false;
	log_notice("%s: server %s was restarted", ps->owner->pool.name, ps->name);
	return true;
}

bool nanny_has_opinions(const struct nanny *n)
{
	return n->opinion_count == n->server_count;
}

static void server_form_opinion(struct probed_server *ps)
{
	struct nanny *n = ps->owner->nanny;
	if (ps->has_opinion) return;
	ps->has_opinion = true;
	n->opinion_count++;
	if (nanny_has_opinions(n) && n->events.on_opinions) n->events.on_opinions(n->events.ctx);
}

static void server_not_probed(struct probed_server *ps, const char *why)
{
	if (!ps->unprobed_told)
		log_warn("%s: server %s cannot be probed: %s", ps->owner->pool.name, ps->name, why);
	ps->unprobed_told = true;
}

/* --- probing ------------------------------------------------------------------------------- */

/* The next probe begins one interval after this one began, up to a tenth sooner or later. */
static void server_schedule(struct probed_server *ps, uint64_t took_us)
{
	uint64_t interval = ps->owner->pool.health.interval_ms * 1000ull;
	uint64_t wait = interval * 9 / 10 + nanny_random(ps->owner->nanny, interval / 5 + 1);
	if (ps->owner->pool.health.has_default_fall && !ps->bad && ps->refusals > 0 &&
	    wait > REFUSED_AGAIN_US)
		wait = REFUSED_AGAIN_US;
	io_timer_set(&ps->timer, wait > took_us ? wait - took_us : 0);
}

/* A server that fails, or is another process than before, may have got another address. */
static void server_follow_name(struct probed_server *ps, const struct probe_result *r)
{
	struct resolver *resolver = ps->owner->nanny->resolver;
	const bool is_other = r->incarnation[0] && strcmp(ps->incarnation, r->incarnation) != 0;
	if (r->outcome == PROBE_GOOD && r->addr.len)
		resolver_prefer(resolver, ps->address, &r->addr);
	const struct net_addr *in_use = resolver_addr(resolver, ps->address);
	if (r->outcome == PROBE_GOOD && in_use) ps->proven = *in_use;
	else if (r->outcome != PROBE_GOOD || is_other) ps->proven.len = 0;
	if (r->outcome != PROBE_GOOD || is_other)
		resolver_refresh(resolver, ps->address, clock_now_us());
}

static void server_on_result(void *ctx, const struct probe_result *r)
{
	struct probed_server *ps = ctx;
	struct nanny *n = ps->owner->nanny;
	ps->probe = NULL;
	ps->owner->has_answered |= r->has_answered;
	const bool is_refused = r->is_refused || (r->is_hung_up && ps->owner->has_answered);
	ps->refusals = is_refused ? ps->refusals + 1 : 0;
	server_schedule(ps, r->took_us);
	if (ps->address) server_follow_name(ps, r);
	if (r->outcome == PROBE_UNKNOWN) {
		server_not_probed(ps, r->why);
		/* Where it has no word, it only fails to eject; but it would veto a promotion. */
		if (!ps->owner->pool.has_replicas) server_form_opinion(ps);
		return;
	}
	ps->unprobed_told = false;
	const bool was_bad = ps->bad, was_brief = ps->is_brief;
	bool changed = server_count_probe(ps, r);
	const bool knows_more = server_note_cause(ps, r);
	const bool may_be_new = was_brief && server_has_unknown_age(ps, r);
	bool restarted = server_note_process(ps, r);
	const struct health_spec *h = &ps->owner->pool.health;
	/* A brief silence ejects no server. So the restart counts, also if it ends that silence. */
	const bool may_serve = was_brief || (!ps->bad && !changed);
	if ((restarted || may_be_new) && may_serve && h->has_default_fall &&
	    h->probe == PROBE_REDIS) {
		server_set_bad(ps, true,
			       restarted ? "it was restarted, and may have loaded stale values"
					 : "it may have restarted: INFO is not allowed");
		changed = !was_bad;
		ps->refuses = true;
		ps->is_presumed = false;
		ps->is_certain = was_brief && restarted;
	}
	server_set_troubled(ps, ps->bad || ps->run > 0);
	/* Review before voting: if this is the reason to abstain, the vote must not count. While
	 * it abstains a timer reviews, so that thousands of votes do not each count all servers. */
	if (changed && !n->abstains) nanny_review(n);
	if (changed || restarted || may_be_new || knows_more) server_vote(ps, changed, restarted);
	if (ps->bad || ps->run == 0) server_form_opinion(ps);
}

static struct net_addr address_at(const struct net_addr *addr, uint16_t port)
{
	struct net_addr a = *addr;
	if (a.ss.ss_family == AF_INET) ((struct sockaddr_in *)&a.ss)->sin_port = htons(port);
	if (a.ss.ss_family == AF_INET6) ((struct sockaddr_in6 *)&a.ss)->sin6_port = htons(port);
	return a;
}

/* addresses: NULL: the host is numeric. */
static void server_probe(struct probed_server *ps, const struct address_list *addresses)
{
	const struct probed_pool *pp = ps->owner;
	const struct health_spec *h = &pp->pool.health;
	struct address_list moved;
	uint16_t port = ps->port;
	if (h->probe == PROBE_HTTP && h->http_port && port) {
		port = h->http_port;
		if (addresses) {
			moved = *addresses;
			for (uint32_t i = 0; i < moved.count; i++)
				moved.items[i] = address_at(&moved.items[i], port);
			addresses = &moved;
		}
	}
	struct probe_target t = {
		.kind = h->probe,
		.endpoint = { ps->host, port },
		.addresses = addresses,
		.pool = pp->pool.name,
		.server = ps->name,
		.login = ps->login,
		.http_path = h->http_path ? h->http_path : "/",
		.script = pp->script,
		.timeout_ms = h->timeout_ms,
		.bears_misconf = !pp->pool.has_replicas,
		.incarnation = h->has_default_fall ? ps->incarnation : NULL,
		.line = &ps->line,
	};
	ps->probe = probe_start(pp->nanny->loop, &t, server_on_result, ps);
}

static void server_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct probed_server *ps = owner;
	if (!ps->host[0]) {
		server_on_result(ps, &(struct probe_result){ .outcome = PROBE_ILL,
							     .why = "no primary is known" });
		return;
	}
	const struct resolver_answer *name =
	    ps->address ? resolver_answer(ps->owner->nanny->resolver, ps->address) : NULL;
	if (!name || name->addresses.count > 0) {
		server_probe(ps, name ? &name->addresses : NULL);
		return;
	}
	if (ps->proven.len > 0) {
		server_probe(ps, &(struct address_list){ .items = { ps->proven }, .count = 1 });
		return;
	}
	/* Proxies cannot connect again to a name that is gone, so that counts as a refusal.
	 */
	struct probe_result r = { .outcome = name->is_gone ? PROBE_ILL : PROBE_UNKNOWN,
				  .is_refused = name->is_gone };
	snprintf(r.why, sizeof(r.why), "%s",
		 name->is_gone ? "its name does not exist any more"
			       : "no address is known for its name");
	server_on_result(ps, &r);
}

/* --- servers ------------------------------------------------------------------------------- */

/* Not at once: a process that dies may close its listener last. */
static void server_on_line_down(void *ctx, const char *why)
{
	(void)why;
	struct probed_server *ps = ctx;
	ps->proven.len = 0;
	if (ps->address) resolver_refresh(ps->owner->nanny->resolver, ps->address, clock_now_us());
	if (!ps->probe && !ps->bad && ps->owner->pool.health.has_default_fall)
		io_timer_set(&ps->timer, REFUSED_AGAIN_US / 3);
}

static uint32_t nanny_watch(struct nanny *n, const struct nanny_server *s)
{
	struct net_addr numeric;
	if (!s->host[0] || net_addr_numeric(s->host, s->port, &numeric)) return 0;
	struct resolver_config config = { 0 }; /* the next probe reads the new addresses */
	if (!n->resolver) n->resolver = resolver_new(io_loop_base(n->loop), &config);
	return resolver_watch(n->resolver, s->host, s->port);
}

/* First probes are spread over one interval. A Redis with a gutter is probed sooner: until the
 * nanny knows its run id, it cannot tell a stall from a restart. */
static uint64_t first_probe_delay_us(const struct probed_pool *pp)
{
	enum { SPACING_US = 10000 };
	uint64_t spread_us = pp->pool.health.interval_ms * 1000ull;
	uint64_t soon_us = (uint64_t)pp->nanny->server_count * SPACING_US;
	if (pp->pool.gutter_ms > 0 && pp->pool.health.probe == PROBE_REDIS && soon_us < spread_us)
		spread_us = soon_us;
	return nanny_random(pp->nanny, spread_us + 1);
}

static struct probed_server *server_new(struct probed_pool *pp, const struct nanny_server *s)
{
	static const struct server_conn_events resting = { NULL, server_on_line_down };
	struct probed_server *ps = xcalloc(1, sizeof(*ps));
	ps->line = (struct probe_line){ .events = &resting, .ctx = ps };
	ps->owner = pp;
	ps->name = strdup(s->name);
	ps->host = strdup(s->host);
	if (!ps->name || !ps->host) abort();
	ps->port = s->port;
	ps->address = nanny_watch(pp->nanny, s);
	ps->added_us = clock_now_us();
	ps->since_ms = clock_wall_us() / 1000;
	io_timer_init(&ps->timer, pp->nanny->loop, server_on_timer, ps);
	io_timer_set(&ps->timer, first_probe_delay_us(pp));
	LIST_INSERT_HEAD(&pp->servers, ps, link);
	HASH_ADD_KEYPTR(hh, pp->by_name, ps->name, strlen(ps->name), ps);
	pp->nanny->server_count++;
	if (!s->ejected) return ps;
	ps->bad = ps->is_presumed = ps->is_untested = true;
	server_set_troubled(ps, true);
	snprintf(ps->why, sizeof(ps->why), "ejected, and not probed good yet");
	server_vote(ps, true, false);
	return ps;
}

/* tell: take the vote on it back. */
static void server_free(struct probed_server *ps, bool tell)
{
	LIST_REMOVE(ps, link);
	HASH_DEL(ps->owner->by_name, ps);
	ps->owner->nanny->server_count--;
	ps->owner->nanny->opinion_count -= ps->has_opinion;
	server_set_troubled(ps, false);
	if (tell && ps->bad) {
		ps->bad = ps->refuses = ps->is_brief = false;
		snprintf(ps->why, sizeof(ps->why), "no longer probed");
		server_vote(ps, true, false);
	}
	probe_cancel(&ps->probe);
	probe_line_close(&ps->line);
	io_timer_stop(&ps->timer);
	if (ps->address) resolver_unwatch(ps->owner->nanny->resolver, ps->address);
	free(ps->name);
	free(ps->host);
	server_login_copy(&ps->login, NULL);
	free(ps);
}

struct nanny *nanny_new(struct io_loop *l, const struct nanny_events *events)
{
	struct nanny *n = xcalloc(1, sizeof(*n));
	n->loop = l;
	n->events = *events;
	if (!n->events.doubt_ms) n->events.doubt_ms = NANNY_DOUBT_MS;
	n->random = events->seed * 2 + 0x9e3779b97f4a7c15u; /* never 0, as the constant is odd */
	LIST_INIT(&n->pools);
	io_timer_init(&n->review, l, nanny_on_review, n);
	return n;
}
