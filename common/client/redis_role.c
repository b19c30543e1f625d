#include "common/client/redis_role.h"

#include <string.h>

#include "common/proto/redis/redis_replies.h"

static void take_id(char out[LABEL_PROCESS_MAX], struct slice value)
{
	if (value.n >= LABEL_PROCESS_MAX) return;
	for (size_t i = 0; i < value.n; i++)
		if (value.p[i] <= ' ' || value.p[i] > '~') return;
	memcpy(out, value.p, value.n);
	out[value.n] = '\0';
}

static void read_field(struct redis_role *role, struct slice name, struct slice value)
{
	uint64_t number = 0;
	if (slice_eq(name, SLICE("run_id"))) {
		take_id(role->process, value);
	} else if (slice_eq(name, SLICE("master_replid"))) {
		take_id(role->history, value);
	} else if (slice_eq(name, SLICE("master_repl_offset"))) {
		if (slice_number(value, &number)) role->offset = number;
	} else if (slice_eq(name, SLICE("role"))) {
		role->is_master = slice_eq(value, SLICE("master"));
		role->is_replica =
		    slice_eq(value, SLICE("slave")) || slice_eq(value, SLICE("replica"));
		/* Reset these flags, because INFO omits their lines if they do not apply. */
		role->is_linked = role->is_syncing = false;
		role->demands_replica = role->has_good_replica = role->has_recent_replica = false;
	} else if (slice_eq(name, SLICE("min_slaves_good_slaves"))) {
		role->demands_replica = true;
		role->has_good_replica = !slice_eq(value, SLICE("0"));
	} else if (slice_eq(name, SLICE("master_link_status"))) {
		role->is_linked = slice_eq(value, SLICE("up"));
	} else if (slice_eq(name, SLICE("master_sync_in_progress"))) {
		role->is_syncing = !slice_eq(value, SLICE("0"));
	}
}

void redis_role_read(struct redis_role *role, struct slice info)
{
	struct info_replica replica;
	for (struct info_line line; redis_info_next(&info, &line);) {
		if (redis_info_replica(&line, &replica))
			role->has_recent_replica |=
			    replica.is_online && replica.lag_s <= REPLICA_LAG_MAX_S;
		else read_field(role, line.name, line.value);
	}
}

bool redis_role_is_labelled_primary(const struct redis_role *role, const struct label *label)
{
	return role->is_master && label->term > 0 && label->process[0] != '\0' &&
	       strcmp(label->process, role->process) == 0;
}

bool redis_role_stays_master(const struct redis_role *role, const char *process,
			     const char *history)
{
	return role->is_master && process[0] != '\0' && strcmp(role->process, process) == 0 &&
	       strcmp(role->history, history) == 0;
}
