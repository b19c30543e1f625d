#include "agent/ctl/spec/replica_watch.h"

#include <stdio.h>

#include "agent/view/out.h"
#include "agent/view/replica_status.h"
#include "common/base/clock.h"
#include "common/model/pool/advice.h"

enum { CHECK_MS = 200, LINE_US = 5000000, GIVE_UP_US = 20000000, WHAT_MAX = 1000 };

enum join_progress { IN_SYNC, SYNCING, STUCK };

enum ctl_exit replica_watch_read(struct ctl *c, struct arena *a, const char *pool,
				 const char *server, struct shard_status *out)
{
	struct pool_views views;
	struct shard_statuses all = { 0 };
	const enum ctl_exit e = views_read(c, pool, VIEW_STATE, &views);
	if (e == CTL_OK) all = replica_status(c->client, a, views.items);
	const struct shard_status *found = array_find(all, server);
	*out = found != NULL ? *found : (struct shard_status){ 0 };
	views_fini(&views);
	return e;
}

/* Unless the result is IN_SYNC, `what_out` says what is missing. */
static enum join_progress progress_of(const struct shard_status *server, const char *address,
				      char what_out[WHAT_MAX])
{
	bool is_listed = false;
	array_each (i, server->instances) {
		if (address != NULL && !text_eq(i->address, address)) continue;
		is_listed = true;
		if (text_eq(i->role, "primary") || text_eq(i->role, "replica")) continue;
		snprintf(what_out, WHAT_MAX, "%s is %s%s%s", i->address, i->role,
			 text_is_set(i->problem) ? ": " : "", i->problem);
		return text_eq(i->role, "syncing") && !text_is_set(i->problem) ? SYNCING : STUCK;
	}
	if (is_listed && server->is_protected) return IN_SYNC;
	snprintf(what_out, WHAT_MAX, "%s", is_listed ? server->why : "the replica is not in force");
	return STUCK;
}

/* True if the server waits for an operator to promote an instance, and `address` has the newest
 * data. For example, the Redis at `address` may have been started with the data files of the failed
 * primary. Waiting would be useless, because there is no primary to sync from. */
static bool awaits_promotion(const struct shard_status *server, const char *address)
{
	return address != NULL && server->needs_operator && text_eq(server->newest, address);
}

enum ctl_exit replica_watch_in_sync(struct ctl *c, const char *pool, const char *server,
				    const char *address)
{
	uint64_t synced_us = clock_now_us(), told_us = synced_us - LINE_US / 2;
	char what[WHAT_MAX];
	follow_begin();
	do {
		struct arena a = { 0 };
		struct shard_status report;
		const enum ctl_exit e = replica_watch_read(c, &a, pool, server, &report);
		const enum join_progress progress = progress_of(&report, address, what);
		const uint64_t now_us = clock_now_us();
		const bool is_newest = awaits_promotion(&report, address);
		if (is_newest)
			out_note(
			    "%s: %s: %s is the most up to date of the instances that answer; %s",
			    pool, server, address, report.why);
		arena_fini(&a);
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
