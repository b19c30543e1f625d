#include "agent/ctl/spec/replica_watch.h"

#include <stdio.h>

#include "agent/view/out.h"
#include "agent/view/replica_status.h"
#include "common/base/clock.h"
#include "common/model/pool/advice.h"

enum { CHECK_MS = 200, LINE_US = 5000000, GIVE_UP_US = 20000000, WHAT_MAX = 1000 };

enum join_progress { IN_SYNC, SYNCING, STUCK };

enum ctl_exit replica_watch_read(struct ctl *c, const char *pool, const char *server, json_t **out)
{
	struct pool_views views;
	const enum ctl_exit e = views_read(c, pool, VIEW_STATE, &views);
	json_t *all = e == CTL_OK ? replica_status(c->client, views.items) : NULL;
	*out = json_incref(json_object_get(all, server));
	json_decref(all);
	views_fini(&views);
	return e;
}

/* Unless the result is IN_SYNC, `what_out` says what is missing. */
static enum join_progress progress_of(const json_t *server, const char *address,
				      char what_out[WHAT_MAX])
{
	const json_t *instance;
	size_t i;
	bool is_listed = false;
	json_array_foreach (json_object_get(server, "copies"), i, instance) {
		const char *role = out_string(instance, "role"),
			   *problem = out_string(instance, "problem");
		if (address != NULL && strcmp(out_string(instance, "address"), address) != 0)
			continue;
		is_listed = true;
		if (strcmp(role, "primary") == 0 || strcmp(role, "replica") == 0) continue;
		snprintf(what_out, WHAT_MAX, "%s is %s%s%s", out_string(instance, "address"), role,
			 *problem != '\0' ? ": " : "", problem);
		return strcmp(role, "syncing") == 0 && *problem == '\0' ? SYNCING : STUCK;
	}
	if (is_listed && json_is_true(json_object_get(server, "protected"))) return IN_SYNC;
	snprintf(what_out, WHAT_MAX, "%s",
		 is_listed ? out_string(server, "why") : "the replica is not in force");
	return STUCK;
}

/* True if the server waits for an operator to promote an instance, and `address` has the newest
 * data. For example, the Redis at `address` may have been started with the data files of the failed
 * primary. Waiting would be useless, because there is no primary to sync from. */
static bool awaits_promotion(const json_t *server, const char *address)
{
	return address != NULL && json_is_true(json_object_get(server, "needs_operator")) &&
	       strcmp(out_string(server, "newest"), address) == 0;
}

enum ctl_exit replica_watch_in_sync(struct ctl *c, const char *pool, const char *server,
				    const char *address)
{
	uint64_t synced_us = clock_now_us(), told_us = synced_us - LINE_US / 2;
	char what[WHAT_MAX];
	follow_begin();
	do {
		json_t *report;
		const enum ctl_exit e = replica_watch_read(c, pool, server, &report);
		const enum join_progress progress = progress_of(report, address, what);
		const uint64_t now_us = clock_now_us();
		const bool is_newest = awaits_promotion(report, address);
		if (is_newest)
			out_note(
			    "%s: %s: %s is the most up to date of the instances that answer; %s",
			    pool, server, address, out_string(report, "why"));
		json_decref(report);
		if (!follow_goes_on(c, e) || progress == IN_SYNC || is_newest) return e;
		if (progress == SYNCING) synced_us = now_us;
		if (now_us - synced_us > GIVE_UP_US) break;
		if (now_us - told_us < LINE_US) continue;
		out_note("%s: %s: waiting: %s", pool, server, what);
		told_us = now_us;
	} while (follow_wait(c, CHECK_MS));
	ctl_say("%s: %s: no longer waiting: %s. The spec stays as it is; see: %s", pool, server,
		what, ADVISE(SEE_SERVERS, .pool = pool));
	return CTL_FAILED;
}
