#include "agent/coordinate/spec/replica_edits.h"

#include <stdarg.h>
#include <stdio.h>

#include "agent/server/primary_watch.h"
#include "common/base/memory.h"
#include "common/model/pool/primaries.h"
#include "common/model/pool/replication.h"

/* --- which servers stay ------------------------------------------------------------------- */

static bool uses_sentinel(const struct pool_spec *p)
{
	return pool_promoted_by(p) == PROMOTED_BY_SENTINEL;
}

/* The arguments `was` and `is` are the servers of one name in `current` and in `wanted`. True if
 * they are the same server, with the same keys. */
static bool is_same_server(const struct pool_spec *current, const struct server_spec *was,
			   const struct spec *wanted, const struct server_spec *is)
{
	if (uses_sentinel(current) || servers_share_data(current, was, is)) return true;
	/* No address is the same as before. That can happen when a managed service moves all
	 * instances. The operator must confirm with `has_data` that the new addresses have the
	 * keys. */
	return was->replicas.count > 0 && !pool_is_coordinated(current) &&
	       !pool_is_coordinated(wanted->pool) && spec_has_data(wanted, is);
}

static void take_instances(struct server_spec *to, const struct server_spec *from)
{
	to->name = from->name;
	to->endpoint = from->endpoint;
	to->rack = from->rack;
	to->replicas = from->replicas;
}

static struct pool_spec with_own_servers(const struct pool_spec *p)
{
	struct pool_spec out = *p;
	out.servers = xcalloc(p->server_count + 1, sizeof(*out.servers));
	memcpy(out.servers, p->servers, p->server_count * sizeof(*out.servers));
	return out;
}

static bool may_have_edits(const struct pool_spec *current, const struct spec *wanted)
{
	return current->protocol == wanted->pool->protocol &&
	       (pool_replication_setting(current) || pool_replication_setting(wanted->pool));
}

struct pool_spec replica_edits_apply(const struct pool_spec *current, const struct spec *wanted)
{
	struct pool_spec out = with_own_servers(current);
	if (!may_have_edits(current, wanted)) return out;
	for (uint32_t i = 0; i < out.server_count; i++) {
		struct server_spec *was = &out.servers[i];
		const struct server_spec *is = pool_spec_server(wanted->pool, was->ring_name);
		if (is && is_same_server(current, was, wanted, is)) take_instances(was, is);
	}
	return out;
}

struct pool_spec replica_edits_leave_out(const struct pool_spec *current, const struct spec *wanted)
{
	struct pool_spec out = with_own_servers(wanted->pool);
	if (!may_have_edits(current, wanted)) return out;
	for (uint32_t i = 0; i < out.server_count; i++) {
		struct server_spec *is = &out.servers[i];
		const struct server_spec *was = pool_spec_server(current, is->ring_name);
		if (was && is_same_server(current, was, wanted, is)) take_instances(is, was);
	}
	return out;
}

/* --- what is refused ---------------------------------------------------------------------- */

struct check {
	const struct managed_pool *mp;
	const struct pool_spec *current;
	const struct spec *wanted;
	/* Each server's primary, as recorded in the tree. Empty unless the coordinator is in charge
	 * of this pool's promotions. */
	struct primaries records;
	struct err_at *why;
	bool refused;
};

__attribute__((format(printf, 2, 3))) static void refuse(struct check *c, const char *format, ...)
{
	if (c->refused) return;
	c->refused = true;
	va_list args;
	va_start(args, format);
	vsnprintf(c->why->why, sizeof(c->why->why), format, args);
	va_end(args);
	snprintf(c->why->where, sizeof(c->why->where), "servers");
}

/* Find the address of the server's primary. Returns false if it is not known. Otherwise the caller
 * frees *out with replica_spec_fini(). */
static bool find_primary(const struct check *c, const struct server_spec *s,
			 struct replica_spec *out)
{
	/* Prefer the record in the tree, because a promotion is recorded there before the Redis
	 * instances change their roles. */
	const struct primary_record *record = primaries_find(&c->records, s->ring_name);
	if (record) return replica_spec_parse(record->primary.address, out) == NULL;
	const struct primary_place *place = primary_watch_find(c->mp->primary_watch, s);
	/* If no primary was found in a pool that the coordinator manages, replication is not set up
	 * yet. The keys are then still on the instance that the spec gives as the server's
	 * `host`. */
	if (!place && !pool_is_coordinated(c->current)) return false;
	*out =
	    (struct replica_spec){ endpoint_copy(place ? &place->endpoint : &s->endpoint), NULL };
	return true;
}

static bool keeps_all_instances(const struct server_spec *was, const struct server_spec *is)
{
	for (uint32_t i = 0; i < server_instance_count(was); i++) {
		const struct replica_spec instance = server_instance_at(was, i);
		if (server_instance_index(is, &instance.endpoint) < 0) return false;
	}
	return true;
}

static void check_primary_stays(struct check *c, const struct server_spec *was,
				const struct server_spec *is)
{
	const struct spec *wanted = c->wanted;
	struct replica_spec primary;
	struct scratch address = { 0 };
	/* With Sentinel, the primary is found even if the spec does not list its address. */
	if (uses_sentinel(wanted->pool)) return;
	if (!uses_sentinel(c->current) && keeps_all_instances(was, is)) return;
	if (!pool_is_coordinated(c->current) &&
	    (spec_has_data(wanted, is) || wanted->confirm_loss == c->mp->state.epoch))
		return;
	if (!find_primary(c, was, &primary)) {
		refuse(c,
		       "the primary of server %.60s is not known, and may be at an address that is "
		       "removed. The edit waits until a primary is found; to apply it anyway, add "
		       "confirm_loss: %llu",
		       was->ring_name, (unsigned long long)c->mp->state.epoch);
		return;
	}
	replica_spec_print(&primary, &address);
	if (server_instance_index(is, &primary.endpoint) < 0)
		refuse(c,
		       "%.*s is the primary of server %.60s, and has to stay one of its addresses; "
		       "to remove it, first promote another instance",
		       (int)(address.n < 80 ? address.n : 80), address.p, was->ring_name);
	scratch_fini(&address);
	replica_spec_fini(&primary);
}

/* Refuse to give an instance of this server to another server. A transition would treat the two
 * servers as independent, although they have the same data. */
static void check_no_other_owner(struct check *c, const struct server_spec *was)
{
	const struct pool_spec *wanted = c->wanted->pool;
	for (uint32_t i = 0; i < wanted->server_count; i++) {
		const struct server_spec *other = &wanted->servers[i];
		if (!server_is_replicated(c->current, was) && !server_is_replicated(wanted, other))
			continue;
		if (strcmp(other->ring_name, was->ring_name) != 0 &&
		    servers_share_data(c->current, was, other))
			refuse(
			    c,
			    "server %.50s has an address of server %.50s. A server with replicas "
			    "keeps its name; an address can go to another server only in a later "
			    "change",
			    other->ring_name, was->ring_name);
	}
}

static void check_server(struct check *c, const struct server_spec *was)
{
	const struct server_spec *is = pool_spec_server(c->wanted->pool, was->ring_name);
	check_no_other_owner(c, was);
	if (!is) return;
	if (is_same_server(c->current, was, c->wanted, is)) {
		if (server_is_replicated(c->current, was)) check_primary_stays(c, was, is);
	} else if (was->replicas.count > 0) {
		refuse(
		    c,
		    "server %.60s has replicas, and cannot be replaced: add the new address as a "
		    "replica, promote it, and then remove the old ones",
		    was->ring_name);
	} else if (uses_sentinel(c->wanted->pool)) {
		refuse(c,
		       "server %.60s gets another address: do that before or after adding Sentinel",
		       was->ring_name);
	}
}

/* Read from the tree which instance is the primary of each server. Returns false if that node is
 * not available yet. */
static bool read_records(struct check *c)
{
	char path[STORE_PATH_MAX];
	if (!pool_is_coordinated(c->current) || !pool_is_replicated(c->current)) return true;
	pool_path(path, c->mp->name, "primaries");
	const struct mirror_node *n = mirror_data(c->mp->c->mirror, path);
	if (n->state == MIRROR_OK) primaries_parse(n->data, &c->records, NULL);
	return n->state != MIRROR_PENDING;
}

enum replica_edits_verdict replica_edits_check(const struct managed_pool *mp,
					       const struct pool_spec *current,
					       const struct spec *wanted, struct err_at *why_out)
{
	struct check c = { .mp = mp, .current = current, .wanted = wanted, .why = why_out };
	if (!may_have_edits(current, wanted)) return REPLICA_EDITS_GOOD;
	if (mp->primary_watch && !primary_watch_has_searched(mp->primary_watch))
		return REPLICA_EDITS_NOT_READ_YET;
	if (!read_records(&c)) return REPLICA_EDITS_NOT_READ_YET;
	for (uint32_t i = 0; i < current->server_count && !c.refused; i++)
		check_server(&c, &current->servers[i]);
	primaries_fini(&c.records);
	return c.refused ? REPLICA_EDITS_REFUSED : REPLICA_EDITS_GOOD;
}
