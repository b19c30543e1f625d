#include "agent/coordinate/transition/restart_watch.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"

enum { WATCH_EVERY_MS = 3000, WATCH_TIMEOUT_MS = 1000, WATCH_AT_ONCE = 64, WATCH_KEY_MAX = 600 };

struct watched_server {
	struct restart_watch *owner;
	char *key; /* "host port name" */
	char *host, *name;
	uint16_t port;
	struct server_login login;
	bool is_replicated;		 /* `host` and `port` are those of its primary */
	bool is_coordinated;		 /* ... and `history` counts, not the process */
	char history[LABEL_PROCESS_MAX]; /* see struct primary_place; "": no primary is known */
	struct address_list addresses;	 /* of the primary */
	struct probe *probe;
	struct probe_line line;
	char incarnation[PROBE_INCARNATION_MAX];
	char last[PROBE_INCARNATION_MAX]; /* the same, but never forgotten: for the next probe */
	struct replication_position written;
	bool wanted, due;
	bool out;		     /* ejected or lost: not asked, but `written` is kept */
	uint64_t begun_us, asked_us; /* the latest probe, and the latest that has ended */
	UT_hash_handle hh;
};

struct restart_watch {
	struct io_loop *loop;
	struct watched_server *servers;
	struct io_timer round;
	uint32_t running;
	struct watched_server *resume; /* none before it can be probed now; NULL: not known */
	bool is_at_rest;	       /* no keys move */
	enum probe_kind kind;
	void (*on_restart)(void *ctx, const char *server, const char *why);
	void *ctx;
};

static void watch_probe_due(struct restart_watch *w);

static void watched_on_probed(void *ctx, const struct probe_result *r)
{
	struct watched_server *x = ctx;
	struct restart_watch *w = x->owner;
	x->probe = NULL;
	x->asked_us = x->begun_us;
	w->running--;
	bool known = r->outcome == PROBE_GOOD && r->incarnation[0];
	const char *is = x->is_coordinated ? x->history : r->incarnation;
	bool other = known && x->incarnation[0] && strcmp(x->incarnation, is) != 0;
	if (known) snprintf(x->incarnation, sizeof(x->incarnation), "%s", is);
	if (known) snprintf(x->last, sizeof(x->last), "%s", r->incarnation);
	if (known) x->written = r->written;
	if (x->due) w->resume = NULL;
	watch_probe_due(w);
	const char *why = x->is_replicated
			      ? "has another primary, or was restarted: its last writes may be gone"
			      : "was restarted: its data may be gone";
	if (other) w->on_restart(w->ctx, x->name, why);
}

static void watch_probe_due(struct restart_watch *w)
{
	for (struct watched_server *x = w->resume ? w->resume : w->servers; x; x = x->hh.next) {
		w->resume = x;
		if (w->running >= WATCH_AT_ONCE) return;
		if (!x->due || x->probe || x->out) continue;
		if (x->is_replicated && !x->history[0]) continue;
		struct probe_target t = {
			.kind = w->kind,
			.endpoint = { x->host, x->port },
			.addresses = x->is_replicated ? &x->addresses : NULL,
			.pool = "",
			.server = x->name,
			.login = x->login,
			.timeout_ms = WATCH_TIMEOUT_MS,
			.asks_position = true,
			.incarnation = x->last,
			/* While keys move we must know whom new connections reach. */
			.line = w->is_at_rest ? &x->line : NULL
		};
		x->due = false;
		x->begun_us = clock_now_us();
		w->running++;
		x->probe = probe_start(w->loop, &t, watched_on_probed, x);
	}
}

static void watch_on_timer(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct restart_watch *w = owner;
	struct watched_server *x, *next;
	HASH_ITER (hh, w->servers, x, next) {
		x->due = true;
	}
	w->resume = NULL;
	watch_probe_due(w);
	io_timer_set(&w->round, WATCH_EVERY_MS * 1000ull);
}

static void watched_stop(struct watched_server *x)
{
	if (x->probe) x->owner->running--;
	probe_cancel(&x->probe);
	probe_line_close(&x->line);
	x->incarnation[0] = 0;
	x->due = true;
}

static void watched_free(struct watched_server *x)
{
	watched_stop(x);
	HASH_DEL(x->owner->servers, x);
	free(x->key);
	server_login_copy(&x->login, NULL);
	free(x->host);
	free(x->name);
	free(x);
}

static struct watched_server *watched_find(const struct restart_watch *w,
					   const struct server_spec *s, char key_out[WATCH_KEY_MAX])
{
	struct watched_server *x;
	snprintf(key_out, WATCH_KEY_MAX, "%.250s %u %.250s", s->endpoint.host, s->endpoint.port,
		 s->ring_name);
	HASH_FIND_STR(w->servers, key_out, x);
	return x;
}

struct replication_position restart_watch_position(const struct restart_watch *w,
						   const struct server_spec *s)
{
	char key[WATCH_KEY_MAX];
	const struct watched_server *x = watched_find(w, s, key);
	return x ? x->written : (struct replication_position){ 0 };
}

static void watched_follow_primary(struct watched_server *x, const struct pool_spec *pool,
				   const struct server_spec *s,
				   const struct primary_watch *primaries)
{
	x->is_replicated = server_is_replicated(pool, s);
	const bool is_coordinated = x->is_replicated && pool_is_coordinated(pool);
	/* With its first or last replica a server is known by another kind of name. */
	if (x->is_coordinated != is_coordinated) x->incarnation[0] = 0;
	x->is_coordinated = is_coordinated;
	const struct primary_place *p = x->is_replicated ? primary_watch_find(primaries, s) : NULL;
	const struct endpoint *at = p ? &p->endpoint : &s->endpoint;
	const char *history = p ? p->history : "";
	if (endpoint_equal(at, &(struct endpoint){ x->host, x->port }) &&
	    strcmp(history, x->history) == 0)
		return;
	if (x->probe) x->owner->running--;
	probe_cancel(&x->probe);
	free(x->host);
	x->host = xstrdup(at->host);
	x->port = at->port;
	if (p) x->addresses = p->addresses;
	snprintf(x->history, sizeof(x->history), "%s", history);
	x->due = true;
}

static struct watched_server *watched_want(struct restart_watch *w, const struct pool_spec *p,
					   const struct server_spec *s, bool out)
{
	char key[WATCH_KEY_MAX];
	struct watched_server *x = watched_find(w, s, key);
	if (!x) {
		x = calloc(1, sizeof(*x));
		if (!x || !(x->key = strdup(key)) || !(x->host = strdup(s->endpoint.host)) ||
		    !(x->name = strdup(s->ring_name)))
			abort();
		x->owner = w;
		x->port = s->endpoint.port;
		x->due = true;
		HASH_ADD_KEYPTR(hh, w->servers, x->key, strlen(x->key), x);
	}
	x->out = out && (x->out || !x->wanted); /* only if it is out in both rings */
	x->wanted = true;
	const struct server_login login = server_login_of(p, s);
	server_login_copy(&x->login, &login);
	return x;
}

static void watch_ring(struct restart_watch *w, const struct pool_state *state,
		       const struct pool_spec *ring, const struct pool_spec *p, bool is_next,
		       const struct primary_watch *primaries)
{
	for (uint32_t i = 0; i < p->server_count; i++) {
		const struct server_spec *s = &p->servers[i];
		const bool lost =
		    state->transition && transition_is_lost_box(&state->transition->rules, ring, s);
		const bool out = lost || tree_server_ejection(state, ring, s, is_next);
		watched_follow_primary(watched_want(w, p, s, out), p, s, primaries);
	}
}

void restart_watch_set(struct restart_watch *w, const struct pool_state *state,
		       const struct pool_spec *ring, const struct pool_spec *next,
		       const struct primary_watch *primaries)
{
	struct watched_server *x, *after;
	w->is_at_rest = !state->transition;
	w->kind = next->protocol == PROTOCOL_REDIS ? PROBE_REDIS : PROBE_MEMCACHED;
	HASH_ITER (hh, w->servers, x, after) {
		x->wanted = false;
	}
	watch_ring(w, state, ring, ring, false, primaries);
	watch_ring(w, state, ring, next, true, primaries);
	HASH_ITER (hh, w->servers, x, after) {
		if (!x->wanted) watched_free(x);
		else if (x->out) watched_stop(x);
	}
	w->resume = NULL;
	if (!io_timer_armed(&w->round)) watch_on_timer(0, 0, w);
	else watch_probe_due(w);
}

bool restart_watch_asked_since(struct restart_watch *w, uint64_t since_us)
{
	bool all = true;
	struct watched_server *x, *next;
	HASH_ITER (hh, w->servers, x, next) {
		if (x->out || x->asked_us >= since_us) continue;
		x->due |= x->begun_us < since_us;
		all = false;
	}
	w->resume = NULL;
	if (!all) watch_probe_due(w);
	return all;
}

void restart_watch_forget(struct restart_watch *w)
{
	struct watched_server *x, *next;
	HASH_ITER (hh, w->servers, x, next) {
		x->incarnation[0] = 0;
	}
}

struct restart_watch *
restart_watch_new(struct io_loop *l,
		  void (*on_restart)(void *ctx, const char *server, const char *why), void *ctx)
{
	struct restart_watch *w = xcalloc(1, sizeof(*w));
	*w = (struct restart_watch){ .loop = l, .on_restart = on_restart, .ctx = ctx };
	io_timer_init(&w->round, l, watch_on_timer, w);
	return w;
}

void restart_watch_free(struct restart_watch **w)
{
	if (!*w) return;
	struct watched_server *x, *next;
	io_timer_stop(&(*w)->round);
	HASH_ITER (hh, (*w)->servers, x, next) {
		watched_free(x);
	}
	free(*w);
	*w = NULL;
}
