#include "agent/promote/fitness.h"

#include <stdio.h>
#include <string.h>

#include "agent/promote/progress.h"

#define SAY(why, ...) snprintf(why, REPORT_WHY_SIZE, __VA_ARGS__)
#define ACCEPT	      "if that is meant, set moving.accept_worse"

enum {
	LAST_COMMON_VERSION = 7002, /* Valkey forked from Redis 7.2 */
	FIRST_OWN_VALKEY = 8001,    /* Valkey has commands of its own from 8.1 on */
	/* To become a follower, a replica needs a maxmemory of at least this percentage of the
	 * primary's data size. Without this margin, a replica that is close to its maxmemory would
	 * keep switching between fit and unfit, and so keep leaving and rejoining. */
	JOINING_ROOM_PERCENT = 110,
};

/* True if the replica's version can replicate from the primary's. A replica that is older than its
 * primary may fail to read the primary's snapshots, or may skip some of the primary's commands. */
static bool can_follow(const struct instance_traits *replica, const struct instance_traits *primary)
{
	if (replica->is_valkey == primary->is_valkey) return replica->version >= primary->version;
	if (replica->is_valkey) return primary->version <= LAST_COMMON_VERSION;
	return primary->version < FIRST_OWN_VALKEY && replica->version >= LAST_COMMON_VERSION;
}

static bool check_version(const struct instance_traits *primary, const struct instance_traits *own,
			  char *why)
{
	if (own->version == 0 || can_follow(own, primary)) return true;
	SAY(why,
	    "is %s %u.%u, which cannot read all snapshots and commands of the primary's %s %u.%u; "
	    "upgrade it",
	    own->is_valkey ? "Valkey" : "Redis", own->version / 1000, own->version % 1000,
	    primary->is_valkey ? "Valkey" : "Redis", primary->version / 1000,
	    primary->version % 1000);
	return false;
}

/* A replica with too few databases refuses its primary's SELECT. It then runs the following writes
 * in the wrong database, and still confirms them. Such a replica also exits if a snapshot contains
 * a database that the replica does not have. */
static bool check_databases(const struct server_case *c, const struct instance_traits *primary,
			    const struct instance_traits *own, char *why)
{
	if (!c->settings.uses_all_databases || own->database_count == 0 ||
	    own->database_count >= primary->database_count)
		return true;
	SAY(why, "has %llu databases, and the primary has %llu; raise `databases`, and restart it",
	    (unsigned long long)own->database_count, (unsigned long long)primary->database_count);
	return false;
}

static bool check_eviction_and_disk(const struct instance_traits *primary,
				    const struct instance_traits *own, char *why)
{
	if (own->eviction > primary->eviction)
		SAY(why,
		    "has a maxmemory-policy that evicts keys which the primary keeps; " ACCEPT);
	else if (primary->persists && !own->persists)
		SAY(why, "writes nothing to disk (no appendonly, no save), and the primary "
			 "does; " ACCEPT);
	else return true;
	return false;
}

static bool has_module(const struct replica_view *v, const char *name)
{
	for (uint32_t i = 0; i < v->module_count; i++)
		if (strcmp(v->modules[i], name) == 0) return true;
	return false;
}

/* If a replica lacks a module, it skips that module's commands, but still confirms them. */
static bool check_modules(const struct replica_view *primary, const struct replica_view *own,
			  char *why)
{
	for (uint32_t i = 0; i < primary->module_count; i++) {
		if (has_module(own, primary->modules[i])) continue;
		SAY(why, "does not have the primary's module %s; " ACCEPT, primary->modules[i]);
		return false;
	}
	return true;
}

static uint64_t data_bytes(const struct replica_view *v)
{
	return v->used_bytes > v->buffer_bytes ? v->used_bytes - v->buffer_bytes : 0;
}

static bool check_memory(const struct instance_traits *primary, const struct instance_traits *own,
			 uint64_t needed_bytes, char *why)
{
	const uint64_t limit = own->maxmemory_bytes;
	if (limit == 0 || needed_bytes <= limit ||
	    (primary->maxmemory_bytes != 0 && limit >= primary->maxmemory_bytes))
		return true;
	SAY(why, "has a maxmemory of %llu bytes, too little for the primary's data; " ACCEPT,
	    (unsigned long long)limit);
	return false;
}

static bool has_evicted(const struct instance_traits *primary, const struct replica_view *v)
{
	/* A replica that evicts keys is missing data that its primary has. A primary's evictions
	 * are harmless, because they are replicated. This instance may once have been the primary,
	 * so evicted_count can include harmless evictions (`evicted_as_master`). The instance
	 * counts as damaged if the two counts differ, and one of these holds:
	 * - The instance has `replica-ignore-maxmemory no`, so it can evict keys as a replica.
	 * - The primary's maxmemory-policy forbids evictions, so no key should be evicted at all.
	 */
	return v->evicted_count > 0 && !v->role.is_master &&
	       v->evicted_count != v->evicted_as_master &&
	       (v->evicts_as_replica ||
		(primary->version != 0 && primary->eviction == EVICTS_NOTHING));
}

static bool check_health(const struct server_case *c, const struct instance *instance, char *why)
{
	const struct replica_view *v = &instance->view;
	if (instance->forbidden[0]) SAY(why, "forbids %s", instance->forbidden);
	else if (replica_view_refuses_writes(v))
		SAY(why, "cannot write to its disk; fix that, then send it BGSAVE");
	else if (c->now_us < instance->memory.rest_until_us)
		SAY(why,
		    "is not in sync after three full syncs; see its log and the primary's. The "
		    "next try is after %u min, or when it restarts",
		    instance->memory.rest_minutes);
	else return true;
	return false;
}

static bool check_damage(const struct instance_traits *primary, const struct replica_view *v,
			 char *why)
{
	if (v->skipped_count > 0)
		SAY(why, "has skipped commands of its primary (unexpected_error_replies); fix the "
			 "cause in its log, then restart it or send it CONFIG RESETSTAT");
	else if (has_evicted(primary, v))
		SAY(why, "has evicted keys because of maxmemory; fix the cause, then restart it or "
			 "send it CONFIG RESETSTAT");
	else return true;
	return false;
}

/* If `primary` is NULL, compare with the primary's settings in the record. */
static bool check_settings(const struct server_case *c, const struct instance *primary,
			   const struct instance *instance, char *why)
{
	const struct instance_traits *traits = primary ? &primary->view.traits : &c->record.traits;
	const struct replica_view *v = &instance->view;
	uint64_t needed_bytes = data_bytes(primary ? &primary->view : v);
	if (primary && !case_is_follower(c, instance))
		needed_bytes = needed_bytes / 100 * JOINING_ROOM_PERCENT;
	/* The same keys can take more memory on this instance than on the primary. */
	if (progress_has_data(c, instance) && data_bytes(v) > needed_bytes)
		needed_bytes = data_bytes(v);
	if (traits->version != 0 && !c->settings.accepts_worse &&
	    (!check_eviction_and_disk(traits, &v->traits, why) ||
	     !check_memory(traits, &v->traits, needed_bytes, why)))
		return false;
	if (primary && c->settings.uses_all_databases && !c->settings.accepts_worse &&
	    !check_modules(&primary->view, v, why))
		return false;
	if (!v->evicts_as_replica || v->traits.eviction == EVICTS_NOTHING ||
	    v->traits.maxmemory_bytes == 0)
		return true;
	SAY(why, "evicts keys as a replica; set replica-ignore-maxmemory yes");
	return false;
}

bool fitness_check(const struct server_case *c, const struct instance *primary,
		   const struct instance *instance, char why[REPORT_WHY_SIZE])
{
	const struct instance_traits *traits = primary ? &primary->view.traits : &c->record.traits;
	return (traits->version == 0 || check_version(traits, &instance->view.traits, why)) &&
	       check_databases(c, traits, &instance->view.traits, why) &&
	       check_health(c, instance, why) && check_damage(traits, &instance->view, why) &&
	       check_settings(c, primary, instance, why);
}

bool fitness_is_good(const struct server_case *c, const struct instance *instance)
{
	char why[REPORT_WHY_SIZE];
	const struct instance *primary = case_primary(c);
	return fitness_check(c, instance_is(primary, c->record.primary.process) ? primary : NULL,
			     instance, why);
}

/* True if the instance can catch up: it needs no full sync, or can read the primary's snapshot. An
 * unreadable snapshot would leave the instance empty. In Redis 7 each minor version has its own
 * snapshot format. From version 8 on, the minor versions mostly share a format. */
static bool may_catch_up(const struct server_case *c, const struct instance *instance)
{
	const struct instance *primary = case_primary(c);
	const struct instance_traits *own = &instance->view.traits, *theirs = &primary->view.traits;
	if (own->version == 0 || can_follow(own, theirs) ||
	    progress_can_resume(c, instance, primary))
		return true;
	return own->is_valkey == theirs->is_valkey && own->version >= 8000 &&
	       own->version / 1000 == theirs->version / 1000;
}

bool fitness_can_follow(const struct server_case *c, const struct instance *instance)
{
	char why[REPORT_WHY_SIZE];
	const struct instance_traits *traits = &case_primary(c)->view.traits;
	return may_catch_up(c, instance) &&
	       check_databases(c, traits, &instance->view.traits, why) &&
	       check_health(c, instance, why) && check_damage(traits, &instance->view, why);
}

bool fitness_is_damaged(const struct server_case *c, const struct instance *instance)
{
	return instance->view.skipped_count > 0 || has_evicted(&c->record.traits, &instance->view);
}

bool fitness_same_traits(const struct instance_traits *a, const struct instance_traits *b)
{
	return a->version == b->version && a->is_valkey == b->is_valkey &&
	       a->persists == b->persists && a->eviction == b->eviction &&
	       a->maxmemory_bytes == b->maxmemory_bytes && a->database_count == b->database_count;
}
