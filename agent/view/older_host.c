#include "agent/view/older_host.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/view/view.h"
#include "common/base/memory.h"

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

/* Patterns for the rules of Redis users that the previous release cannot parse. */
#define NEW_RULES                                                                                \
	"@(" UNCONFINED_SCRIPTS "|[+-]@@(pathhash|json|search|timeseries|bloom|cuckoo|cms|topk|" \
	"tdigest)|[+-]@(acl?*role*|acl?digest|backup*|bitrangeintarray|bless*|blmovem|bzmove|"   \
	"config?info|himport*|lmovem|ph*|saddex|sdiffcard|sexpire*|spersist|spexpire*|spttl|"    \
	"sttl|sunioncard|zmove*))"

enum { FEATURE_SIZE = 80 };

static bool find_new_rule(const struct pool_spec *p, char rule_out[FEATURE_SIZE])
{
	bool is_found = false;
	for (uint32_t i = 0; p != NULL && i < p->users.count && !is_found; i++) {
		char *rules = xstrdup(redis_user_rules(p->users.list[i])), *rest = rules;
		for (const char *rule = NULL; !is_found && (rule = strsep(&rest, " \t\r\n"));) {
			is_found = fnmatch(NEW_RULES, rule, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
			if (is_found) snprintf(rule_out, FEATURE_SIZE, "the rule '%.60s'", rule);
		}
		free(rules);
	}
	return is_found;
}

bool older_host_allows(const struct older_host *found, const struct spec *wanted,
		       const struct pool_spec *in_force, struct err_at *why_out)
{
	char rule[FEATURE_SIZE];
	const char *what =
	    !find_new_rule(in_force, rule) && find_new_rule(wanted->pool, rule) ? rule : NULL;
	if (in_force == NULL && found->kind == OLDER_HOST_FOUND) what = "a new pool";
	if (what == NULL || found->kind == OLDER_HOST_NONE) return true;
	snprintf(why_out->where, sizeof(why_out->where), "pool %.100s", wanted->pool->name);
	snprintf(why_out->why, sizeof(why_out->why),
		 "%s needs " OLDER_HOST_NEEDS " on all hosts, but %s. Upgrade that host, or "
		 "deregister it if it is gone",
		 what, found->text);
	return false;
}
