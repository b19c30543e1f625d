#include "agent/view/older_host.h"

#include <stdio.h>
#include <string.h>

#include "agent/view/view.h"

static bool is_older(const char *release)
{
	return text_is_set(release) && strverscmp(release, OLDER_HOST_NEEDS) < 0;
}

static void check_proxy(struct older_host *found, const char *agent,
			const struct registered_proxy *p)
{
	const bool is_known = text_is_set(p->release);
	const enum older_host_kind kind = is_known ? OLDER_HOST_FOUND : OLDER_HOST_MAYBE;
	if (!text_is_set(p->name) || (is_known && !is_older(p->release)) || kind <= found->kind)
		return;
	found->kind = kind;
	snprintf(found->text, sizeof(found->text), "proxy %.30s of agent %.40s runs %.20s", p->name,
		 agent, text_or(p->release, "an unknown release"));
}

void older_host_check(struct older_host *found, const struct host_status *host)
{
	if (found->kind == OLDER_HOST_FOUND || !text_is_set(host->version)) return;
	if (is_older(host->version)) {
		found->kind = OLDER_HOST_FOUND;
		snprintf(found->text, sizeof(found->text), "agent %.40s runs %.20s", host->agent,
			 host->version);
	}
	array_each (p, host->proxies) check_proxy(found, host->agent, p);
}

enum store_rc older_host_read(struct store_client *c, struct older_host *found_out)
{
	struct arena a = { 0 };
	struct host_statuses hosts = { 0 };
	const enum store_rc rc = hosts_read(c, &a, 0, &hosts);
	*found_out = (struct older_host){ 0 };
	array_each (host, hosts) older_host_check(found_out, host);
	arena_fini(&a);
	return rc;
}

static bool splits_unwatched(const struct pool_spec *p)
{
	return p != NULL && p->transactions == TRANSACTIONS_SPLIT_UNWATCHED;
}

static const char *find_new_rule(const struct pool_spec *p)
{
	const struct redis_users *users = p != NULL ? pool_users(p) : NULL;
	for (uint32_t i = 0; users != NULL && i < users->count; i++) {
		if (redis_user_databases(users->list[i])->is_confined) return "the rule 'db='";
		if (redis_user_rate(users->list[i]) > 0) return "the rule 'rate='";
	}
	return NULL;
}

/* The name of a feature that `wanted` turns on, and that the previous release lacks; or NULL. */
static const char *find_new_feature(const struct spec *wanted, const struct pool_spec *in_force)
{
	const char *rule = find_new_rule(in_force) == NULL ? find_new_rule(wanted->pool) : NULL;
	if (rule != NULL) return rule;
	if (wanted->pool->restoring != NULL && (in_force == NULL || in_force->restoring == NULL))
		return "a restore";
	if (in_force != NULL && pool_is_single(wanted->pool) &&
	    wanted->pool->database_count > in_force->database_count)
		return "a split";
	if (wanted->has_default_transactions || splits_unwatched(in_force)) return NULL;
	return splits_unwatched(wanted->pool) ? "transactions: split_unwatched" : NULL;
}

bool older_host_allows(const struct older_host *found, const struct spec *wanted,
		       const struct pool_spec *in_force, struct err_at *why_out)
{
	const char *what = find_new_feature(wanted, in_force);
	if (in_force == NULL && found->kind == OLDER_HOST_FOUND) what = "a new pool";
	if (what == NULL || found->kind == OLDER_HOST_NONE) return true;
	snprintf(why_out->where, sizeof(why_out->where), "pool %.100s", wanted->pool->name);
	snprintf(why_out->why, sizeof(why_out->why),
		 "%s needs " OLDER_HOST_NEEDS " on all hosts, but %s. Upgrade that host, or "
		 "deregister it if it is gone",
		 what, found->text);
	return false;
}

void older_host_hold_defaults(const struct older_host *found, struct spec *wanted,
			      const struct pool_spec *in_force, const struct spec *policy)
{
	struct pool_spec *p = &wanted->topology->pools[0];
	if (found->kind == OLDER_HOST_NONE) return;
	if (in_force != NULL) spec_keep_values(wanted, in_force, policy);
	/* After each start of an agent, its proxies' releases are unknown for a moment. */
	const bool may_stay = found->kind == OLDER_HOST_MAYBE && in_force != NULL;
	p->has_default_gutter &= may_stay && in_force->has_default_gutter;
	if (wanted->has_default_transactions && !(may_stay && splits_unwatched(in_force)))
		p->transactions = TRANSACTIONS_PER_SERVER;
}
