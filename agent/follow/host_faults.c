#include "agent/follow/host_faults.h"

#include <stdlib.h>

#include "agent/view/out.h"
#include "common/model/pool/fault_report.h"

enum {
	FORGET_US = 5000000,
	FIRST_PAUSE_US = 2000000,
	LONGEST_PAUSE_US = 300000000,
	PERCENT_STEP = 5,
	/* These limits keep the node agents/ID below 100 KB. */
	REPORTED_POOLS_MAX = 32,
	FAULTS_PER_POOL_MAX = 16,
};

void host_faults_record(struct host_faults *h, const char *proxy, const json_t *event,
			uint64_t now_us)
{
	json_t *faults = json_object_get(event, "faults");
	json_t *dns = json_object_get(event, "dns_warnings");
	json_t *by_chance = json_object_get(event, "keys_by_chance");
	json_t *scripts = json_object_get(event, "concatenating_scripts");
	if (json_object_size(faults) + json_object_size(dns) + json_object_size(by_chance) == 0 &&
	    json_object_size(scripts) == 0) {
		json_object_del(h->heard, proxy);
		return;
	}
	if (h->heard == NULL) h->heard = json_object();
	json_object_set_new(h->heard, proxy,
			    json_pack("{s:I, s:O*, s:O*, s:O*, s:O*}", "at_us", (json_int_t)now_us,
				      "faults", faults, "dns_warnings", dns, "keys_by_chance",
				      by_chance, "concatenating_scripts", scripts));
}

/* Returns the merged fault reports of all proxies, or NULL if no proxy has a fault. */
static json_t *add_up(struct host_faults *h, uint64_t now_us)
{
	json_t *sum = json_object(), *value = NULL;
	const char *name = NULL;
	void *next = NULL;
	size_t pools = 0;
	json_object_foreach_safe(h->heard, next, name, value)
	{
		if (now_us - (uint64_t)out_integer(value, "at_us") > FORGET_US)
			json_object_del(h->heard, name);
		else fault_reports_add(sum, json_object_get(value, "faults"), FAULTS_PER_POOL_MAX);
	}
	/* If there are too many pools, first drop those that have only a warning. Such
	 * pools must not displace pools whose requests fail. */
	json_object_foreach_safe(sum, next, name, value)
	{
		if (json_object_size(sum) > REPORTED_POOLS_MAX &&
		    (json_object_get(value, "hit_collapse") != NULL ||
		     json_object_get(value, "slow_confirmation") != NULL) &&
		    json_array_size(json_object_get(value, "faults")) == 0)
			json_object_del(sum, name);
	}
	json_object_foreach_safe(sum, next, name, value) if (++pools > REPORTED_POOLS_MAX)
	    json_object_del(sum, name);
	if (pools > 0) return sum;
	json_decref(sum);
	return NULL;
}

/* Merge the member `key` of all proxies' reports into *all. That member is an object keyed by pool
 * name. */
static void collect(const struct host_faults *h, const char *key, json_t **all)
{
	const char *proxy = NULL, *pool = NULL;
	json_t *heard = NULL, *value = NULL;
	if (*all == NULL) *all = json_object();
	json_object_clear(*all);
	json_object_foreach (h->heard, proxy, heard)
		json_object_foreach (json_object_get(heard, key), pool, value)
			if (json_object_size(*all) < REPORTED_POOLS_MAX)
				json_object_set(*all, pool, value);
}

/* How a new report differs from the published one:
 * - DIFFERENCE_SHARE: the faults are the same, and only a figure has changed, such as the
 *   percentage of failed requests. The new report is published only after a pause.
 * - DIFFERENCE_FAULTS: the faults have changed. The new report is published at once. */
enum difference { DIFFERENCE_NONE, DIFFERENCE_SHARE, DIFFERENCE_FAULTS };

/* Compare two reports about a rack. A rack is one of several pools that each hold all keys. The
 * reports count the keys that the rack is missing, and the keys that differ from the other racks.
 * If one of these counts has changed by more than a factor of two, or from or to 0, the result is
 * DIFFERENCE_FAULTS. A smaller change is DIFFERENCE_SHARE. Any change in a count of servers is
 * DIFFERENCE_FAULTS. */
static enum difference compare_rack(const json_t *was, const json_t *is)
{
	static const char *const keys[] = { "lacking_keys", "differing_keys" };
	static const char *const servers[] = { "uncompared_servers", "flagged_servers" };
	enum difference found = DIFFERENCE_NONE;
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		const json_int_t before = out_integer(was, keys[i]), now = out_integer(is, keys[i]);
		if (now / 2 > before || before / 2 > now || (now == 0) != (before == 0) ||
		    out_integer(was, servers[i]) != out_integer(is, servers[i]))
			return DIFFERENCE_FAULTS;
		if (now != before) found = DIFFERENCE_SHARE;
	}
	return found;
}

static enum difference compare(const json_t *told, json_t *now)
{
	enum difference found = DIFFERENCE_NONE;
	const char *pool = NULL;
	const json_t *is = NULL;
	if (json_object_size(told) != json_object_size(now)) return DIFFERENCE_FAULTS;
	json_object_foreach (now, pool, is) {
		const json_t *was = json_object_get(told, pool);
		if (!json_equal(json_object_get(was, "faults"), json_object_get(is, "faults")) ||
		    out_integer(json_object_get(was, "slow_confirmation"), "since") !=
			out_integer(json_object_get(is, "slow_confirmation"), "since"))
			return DIFFERENCE_FAULTS;
		const json_t *collapse = json_object_get(is, "hit_collapse");
		if (out_integer(json_object_get(was, "hit_collapse"), "since") !=
		    out_integer(collapse, "since"))
			return DIFFERENCE_FAULTS;
		const enum difference of_rack = compare_rack(was, is);
		if (of_rack == DIFFERENCE_FAULTS) return of_rack;
		if (of_rack == DIFFERENCE_SHARE) found = of_rack;
		if (llabs(out_integer(was, "failed_percent") - out_integer(is, "failed_percent")) >=
		    PERCENT_STEP)
			found = DIFFERENCE_SHARE;
	}
	return found;
}

void host_faults_update(struct host_faults *h, uint64_t now_us)
{
	json_t *now = add_up(h, now_us);
	collect(h, "dns_warnings", &h->dns_warnings);
	collect(h, "keys_by_chance", &h->keys_by_chance);
	collect(h, "concatenating_scripts", &h->concatenating_scripts);
	const enum difference d = compare(h->report, now);
	if (d == DIFFERENCE_NONE || (d == DIFFERENCE_SHARE && now_us - h->made_us < h->pause_us)) {
		json_decref(now);
		return;
	}
	json_decref(h->report);
	h->report = now;
	h->made_us = now_us;
	h->pause_us = d == DIFFERENCE_FAULTS ? FIRST_PAUSE_US : 2 * h->pause_us;
	if (h->pause_us > LONGEST_PAUSE_US) h->pause_us = LONGEST_PAUSE_US;
}

void host_faults_fini(struct host_faults *h)
{
	json_decref(h->heard);
	json_decref(h->dns_warnings);
	json_decref(h->keys_by_chance);
	json_decref(h->concatenating_scripts);
	json_decref(h->report);
	*h = (struct host_faults){ 0 };
}
