#include "common/net/resolver.h"

#include <errno.h>
#include <event2/event.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/slice.h"
#include "common/net/dns_call.h"
#include "common/net/dns_threads.h"
#include "common/net/open_names.h"

struct resolver_job {
	struct dns_job job; /* must be first */
	resolver_lookup_fn lookup;
	uint32_t id;
	uint64_t serial; /* tells an id's earlier use from the present one */
	uint16_t port;
	enum lookup_outcome outcome;
	const char *why; /* static, when nothing was found */
	struct address_list found;
	char host[];
};

struct resolver_watch {
	struct resolver *resolver;
	struct event *timer; /* next lookup; NULL: numeric, never looked up */
	char *host;
	uint16_t port;
	uint32_t id;
	uint64_t serial;
	bool is_running;       /* a helper thread has its job */
	uint64_t began_us;     /* of the latest lookup */
	uint64_t unfound_us;   /* when the first lookup since the last success began; or 0 */
	uint64_t wanted_us;    /* a lookup has to begin then or later: resolver_refresh() */
	uint32_t follow_up_ms; /* until the next lookup, if that is sooner than usual; or 0 */
	struct resolver_answer answer;
};

struct resolver {
	struct event_base *base;
	struct resolver_config config;
	struct dns_threads *threads; /* NULL until the first name */
	struct event *answers;
	struct resolver_watch **watches; /* [id - 1]; NULL: free */
	uint32_t cap;
	uint64_t serial;
};

/* --- lookup -------------------------------------------------------------------------------- */

static enum lookup_outcome resolver_getaddrinfo(const char *host, uint16_t port,
						struct address_list *list_out, const char **why_out)
{
	struct addrinfo hints = { .ai_flags = AI_NUMERICSERV, .ai_socktype = SOCK_STREAM };
	struct addrinfo *list;
	char service[6];
	snprintf(service, sizeof(service), "%u", port);
	errno = 0;
	int g = dns_call_addresses(DNS_AS_CONFIGURED, host, service, &hints, &list);
	if (g != 0) {
		/* glibc may call a name unknown when it could not even open /etc/hosts. */
		const bool is_ours = errno == EMFILE || errno == ENFILE || errno == ENOMEM;
		*why_out =
		    is_ours ? "no descriptor or memory left to resolve with" : gai_strerror(g);
		return !is_ours && (g == EAI_NONAME || g == EAI_NODATA) ? LOOKUP_NO_NAME
									: LOOKUP_NO_ANSWER;
	}
	for (const struct addrinfo *ai = list; ai; ai = ai->ai_next) {
		struct net_addr addr = { .len = ai->ai_addrlen };
		memcpy(&addr.ss, ai->ai_addr, ai->ai_addrlen);
		address_list_add(list_out, &addr);
	}
	freeaddrinfo(list);
	return LOOKUP_FOUND;
}

static void resolver_job_run(void *arg)
{
	struct resolver_job *job = arg;
	job->outcome = job->lookup(job->host, job->port, &job->found, &job->why);
}

/* --- answers ------------------------------------------------------------------------------- */

static void resolver_schedule(struct resolver_watch *w, uint32_t ms)
{
	struct timeval in = { ms / 1000, ms % 1000 * 1000 };
	event_add(w->timer, &in);
}

static void resolver_schedule_soon(struct resolver_watch *w)
{
	const uint64_t waited_ms = (clock_now_us() - w->began_us) / 1000;
	resolver_schedule(w, waited_ms < RESOLVER_PAUSE_MS ? RESOLVER_PAUSE_MS - (uint32_t)waited_ms
							   : 0);
}

static void resolver_schedule_next(struct resolver_watch *w)
{
	const struct resolver_config *config = &w->resolver->config;
	const uint32_t usual_ms = w->answer.why ? config->retry_ms : config->refresh_ms;
	if (w->wanted_us > w->began_us) {
		resolver_schedule_soon(w);
		return;
	}
	if (w->follow_up_ms >= usual_ms) w->follow_up_ms = 0;
	resolver_schedule(w, w->follow_up_ms ? w->follow_up_ms : usual_ms);
	w->follow_up_ms *= 2;
}

/* Once for a row of failures of the same kind. */
static void resolver_log_failure(const struct resolver_watch *w, enum lookup_outcome outcome,
				 const char *why, bool is_open)
{
	const bool ends = outcome == LOOKUP_NO_NAME && !is_open && w->answer.addresses.count > 0;
	const char *effect = ends      ? "; no new connection goes to its last address"
			     : is_open ? "; its last address stays while connections to it are open"
				       : "; its last address stays";
	if (outcome != w->answer.outcome || ends)
		log_warn("%s: %s%s", w->host, why, w->answer.addresses.count > 0 ? effect : "");
}

/* The watch may be gone when this returns: the callback may unwatch it. */
static void resolver_answered(struct resolver_watch *w, struct resolver_job *job)
{
	const struct resolver_config *config = &w->resolver->config;
	struct resolver_answer *a = &w->answer;
	const bool is_found = job->outcome == LOOKUP_FOUND;
	const bool had_address = a->addresses.count > 0;
	struct net_addr open;
	const bool is_open =
	    job->outcome == LOOKUP_NO_NAME && open_name_find(w->host, w->port, &open);
	if (is_open) address_list_add(&job->found, &open);
	if (!is_found) resolver_log_failure(w, job->outcome, job->why, is_open);
	else if (a->outcome != LOOKUP_FOUND) log_notice("%s: resolved again", w->host);
	const bool has_moved =
	    job->outcome != LOOKUP_NO_ANSWER && address_list_update(&a->addresses, &job->found);
	if (has_moved) a->is_gone = !is_found;
	if (has_moved && is_found) {
		char name[NET_NAME_MAX];
		net_addr_name(&a->addresses.items[0], name);
		if (had_address) log_notice("%s: moved to %s", w->host, name);
		else log_info("%s: is %s", w->host, name);
	}
	if (is_found) w->unfound_us = 0;
	a->asked_us = w->began_us;
	a->outcome = job->outcome;
	a->why = is_found ? NULL : job->why;
	w->is_running = false;
	resolver_schedule_next(w);
	if (config->on_answer) config->on_answer(config->ctx, w->id, has_moved);
}

static void resolver_on_answers(evutil_socket_t fd, short what, void *arg)
{
	(void)fd, (void)what;
	struct resolver *r = arg;
	struct dns_jobs done;
	struct dns_job *one, *next;
	dns_threads_collect(r->threads, &done);
	STAILQ_FOREACH_SAFE (one, &done, link, next) {
		struct resolver_job *job = (struct resolver_job *)one;
		struct resolver_watch *w = job->id <= r->cap ? r->watches[job->id - 1] : NULL;
		/* Nobody may be interested any more. */
		if (w && w->serial == job->serial) resolver_answered(w, job);
		free(job);
	}
}

/* --- questions ----------------------------------------------------------------------------- */

static bool resolver_start(struct resolver *r)
{
	if (r->threads) return true;
	r->threads = dns_threads_new(RESOLVER_THREADS);
	if (!r->threads) return false;
	r->answers = event_new(r->base, dns_threads_fd(r->threads), EV_READ | EV_PERSIST,
			       resolver_on_answers, r);
	if (!r->answers) abort();
	event_add(r->answers, NULL);
	return true;
}

static void resolver_ask(struct resolver_watch *w)
{
	if (!w->unfound_us) w->unfound_us = clock_now_us();
	if (!resolver_start(w->resolver)) {
		resolver_log_failure(w, LOOKUP_NO_ANSWER, "no descriptor left to resolve with",
				     false);
		w->answer.outcome = LOOKUP_NO_ANSWER;
		resolver_schedule(w, w->resolver->config.retry_ms);
		return;
	}
	w->is_running = true;
	w->began_us = clock_now_us();
	size_t n = strlen(w->host) + 1;
	struct resolver_job *job = xcalloc(1, sizeof(*job) + n);
	job->job = (struct dns_job){ .run = resolver_job_run, .drop = free };
	job->lookup = w->resolver->config.lookup;
	job->id = w->id;
	job->serial = w->serial;
	job->port = w->port;
	memcpy(job->host, w->host, n);
	dns_threads_submit(w->resolver->threads, &job->job);
}

static void resolver_on_timer(evutil_socket_t fd, short what, void *arg)
{
	(void)fd, (void)what;
	resolver_ask(arg);
}

/* --- watches ------------------------------------------------------------------------------- */

static uint32_t resolver_slot(struct resolver *r)
{
	for (uint32_t i = 0; i < r->cap; i++)
		if (!r->watches[i]) return i;
	uint32_t cap = r->cap ? r->cap * 2 : 16, slot = r->cap;
	struct resolver_watch **grown = xrealloc(r->watches, cap * sizeof(struct resolver_watch *));
	for (uint32_t i = r->cap; i < cap; i++) grown[i] = NULL;
	r->watches = grown;
	r->cap = cap;
	return slot;
}

uint32_t resolver_watch(struct resolver *r, const char *host, uint16_t port)
{
	uint32_t slot = resolver_slot(r);
	struct resolver_watch *w = xcalloc(1, sizeof(*w));
	w->resolver = r;
	w->host = xstrdup(host);
	w->port = port;
	w->id = slot + 1;
	w->serial = ++r->serial;
	r->watches[slot] = w;
	if (net_addr_numeric(host, port, &w->answer.addresses.items[0])) {
		w->answer.addresses.count = 1;
		return w->id;
	}
	if (port == 0) { /* a path that no socket can have: nothing to look up */
		log_warn("%s: not usable as the path of a unix socket", host);
		return w->id;
	}
	w->timer = evtimer_new(r->base, resolver_on_timer, w);
	if (!w->timer) abort();
	resolver_ask(w);
	return w->id;
}

void resolver_unwatch(struct resolver *r, uint32_t id)
{
	struct resolver_watch *w = id && id <= r->cap ? r->watches[id - 1] : NULL;
	if (!w) return;
	r->watches[id - 1] = NULL;
	if (w->timer) event_free(w->timer);
	free(w->host);
	free(w);
}

const struct net_addr *resolver_addr(const struct resolver *r, uint32_t id)
{
	const struct resolver_watch *w = id && id <= r->cap ? r->watches[id - 1] : NULL;
	return w && w->answer.addresses.count > 0 ? &w->answer.addresses.items[0] : NULL;
}

const struct resolver_answer *resolver_answer(const struct resolver *r, uint32_t id)
{
	return &r->watches[id - 1]->answer;
}

uint64_t resolver_unfound_since(const struct resolver *r, uint32_t id)
{
	return r->watches[id - 1]->unfound_us;
}

bool resolver_refresh(struct resolver *r, uint32_t id, uint64_t since_us)
{
	struct resolver_watch *w = r->watches[id - 1];
	if (!w->timer || w->answer.asked_us >= since_us) return false;
	if (since_us > w->wanted_us) w->wanted_us = since_us;
	w->follow_up_ms = RESOLVER_FOLLOW_UP_MS;
	if (!w->is_running) resolver_schedule_soon(w);
	return true;
}

void resolver_prefer(struct resolver *r, uint32_t id, const struct net_addr *addr)
{
	address_list_prefer(&r->watches[id - 1]->answer.addresses, addr);
}

/* --- life ---------------------------------------------------------------------------------- */

struct resolver *resolver_new(struct event_base *base, const struct resolver_config *config)
{
	struct resolver *r = xcalloc(1, sizeof(*r));
	r->base = base;
	r->config = *config;
	if (!r->config.refresh_ms) r->config.refresh_ms = RESOLVER_REFRESH_MS;
	if (!r->config.retry_ms) r->config.retry_ms = RESOLVER_RETRY_MS;
	if (!r->config.lookup) r->config.lookup = resolver_getaddrinfo;
	return r;
}

void resolver_free(struct resolver **r)
{
	if (!*r) return;
	for (uint32_t id = 1; id <= (*r)->cap; id++) resolver_unwatch(*r, id);
	if ((*r)->answers) event_free((*r)->answers);
	dns_threads_free(&(*r)->threads);
	free((*r)->watches);
	free(*r);
	*r = NULL;
}
