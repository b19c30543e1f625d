#include "agent/follow/identity.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/store/ephemeral.h"
#include "agent/store/mirror.h"
#include "common/base/clock.h"
#include "common/base/disk.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/base/memory.h"

enum {
	RANDOM_CHARS = 32,
	BOOT_CHARS = 8,
	INSTANCE_MAX = RANDOM_CHARS + BOOT_CHARS + 2,
	RETRY_US = 500000,
	GRACE_MS = 2000, /* on top of the time-out of a session */
};

struct agent_identity {
	struct store *store;
	struct mirror *mirror;
	struct keeper *keeper; /* of what is registered while another has the id */
	const struct agent_config *config;
	void (*on_change)(void *ctx);
	void *ctx;
	struct io_timer retry, grace;
	bool connected, busy;
	bool ours;
	bool kept;		     /* our instance was on the disk before this start */
	bool held;		     /* it has been, in this session */
	bool swept;		     /* what we once registered without an id is gone */
	char path[STORE_PATH_MAX];   /* live/ID                                     */
	char instance[INSTANCE_MAX]; /* who we are, whatever our id: RANDOM.BOOT    */
	char problem[320];	     /* who has the id instead; "": nobody          */
};

/* --- instance ------------------------------------------------------------------------------ */

static bool is_random(struct slice text)
{
	if (text.n != RANDOM_CHARS) return false;
	for (size_t i = 0; i < text.n; i++)
		if (!strchr("0123456789abcdef", text.p[i])) return false;
	return true;
}

static void make_random(char out[RANDOM_CHARS + 1])
{
	unsigned char bytes[RANDOM_CHARS / 2];
	random_bytes(bytes, sizeof(bytes));
	hex_encode(bytes, sizeof(bytes), out);
}

/* `anew`: not the one on the disk, which another process has, too. */
static void identity_load_instance(struct agent_identity *i, bool anew)
{
	char path[DISK_PATH_MAX], random[RANDOM_CHARS + 1];
	i->kept = false;
	char boot[BOOT_CHARS + 1];
	struct scratch text = { 0 };
	snprintf(path, sizeof(path), "%.4000s/instance", i->config->state_dir);
	if (!anew && disk_read(path, RANDOM_CHARS, &text, NULL) &&
	    is_random(scratch_slice(&text))) {
		snprintf(random, sizeof(random), "%.*s", RANDOM_CHARS, text.p);
		i->kept = true;
	} else {
		make_random(random);
		if (!disk_replace(path, (struct slice){ random, RANDOM_CHARS }, 0640))
			log_warn("%s cannot be written: %s; after a crash this agent must wait "
				 "until its old session has expired",
				 path, strerror(errno));
	}
	disk_read_proc("/proc/sys/kernel/random/boot_id", boot, sizeof(boot));
	snprintf(i->instance, sizeof(i->instance), "%s.%s", random, boot);
	scratch_fini(&text);
}

/* --- without an id ------------------------------------------------------------------------- */

static void unnamed_path(const struct agent_identity *i, const char *dir, char path[STORE_PATH_MAX])
{
	snprintf(path, STORE_PATH_MAX, "%s/unnamed-%.8s", dir, i->instance);
}

/* So that operators see it, and a ring does not change without its proxies. */
static void identity_register_unnamed(struct agent_identity *i)
{
	char path[STORE_PATH_MAX];
	const struct agent_config *c = i->config;
	json_t *doc =
	    json_pack("{s:s, s:s, s:s, s:s, s:[]}", "host", c->host, "rack", c->rack ? c->rack : "",
		      "version", TWINRING_VERSION, "problem", i->problem, "proxies");
	char *text = json_text_take(doc, JSON_COMPACT | JSON_SORT_KEYS);
	unnamed_path(i, "agents", path);
	keeper_set(i->keeper, path, slice_of(text), false);
	unnamed_path(i, "live", path);
	keeper_set(i->keeper, path, SLICE("{}"), true);
	free(text);
}

static void identity_unregister_unnamed(struct agent_identity *i)
{
	char path[STORE_PATH_MAX];
	unnamed_path(i, "agents", path);
	/* An earlier run may have left it, or a restored backup may have brought it back. */
	if (i->swept) keeper_unset(i->keeper, path);
	else keeper_sweep(i->keeper, path);
	i->swept = true;
	unnamed_path(i, "live", path);
	keeper_unset(i->keeper, path);
}

static void identity_on_grace(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct agent_identity *i = owner;
	if (!i->problem[0] || i->ours) return;
	log_error("%s; until then it takes no part in the fleet's decisions", i->problem);
	identity_register_unnamed(i);
}

/* --- the node ------------------------------------------------------------------------------ */

static void identity_set(struct agent_identity *i, bool ours)
{
	if (ours) {
		i->held = true;
		i->problem[0] = 0;
		io_timer_stop(&i->grace);
		identity_unregister_unnamed(i);
	}
	if (i->ours == ours) return;
	i->ours = ours;
	i->on_change(i->ctx);
}

/* What we know of the node is out of date: the answer to a new question calls identity_work(). */
static void identity_look(struct agent_identity *i)
{
	mirror_data(i->mirror, i->path);
	mirror_refresh(i->mirror, i->path);
}

static void identity_on_created(void *ctx, enum store_rc rc, const struct store_stat *stat,
				const char *path)
{
	(void)stat;
	(void)path;
	struct agent_identity *i = ctx;
	i->busy = false;
	if (!i->connected || rc == STORE_AWAY) return;
	identity_look(i);
	if (rc == STORE_OK) identity_set(i, true);
	if (rc == STORE_OK || rc == STORE_NODE_EXISTS) return;
	log_warn("%s cannot be written: %s", i->path, store_rc_text(rc));
	io_timer_set(&i->retry, RETRY_US);
}

static void identity_on_deleted(void *ctx, enum store_rc rc, const struct store_stat *stat,
				const char *path)
{
	(void)stat;
	(void)path;
	struct agent_identity *i = ctx;
	i->busy = false;
	if (i->connected && rc != STORE_AWAY) identity_look(i);
}

static void identity_create(struct agent_identity *i)
{
	const struct agent_config *c = i->config;
	json_t *doc = json_pack("{s:i, s:s, s:s}", "pid", (int)getpid(), "host", c->host,
				"instance", i->instance);
	char *text = json_text_take(doc, JSON_COMPACT | JSON_SORT_KEYS);
	i->busy = true;
	store_create(i->store, i->path, slice_of(text), STORE_EPHEMERAL | STORE_PARENTS,
		     identity_on_created, i);
	free(text);
}

/* For how long the node may yet turn out to be what a crash of our own has left: of before a
 * reboot, or of a container that keeps nothing. */
static uint64_t identity_doubt_us(const struct agent_identity *i, const char *instance)
{
	bool other = instance && strncmp(instance, i->instance, RANDOM_CHARS) != 0;
	return i->kept && other ? 0 : (i->config->session_timeout_ms + GRACE_MS) * 1000ull;
}

/* Another session's node: of ours before this one, or of another agent. */
static void identity_meet(struct agent_identity *i, const struct mirror_node *n)
{
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
	const char *instance = json_string_value(json_object_get(doc, "instance"));
	const char *host = json_string_value(json_object_get(doc, "host"));
	bool same = instance && strcmp(instance, i->instance) == 0;
	if (same && !i->held) {
		i->busy = true;
		store_delete(i->store, i->path, n->stat.version, identity_on_deleted, i);
	} else if (!i->problem[0]) {
		uint64_t doubt_us = same ? 0 : identity_doubt_us(i, instance);
		/* A copy of the directory, on one machine, has the same instance. */
		if (same) identity_load_instance(i, true);
		snprintf(i->problem, sizeof(i->problem),
			 "the agent at %.60s (process %d) already uses the id \"%.60s\": give this "
			 "agent, at %.60s, another id",
			 host ? host : "another host",
			 (int)json_integer_value(json_object_get(doc, "pid")), i->config->id,
			 i->config->host);
		io_timer_set(&i->grace, doubt_us);
		identity_set(i, false);
	}
	json_decref(doc);
}

static void identity_work(void *ctx)
{
	struct agent_identity *i = ctx;
	if (!i->connected || i->busy) return;
	const struct mirror_node *n = mirror_data(i->mirror, i->path);
	switch (n->state) {
	case MIRROR_PENDING: return;
	case MIRROR_NONE: identity_create(i); return;
	case MIRROR_OK: break;
	}
	if (n->stat.mine) identity_set(i, true);
	else identity_meet(i, n);
}

static void identity_on_retry(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	identity_work(owner);
}

/* --- life ---------------------------------------------------------------------------------- */

void identity_session(struct agent_identity *i, enum store_session session)
{
	i->connected = session != STORE_LOST;
	if (session == STORE_NEW_SESSION) i->held = false;
	keeper_session(i->keeper, session);
	identity_set(i, false);
	if (!i->connected) return;
	i->swept = false;
	identity_look(i);
	if (session == STORE_NEW_SESSION && !i->busy) identity_create(i);
}

void identity_changed(struct agent_identity *i, const char *path)
{
	mirror_changed(i->mirror, path);
}

bool identity_ours(const struct agent_identity *i)
{
	return i->ours;
}

const char *identity_problem(const struct agent_identity *i)
{
	return i->problem[0] ? i->problem : NULL;
}

bool identity_leave(struct agent_identity *i)
{
	char path[STORE_PATH_MAX];
	io_timer_stop(&i->grace);
	identity_unregister_unnamed(i);
	unnamed_path(i, "agents", path);
	return keeper_has_deleted(i->keeper, path);
}

struct agent_identity *identity_new(struct io_loop *l, struct store *s,
				    const struct agent_config *c, void (*on_change)(void *ctx),
				    void *ctx)
{
	struct agent_identity *i = xcalloc(1, sizeof(*i));
	i->store = s;
	i->config = c;
	i->on_change = on_change;
	i->ctx = ctx;
	snprintf(i->path, sizeof(i->path), "live/%.255s", c->id);
	identity_load_instance(i, false);
	io_timer_init(&i->retry, l, identity_on_retry, i);
	io_timer_init(&i->grace, l, identity_on_grace, i);
	i->mirror = mirror_new(l, s, identity_work, i);
	i->keeper = keeper_new(l, s);
	return i;
}

void identity_free(struct agent_identity **i)
{
	if (!*i) return;
	io_timer_stop(&(*i)->retry);
	io_timer_stop(&(*i)->grace);
	keeper_free(&(*i)->keeper);
	mirror_free(&(*i)->mirror);
	free(*i);
	*i = NULL;
}
