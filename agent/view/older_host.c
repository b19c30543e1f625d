#include "agent/view/older_host.h"

#include <stdio.h>
#include <string.h>

#include "agent/view/out.h"
#include "agent/view/view.h"

static bool is_older(const char *release)
{
	return release != NULL && strverscmp(release, OLDER_HOST_NEEDS) < 0;
}

static void check_proxy(struct older_host *found, const char *agent, const json_t *proxy)
{
	const char *name = json_string_value(json_object_get(proxy, "name"));
	const char *release = json_string_value(json_object_get(proxy, "release"));
	const enum older_host_kind kind = release != NULL ? OLDER_HOST_FOUND : OLDER_HOST_MAYBE;
	if (name == NULL || (release != NULL && !is_older(release)) || kind <= found->kind) return;
	found->kind = kind;
	snprintf(found->text, sizeof(found->text), "proxy %.30s of agent %.40s runs %.20s", name,
		 agent, release != NULL ? release : "an unknown release");
}

void older_host_check(struct older_host *found, const char *agent, const json_t *registration)
{
	if (found->kind == OLDER_HOST_FOUND) return;
	const char *release = json_string_value(json_object_get(registration, "version"));
	const json_t *proxies = json_object_get(registration, "proxies");
	if (is_older(release)) {
		found->kind = OLDER_HOST_FOUND;
		snprintf(found->text, sizeof(found->text), "agent %.40s runs %.20s", agent,
			 release);
	}
	for (size_t i = 0; release != NULL && i < json_array_size(proxies); i++)
		check_proxy(found, agent, json_array_get(proxies, i));
}

enum store_rc older_host_read(struct store_client *c, struct older_host *found_out)
{
	json_t *hosts = NULL;
	const enum store_rc rc = hosts_read(c, 0, &hosts);
	*found_out = (struct older_host){ 0 };
	for (size_t i = 0; i < json_array_size(hosts); i++) {
		const json_t *host = json_array_get(hosts, i);
		older_host_check(found_out, out_string(host, "agent"), host);
	}
	json_decref(hosts);
	return rc;
}

static bool splits_unwatched(const struct pool_spec *p)
{
	return p != NULL && p->transactions == TRANSACTIONS_SPLIT_UNWATCHED;
}

/* The name of a feature that `wanted` turns on, and that the previous release lacks; or NULL. */
static const char *find_new_feature(const struct spec *wanted, const struct pool_spec *in_force)
{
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
