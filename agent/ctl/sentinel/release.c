#include "agent/ctl/sentinel/release.h"

#include <stdlib.h>

#include "agent/ctl/sentinel/exchange.h"
#include "agent/ctl/spec/replica_guard.h"
#include "agent/ctl/spec/replica_watch.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/view/out.h"
#include "agent/view/replica_status.h"
#include "common/base/clock.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/replica_report.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"

enum { CHECK_MS = 100, GIVE_UP_US = 60000000 };

/* The values of `masteruser` and `masterauth` for the instances of one server. */
struct replication_login {
	const char *server, *user, *password;
};

struct release {
	struct ctl *ctl;
	struct arena *a;
	const struct pool_spec *pool;
	struct shard_statuses shards;
	struct {
		struct replication_login *items;
		size_t count;
	} logins;
};

/* --- before anything is changed ------------------------------------------------------------ */

static bool has_role(const struct instance_status *instance, enum replica_role role)
{
	return text_eq(instance->role, replica_role_name(role));
}

/* Sets r->shards. An instance that is down would keep the coordinator's login, or return as a
 * second master. */
static bool await_all_in_sync(struct release *r, const struct pool_view *v)
{
	r->shards = replica_status(r->ctl->client, r->a, v);
	array_each (shard, r->shards)
		array_each (i, shard->instances) {
			if (has_role(i, REPLICA_ROLE_AWAY)) {
				ctl_say(
				    "%s: %s is away, but every instance must be in sync; see: %s",
				    v->name, i->address, ADVISE(SEE_SERVERS, .pool = v->name));
				return false;
			}
			if (has_role(i, REPLICA_ROLE_SYNCING) &&
			    replica_watch_in_sync(r->ctl, v->name, shard->server, i->address) !=
				CTL_OK)
				return false;
		}
	return true;
}

static bool read_logins(struct release *r, const struct credentials *given)
{
	array_each (shard, r->shards) {
		const struct server_spec *s = pool_spec_server(r->pool, shard->server);
		const struct credentials c = given != NULL ? *given : credentials_of(r->pool, s);
		const bool is_inline = c.file == NULL && c.env == NULL;
		char why[400];
		char *read =
		    is_inline ? NULL : credentials_read(&c, PROTOCOL_REDIS, why, sizeof(why));
		if (!is_inline && read == NULL) {
			ctl_say("%s: %s", r->pool->name, why);
			return false;
		}
		*array_add(r->a, &r->logins) =
		    (struct replication_login){ shard->server, arena_text(r->a, c.user),
						arena_text(r->a, is_inline ? c.password : read) };
		free(read);
	}
	return true;
}

static struct replication_login *login_at(const struct release *r, const struct exchange *e)
{
	return array_find(r->logins, e->server->ring_name);
}

/* Redis checks the user's rights first, and then refuses this PSYNC for its arguments. */
static void plan_trial(struct exchange *e, const struct replication_login *login)
{
	e->peer.login = (struct server_login){ .tls = e->peer.login.tls };
	if (text_is_set(login->user)) exchange_add(e, "AUTH", login->user, login->password);
	else if (text_is_set(login->password)) exchange_add(e, "AUTH", login->password);
	exchange_add(e, "REPLCONF");
	exchange_add(e, "PSYNC", "?", "0", "FAILOVER");
}

static bool has_passed_trial(struct exchange *e, struct replication_login *login)
{
	struct exchange_command *first = e->commands.items;
	/* A replica with `masterauth` cannot follow a primary that has no password. */
	if (handshake_needs_no_password(first->reply)) {
		login->password = "";
		first->reply = SLICE("+OK\r\n");
	}
	if (!redis_refuses_command(exchange_reply(e))) e->commands.count--;
	return !exchange_is_refused(e, "the login for replicas");
}

/* The primary is left out, because the coordinator has revoked PSYNC there. */
static bool can_logins_replicate(const struct release *r)
{
	const struct exchanges instances = exchanges_with_instances(r->a, r->pool);
	struct exchanges replicas = { 0 };
	array_each (e, instances) {
		if (text_eq(array_find(r->shards, e->server->ring_name)->primary, e->address))
			continue;
		plan_trial(e, login_at(r, e));
		*array_add(r->a, &replicas) = *e;
	}
	if (!exchanges_run(replicas)) return false;
	array_each (e, replicas) {
		if (has_passed_trial(e, login_at(r, e))) continue;
		ctl_say("%s: with --user and --password-file, name a login that may run PSYNC and "
			"REPLCONF",
			r->pool->name);
		return false;
	}
	return true;
}

/* --- the coordinator ----------------------------------------------------------------------- */

static enum ctl_exit edit_spec(void *, const struct pool_view *now, struct scratch *text_out)
{
	json_t *other = json_string(promoted_by_name(PROMOTED_BY_OTHER));
	const struct edit edits[] = {
		{ .op = EDIT_SET, .path = { { "promoted_by" } }, .depth = 1, .value = other },
		{ .op = EDIT_REMOVE, .path = { { "primary_racks" } }, .depth = 1 },
	};
	const enum ctl_exit e =
	    spec_change_edits(now, edits, sizeof(edits) / sizeof(*edits), text_out);
	json_decref(other);
	return e;
}

bool release_is_pending(struct ctl *c, const struct pool_view *v, const char *server)
{
	struct primary_record record;
	return pool_is_coordinated(view_pool(v)) ||
	       replica_guard_read_record(c, v->name, server, &record);
}

/* The coordinator deletes a server's record after its last change of that server. */
static enum ctl_exit stop_coordinator(const struct release *r)
{
	const struct spec_change change = { .pool = r->pool->name,
					    .fn = edit_spec,
					    .done = "the coordinator stops promoting",
					    .how = "promoted_by=other",
					    .wait = true,
					    .is_quiet = true };
	const enum ctl_exit e =
	    pool_is_coordinated(r->pool) ? spec_change(r->ctl, &change) : CTL_OK;
	if (e != CTL_OK || r->ctl->dry_run) return e;
	const uint64_t end_us = clock_now_us() + GIVE_UP_US;
	struct primary_record record;
	follow_begin();
	array_each (shard, r->shards)
		while (replica_guard_read_record(r->ctl, r->pool->name, shard->server, &record)) {
			if (clock_now_us() < end_us && follow_wait(r->ctl, CHECK_MS)) continue;
			ctl_say("%s: the coordinator has not released %s yet; see: %s",
				r->pool->name, shard->server,
				ADVISE(SEE_STATUS, .pool = r->pool->name));
			return CTL_FAILED;
		}
	return CTL_OK;
}

/* --- the instances ------------------------------------------------------------------------- */

static bool run_all(struct exchanges instances, const char *what)
{
	bool is_done = exchanges_run(instances);
	array_each (e, instances) is_done &= !exchange_is_refused(e, what);
	return is_done;
}

/* That closes the replicas' connections, so they log in again at once. */
static void delete_replica_users(struct arena *a, struct exchange *e)
{
	for (struct slice rest = resp_elements(exchange_reply(e)); rest.n > 0;) {
		const struct slice user = resp_text(resp_next_value(&rest));
		if (slice_begins(user, SLICE(REPLICA_USER_PREFIX)))
			exchange_add(e, "ACL", "DELUSER",
				     arena_printf(a, "%.*s", (int)user.n, user.p));
	}
}

static bool set_logins(const struct release *r, struct exchanges instances)
{
	array_each (e, instances) {
		exchange_add(e, "CONFIG", "SET", "masteruser", login_at(r, e)->user);
		exchange_add(e, "CONFIG", "SET", "masterauth", login_at(r, e)->password);
		exchange_add(e, "CONFIG", "SET", "min-replicas-to-write", "0");
		exchange_add(e, "ACL", "USERS");
	}
	if (!run_all(instances, "a setting")) return false;
	array_each (e, instances) delete_replica_users(r->a, e);
	return run_all(instances, "ACL DELUSER");
}

/* Sentinel expects each instance's file to have its role. */
static bool save_settings(struct exchanges instances)
{
	array_each (e, instances) exchange_add(e, "CONFIG", "REWRITE");
	if (!exchanges_run(instances)) return false;
	array_each (e, instances)
		if (exchange_is_refused(e, "CONFIG REWRITE"))
			out_note("warning: before %s restarts, set its replicaof and masterauth",
				 e->address);
	return true;
}

enum ctl_exit release_pool(struct ctl *c, struct arena *a, const struct pool_view *v,
			   const struct credentials *login)
{
	struct release r = { .ctl = c, .a = a, .pool = view_pool(v) };
	if (v->next != NULL) {
		ctl_say("%s: keys are moving; wait for the end of that change: %s", v->name,
			ADVISE(SEE_TRANSITION, .pool = v->name));
		return CTL_REFUSED;
	}
	if (!await_all_in_sync(&r, v) || !read_logins(&r, login) || !can_logins_replicate(&r))
		return CTL_REFUSED;
	enum ctl_exit e = stop_coordinator(&r);
	if (e != CTL_OK || c->dry_run) return e;
	const struct exchanges instances = exchanges_with_instances(a, r.pool);
	if (!set_logins(&r, instances) || !save_settings(instances)) return CTL_FAILED;
	array_each (shard, r.shards)
		if (e == CTL_OK) e = replica_watch_in_sync(c, v->name, shard->server, NULL);
	return e;
}
