#include "agent/coordinate/transition/memcached_check.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/server/probe.h"
#include "agent/server/size_settings.h"
#include "common/base/memory.h"

enum { CHECK_TIMEOUT_MS = 3000, AT_ONCE = 64, SETTINGS_SAMPLES = 8 };

struct checked_server {
	struct memcached_check *check;
	struct probe *probe;
	char *host, *name;
	uint16_t port;
	bool target;
	json_t *settings; /* see size_settings.h */
	struct server_login login;
};

struct memcached_check {
	struct io_loop *loop;
	struct checked_server *servers;
	uint32_t count, begun, ended;
	bool ok, promote;
	char why[200];
	memcached_check_fn done;
	void *ctx;
};

static void check_more(struct memcached_check *c);

static void check_on_probed(void *ctx, const struct probe_result *r)
{
	struct checked_server *a = ctx;
	struct memcached_check *c = a->check;
	a->probe = NULL;
	c->ended++;
	bool good = r->outcome == PROBE_GOOD;
	if (good && strcmp(r->incarnation, PROBE_CAPS_PROMOTE) != 0) c->promote = false;
	if (!good && a->target) {
		c->ok = false;
		if (!c->why[0])
			snprintf(c->why, sizeof(c->why), "server %.80s: %.100s", a->name, r->why);
	}
	if (c->ended == c->count) c->done(c->ctx, c->ok, c->promote, c->why);
	else check_more(c);
}

static void check_more(struct memcached_check *c)
{
	while (c->begun < c->count && c->begun - c->ended < AT_ONCE) {
		struct checked_server *a = &c->servers[c->begun++];
		struct probe_target t = { .kind = PROBE_MEMCACHED,
					  .endpoint = { a->host, a->port },
					  .pool = "",
					  .server = a->name,
					  .login = a->login,
					  .settings = a->settings,
					  .timeout_ms = CHECK_TIMEOUT_MS };
		a->probe = probe_caps(c->loop, &t, check_on_probed, a);
	}
}

static char *copy_of(const char *text)
{
	char *copy = text ? strdup(text) : NULL;
	if (text && !copy) abort();
	return copy;
}

static void check_add(struct memcached_check *c, const struct pool_spec *p, bool target)
{
	for (uint32_t i = 0; i < p->server_count; i++) {
		const struct server_spec *s = &p->servers[i];
		if (s->ejected) continue;
		c->servers[c->count++] = (struct checked_server){ .check = c,
								  .host = copy_of(s->endpoint.host),
								  .name = copy_of(s->ring_name),
								  .port = s->endpoint.port,
								  .target = target,
								  .settings = json_object() };
		const struct server_login login = server_login_of(p, s);
		server_login_copy(&c->servers[c->count - 1].login, &login);
	}
}

struct memcached_check *memcached_check_new(struct io_loop *l, const struct pool_spec *ring,
					    const struct pool_spec *next, memcached_check_fn done,
					    void *ctx)
{
	struct memcached_check *c = xcalloc(1, sizeof(*c));
	*c = (struct memcached_check){
		.loop = l,
		.servers = calloc(ring->server_count + next->server_count + 1, sizeof(*c->servers)),
		.ok = true,
		.promote = true,
		.done = done,
		.ctx = ctx,
	};
	if (!c->servers) abort();
	check_add(c, next, true);
	check_add(c, ring, false);
	check_more(c);
	return c;
}

static bool is_new(const struct memcached_check *c, const struct checked_server *a)
{
	for (const struct checked_server *old = c->servers; old < c->servers + c->count; old++)
		if (!old->target && old->port == a->port && strcmp(old->host, a->host) == 0)
			return false;
	return true;
}

void memcached_check_notes(const struct memcached_check *c, char *out, size_t size)
{
	struct scratch text = { 0 };
	json_t *worse = json_object();
	for (const struct checked_server *a = c->servers; a < c->servers + c->count; a++) {
		if (!is_new(c, a)) continue;
		json_object_clear(worse);
		for (uint32_t i = 0, samples = 0; i < c->count && samples < SETTINGS_SAMPLES; i++) {
			if (c->servers[i].target) continue;
			size_settings_compare(a->settings, c->servers[i].settings, worse);
			samples++;
		}
		if (json_object_size(worse) == 0) continue;
		scratch_printf(&text, "%s%.60s ", text.n > 0 ? "\n" : "", a->name);
		size_settings_put_worse(worse, &text);
	}
	snprintf(out, size, "%.*s", (int)text.n, text.n > 0 ? text.p : "");
	json_decref(worse);
	scratch_fini(&text);
}

void memcached_check_free(struct memcached_check **check)
{
	struct memcached_check *c = *check;
	if (!c) return;
	for (uint32_t i = 0; i < c->count; i++) {
		probe_cancel(&c->servers[i].probe);
		json_decref(c->servers[i].settings);
		free(c->servers[i].host);
		free(c->servers[i].name);
		server_login_copy(&c->servers[i].login, NULL);
	}
	free(c->servers);
	free(c);
	*check = NULL;
}
