#include "agent/follow/dead_proxies.h"

#include <stdio.h>

#include "agent/view/out.h"
#include "common/base/clock.h"

enum {
	/* Wait this long before reporting a proxy as dead. The delay covers a restart of the proxy,
	 * and the moment in which a starting proxy has created its lock file but not yet locked
	 * it. */
	GRACE_US = 900000,
	REPORTED_MAX = 32,
};

struct search {
	struct dead_proxies *dead;
	json_t *missed_before;
	const char *run_dir;
};

/* Takes ownership of `lock`. */
static void add_missing(const struct search *s, const char *name, json_t *lock)
{
	const json_int_t now_us = (json_int_t)clock_now_us();
	json_t *missed = json_incref(json_object_get(s->missed_before, name));
	if (missed == NULL)
		missed = json_pack("{s:I, s:I}", "at_us", now_us, "since",
				   (json_int_t)(clock_wall_us() / 1000));
	if (now_us - out_integer(missed, "at_us") >= GRACE_US &&
	    json_array_size(s->dead->report) < REPORTED_MAX)
		json_array_append_new(s->dead->report,
				      json_pack("{s:s, s:I, s:O?}", "name", name, "since",
						out_integer(missed, "since"), "lock", lock));
	json_object_set_new(s->dead->missed, name, missed);
	json_decref(lock);
}

static void on_free_lock(void *ctx, const char *name)
{
	const struct search *s = ctx;
	add_missing(s, name, json_sprintf("%s/%s.lock", s->run_dir, name));
}

void dead_proxies_update(struct dead_proxies *d, const struct push *push, const char *run_dir)
{
	struct search s = { .dead = d, .missed_before = d->missed, .run_dir = run_dir };
	struct push_proxy first;
	const bool has_proxy = push_list(push, &first, 1) > 0;
	json_decref(d->report);
	d->report = json_array();
	d->missed = json_object();
	push_each_dead(push, on_free_lock, &s);
	/* A proxy that stops cleanly leaves no lock file. So remember the name of a running proxy
	 * in `last_running`, and report that name as dead once no proxy runs.
	 *
	 * If no proxy runs but a lock file is left, the proxy has crashed, and on_free_lock() has
	 * already recorded it. Clear `last_running` in that case. Otherwise the proxy would still
	 * be reported after somebody has deleted its lock file. */
	if (has_proxy) snprintf(d->last_running, sizeof(d->last_running), "%s", first.name);
	else if (json_object_size(d->missed) > 0) d->last_running[0] = '\0';
	else if (d->last_running[0] != '\0') add_missing(&s, d->last_running, NULL);
	json_decref(s.missed_before);
}

void dead_proxies_fini(struct dead_proxies *d)
{
	json_decref(d->missed);
	json_decref(d->report);
	*d = (struct dead_proxies){ 0 };
}
