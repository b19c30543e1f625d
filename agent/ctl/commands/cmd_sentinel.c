/* cmd_sentinel.c - twinringctl sentinel check, close, release and refresh: the hand-over from Redis
 * Sentinel to the coordinator, and the way back. */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/sentinel/foreign_close.h"
#include "agent/ctl/sentinel/masters.h"
#include "agent/ctl/sentinel/pool_fit.h"
#include "agent/ctl/sentinel/release.h"
#include "agent/ctl/sentinel/sentinel_file.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/view/out.h"
#include "agent/view/replica_status.h"
#include "common/base/clock.h"
#include "common/base/disk.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/replication.h"

/* What each of the commands begins with. */
struct hand_over {
	struct ctl *ctl;
	const struct args *args;
	struct arena *a;
	struct pool_views views; /* all pools */
};

static enum ctl_exit run_step(struct ctl *c, const struct args *args,
			      enum ctl_exit (*step)(const struct hand_over *h))
{
	struct arena a = { 0 };
	struct hand_over h = { .ctl = c, .args = args, .a = &a };
	enum ctl_exit e = views_read(c, NULL, VIEW_STATE, &h.views);
	if (e == CTL_OK) e = step(&h);
	arena_fini(&a);
	views_fini(&h.views);
	return e;
}

/* Prints why, and returns NULL, unless this pool is in force and has replicas. */
static const struct pool_view *find_pool(const struct hand_over *h, const char *name)
{
	array_each (v, h->views) {
		const struct pool_spec *pool = view_pool(v);
		if (strcmp(v->name, name) != 0 || pool == NULL) continue;
		if (pool->protocol == PROTOCOL_REDIS && !pool_is_cluster(pool) &&
		    pool_is_replicated(pool))
			return v;
		ctl_say("%s has no Redis server with replicas", name);
		return NULL;
	}
	ctl_say("no pool '%s' is in force", name);
	return NULL;
}

static bool read_login(const struct args *args, struct credentials *out)
{
	*out = (struct credentials){ .user = args_option(args, "user"),
				     .file = args_option(args, "password-file") };
	if (out->user == NULL || out->file != NULL) return true;
	ctl_say("--user needs --password-file");
	return false;
}

/* The operands are POOL HOST:PORT... As in the option `sentinels`, the pool's `tls` applies. */
static bool read_sentinels(const struct hand_over *h, const struct pool_spec *pool,
			   struct exchanges *out)
{
	struct credentials given;
	if (!read_login(h->args, &given)) return false;
	const struct server_login login = { .user = given.user,
					    .password_file = given.file,
					    .tls = &pool->tls };
	for (unsigned i = 1; i < h->args->count; i++) {
		struct replica_spec address;
		if (!copy_parse(h->args->operands[i], &address)) return false;
		*array_add(h->a, out) = exchange_with(h->a, &address.endpoint, &login);
		replica_spec_fini(&address);
	}
	return true;
}

static const struct ctl_option sentinel_options[] = {
	{ "user", 0, "USER", "the user at these addresses" },
	{ "password-file", 0, "FILE", "a file with the password for these addresses" },
	{ NULL, 0, NULL, NULL },
};

/* --- check --------------------------------------------------------------------------------- */

static bool is_named_before(struct named_masters masters, const struct named_master *m)
{
	for (const struct named_master *other = masters.items; other < m; other++)
		if (text_eq(other->name, m->name) && text_eq(other->address, m->address))
			return true;
	return false;
}

static enum ctl_exit check_step(const struct hand_over *h)
{
	const struct pool_view *v = find_pool(h, h->args->operands[0]);
	struct exchanges sentinels = { 0 };
	struct named_masters masters = { 0 };
	if (v == NULL) return CTL_REFUSED;
	if (!read_sentinels(h, view_pool(v), &sentinels)) return CTL_USAGE;
	if (!masters_ask(h->a, sentinels, &masters)) return CTL_FAILED;
	if (masters.count == 0) ctl_say("these Sentinels monitor no master");
	enum ctl_exit e = masters.count > 0 ? CTL_OK : CTL_FAILED;
	if (!pool_fits_clients(h->a, view_pool(v))) e = CTL_FAILED;
	json_t *found = arena_hold(h->a, json_array());
	array_each (m, masters) {
		if (is_named_before(masters, m)) continue;
		const char *pool = masters_find_pool(m, &h->views);
		json_array_append_new(found, json_pack("{s:s, s:s, s:s?}", "master", m->name,
						       "address", m->address, "pool", pool));
		if (pool == NULL) {
			ctl_say(
			    "%s at %s has no pool: no server has that name and lists that Redis",
			    m->name, m->address);
			e = CTL_FAILED;
		} else if (!h->ctl->json) {
			out_line("%s at %s has the pool %s", m->name, m->address, pool);
		}
	}
	if (h->ctl->json) out_json(json_pack("{s:O}", "masters", found));
	return e;
}

static enum ctl_exit check_run(struct ctl *c, const struct args *a)
{
	return run_step(c, a, check_step);
}

const struct ctl_command cmd_sentinel_check = {
	.name = "sentinel check",
	.operands = "POOL HOST:PORT...",
	.help = "check that each master of these Sentinels has a pool",
	.more =
	    "A master has a pool if a server of any pool has the master's name, and lists the\n"
	    "master as an instance. Otherwise the exit status is 1. So it is if clients use a\n"
	    "database or a user that POOL lacks. The Sentinels are asked with the `tls` of POOL.\n",
	.least = 2,
	.most = 1 + SENTINELS_MAX,
	.first = OPERAND_POOL,
	.options = sentinel_options,
	.run = check_run,
};

/* --- close --------------------------------------------------------------------------------- */

/* The servers have the names that Sentinel had for them, so applications may ask for these. */
static void warn_of_unknown_names(const struct pool_spec *pool, struct named_masters masters)
{
	for (uint32_t i = 0; i < pool->server_count; i++)
		if (array_find(masters, pool->servers[i].ring_name) == NULL)
			out_note("warning: no listener has a master named %s",
				 pool->servers[i].ring_name);
}

static enum ctl_exit close_step(const struct hand_over *h)
{
	const struct pool_view *v = find_pool(h, h->args->operands[0]);
	struct exchanges listeners = { 0 };
	struct named_masters masters = { 0 };
	if (v == NULL) return CTL_REFUSED;
	if (!read_sentinels(h, view_pool(v), &listeners)) return CTL_USAGE;
	if (!masters_ask(h->a, listeners, &masters) ||
	    !masters_lead_to(masters, listeners, v->name)) {
		ctl_say("%s: nothing was closed, because clients might not find a proxy", v->name);
		return CTL_REFUSED;
	}
	if (!pool_fits_clients(h->a, view_pool(v))) {
		ctl_say("%s: nothing was closed", v->name);
		return CTL_REFUSED;
	}
	warn_of_unknown_names(view_pool(v), masters);
	const enum ctl_exit e = foreign_close(h->ctl, h->a, view_pool(v));
	if (e == CTL_OK && !h->ctl->dry_run)
		operator_log(h->ctl, v->name, "foreign connections closed", "");
	return e;
}

static enum ctl_exit close_run(struct ctl *c, const struct args *a)
{
	return run_step(c, a, close_step);
}

const struct ctl_command cmd_sentinel_close = {
	.name = "sentinel close",
	.operands = "POOL HOST:PORT...",
	.help = "close the connections that bypass the proxies",
	.more =
	    "Give the addresses at which applications ask for their master. Nothing is closed\n"
	    "unless each address is a Sentinel listener that announces a working proxy for\n"
	    "POOL. Applications then ask again, and connect to that proxy. --dry-run lists the\n"
	    "connections.\n",
	.least = 2,
	.most = 1 + SENTINELS_MAX,
	.first = OPERAND_POOL,
	.writes = true,
	.options = sentinel_options,
	.run = close_run,
};

/* --- release ------------------------------------------------------------------------------- */

static enum ctl_exit release_step(const struct hand_over *h)
{
	const struct pool_view *v = find_pool(h, h->args->operands[0]);
	struct credentials login;
	if (v == NULL) return CTL_REFUSED;
	if (!read_login(h->args, &login)) return CTL_USAGE;
	const enum ctl_exit e = release_pool(h->ctl, h->a, v, login.file != NULL ? &login : NULL);
	if (e != CTL_OK || h->ctl->dry_run) return e;
	if (h->ctl->json) out_json(json_pack("{s:s, s:b}", "pool", v->name, "done", true));
	else out_line("%s: released; no replica is promoted until the Sentinels run", v->name);
	return CTL_OK;
}

static enum ctl_exit release_run(struct ctl *c, const struct args *a)
{
	return run_step(c, a, release_step);
}

static const struct ctl_option release_options[] = {
	{ "user", 0, "USER", "the replicas' masteruser" },
	{ "password-file", 0, "FILE", "a file with the replicas' masterauth" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_sentinel_release = {
	.name = "sentinel release",
	.operands = "POOL",
	.help = "stop promoting, so that Sentinel can take over",
	.more =
	    "Sets `promoted_by: other`, and waits for the coordinator. Then all instances get\n"
	    "a login for replication that also works after a failover, and save it with CONFIG\n"
	    "REWRITE. That login is the pool's, unless the options name another one. Every\n"
	    "instance must be in sync.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_POOL,
	.writes = true,
	.options = release_options,
	.run = release_run,
};

/* --- refresh ------------------------------------------------------------------------------- */

/* Sets the primary of each master that is a server of this pool. */
static bool find_primaries(const struct hand_over *h, const char *pool,
			   struct monitored_masters masters)
{
	const struct pool_view *v = find_pool(h, pool);
	if (v == NULL) return false;
	const struct shard_statuses shards = replica_status(h->ctl->client, h->a, v);
	array_each (m, masters) {
		const struct shard_status *shard = array_find(shards, m->name);
		struct replica_spec primary;
		if (shard == NULL) continue;
		if (m->primary.host != NULL) {
			ctl_say("two of these pools have a server named %s", m->name);
			return false;
		}
		if (release_is_pending(h->ctl, v, m->name)) {
			ctl_say("%s: %s", pool, ADVISE(RELEASE_FIRST, .pool = pool));
			return false;
		}
		if (!text_is_set(shard->primary) ||
		    replica_spec_parse(shard->primary, &primary) != NULL) {
			ctl_say("%s: %s has no primary: %s", pool, m->name,
				text_or(shard->why, ""));
			return false;
		}
		m->primary = (struct endpoint){ (char *)arena_text(h->a, primary.endpoint.host),
						primary.endpoint.port };
		replica_spec_fini(&primary);
	}
	return true;
}

static bool find_all_primaries(const struct hand_over *h, struct monitored_masters masters)
{
	const char *path = h->args->operands[0];
	for (unsigned i = 1; i < h->args->count; i++)
		if (!find_primaries(h, h->args->operands[i], masters)) return false;
	array_each (m, masters) {
		if (m->primary.host != NULL) continue;
		ctl_say("%s monitors %s, which is no server of these pools", path, m->name);
		return false;
	}
	if (masters.count == 0) ctl_say("%s has no line 'sentinel monitor'", path);
	return masters.count > 0;
}

/* The file keeps its owner, because Sentinel does not start unless it can write there. */
static bool replace_file(const char *path, const char *text)
{
	struct stat was;
	char *target = realpath(path, NULL);
	const bool is_done = target != NULL && stat(target, &was) == 0 &&
			     disk_replace(target, slice_of(text), was.st_mode & ALLPERMS) &&
			     chown(target, was.st_uid, was.st_gid) == 0;
	if (!is_done) ctl_say("%s: %s", path, strerror(errno));
	free(target);
	return is_done;
}

static void print_primaries(const struct hand_over *h, struct monitored_masters masters)
{
	json_t *primaries = arena_hold(h->a, json_object());
	array_each (m, masters) {
		const char *address = instance_address(h->a, &m->primary);
		json_object_set_new(primaries, m->name, json_string(address));
		if (!h->ctl->json)
			out_line("%s %s %s at %s", h->args->operands[0],
				 h->ctl->dry_run ? "would name" : "names", m->name, address);
	}
	if (h->ctl->json) out_json(json_pack("{s:O}", "primaries", primaries));
}

static enum ctl_exit refresh_step(const struct hand_over *h)
{
	const char *path = h->args->operands[0];
	struct scratch file = { 0 };
	const enum ctl_exit e = text_read(path, &file);
	const struct slice old = slice_of(arena_take(h->a, &file));
	if (e != CTL_OK) return e;
	const struct monitored_masters masters = sentinel_file_masters(h->a, old);
	if (!find_all_primaries(h, masters)) return CTL_REFUSED;
	/* Sentinel's own epochs count failovers, so the Unix time is higher. */
	const char *fresh = sentinel_file_refresh(h->a, old, masters, clock_wall_us() / 1000000);
	if (!h->ctl->dry_run && !replace_file(path, fresh)) return CTL_FAILED;
	print_primaries(h, masters);
	return CTL_OK;
}

static enum ctl_exit refresh_run(struct ctl *c, const struct args *a)
{
	return run_step(c, a, refresh_step);
}

const struct ctl_command cmd_sentinel_refresh = {
	.name = "sentinel refresh",
	.operands = "FILE POOL...",
	.help = "write the current primaries into a Sentinel's file",
	.more =
	    "Run it before that Sentinel starts. With its old file, a Sentinel can make the\n"
	    "primary a replica of a stale instance. The file keeps its settings and passwords.\n"
	    "Each master in it must be a server of one of the pools, which must be released.\n",
	.least = 2,
	.most = CTL_OPERANDS_MAX,
	.first = OPERAND_FILE,
	.writes = true,
	.run = refresh_run,
};
