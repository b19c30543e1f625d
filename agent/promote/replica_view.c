#include "agent/promote/replica_view.h"

#include <stddef.h>
#include <stdio.h>

#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"

/* Return the part of *rest before the first `mark`. Advance *rest past the mark. */
static struct slice take_until(struct slice *rest, char mark)
{
	const char *end = rest->n > 0 ? memchr(rest->p, mark, rest->n) : NULL;
	const struct slice part = { rest->p, end ? (size_t)(end - rest->p) : rest->n };
	const size_t taken = end ? part.n + 1 : part.n;
	if (taken > 0) *rest = (struct slice){ rest->p + taken, rest->n - taken };
	return part;
}

static bool is(struct slice text, const char *word)
{
	return text.n == strlen(word) && memcmp(text.p, word, text.n) == 0;
}

static bool contains(struct slice text, const char *word)
{
	return text.n > 0 && memmem(text.p, text.n, word, strlen(word)) != NULL;
}

/* Copy `text` to `out` as a C string. A text that does not fit becomes "". */
static void keep(struct slice text, char *out, size_t size)
{
	const size_t n = text.n < size ? text.n : 0;
	if (n > 0) memcpy(out, text.p, n);
	out[n] = '\0';
}

/* Returns 1000 * major + minor, or 0 if the text is not a version. */
static uint32_t version_of(struct slice text)
{
	uint64_t major = 0, minor = 0;
	if (!slice_number(take_until(&text, '.'), &major)) return 0;
	slice_number(take_until(&text, '.'), &minor);
	return major < 1000 && minor < 1000 ? (uint32_t)(1000 * major + minor) : 0;
}

#define AT(member) offsetof(struct replica_view, member)

static const struct {
	const char *name;
	size_t offset;
} info_numbers[] = {
	{ "master_port", AT(master_port) },
	{ "tcp_port", AT(tcp_port) },
	{ "second_repl_offset", AT(offset_before) },
	{ "slave_repl_offset", AT(applied_offset) },
	{ "rdb_changes_since_last_save", AT(change_count) },
	{ "used_memory", AT(used_bytes) },
	{ "mem_not_counted_for_evict", AT(buffer_bytes) },
	{ "maxmemory", AT(traits.maxmemory_bytes) },
	{ "evicted_keys", AT(evicted_count) },
	{ "unexpected_error_replies", AT(skipped_count) },
	{ "connected_clients", AT(client_count) },
	{ "total_connections_received", AT(accepted_count) },
	{ "sync_full", AT(full_sync_count) },
};

/* The boolean at `offset` becomes true if the INFO field `name` has this value. */
static const struct {
	const char *name, *value;
	size_t offset;
} info_flags[] = {
	{ "loading", "1", AT(is_loading) },
	{ "async_loading", "1", AT(is_loading) },
	{ "repl_backlog_active", "1", AT(has_backlog) },
	{ "cluster_enabled", "1", AT(is_cluster) },
	{ "aof_enabled", "1", AT(has_aof) },
	{ "aof_last_write_status", "err", AT(has_failed_aof_write) },
	{ "rdb_last_bgsave_status", "err", AT(has_failed_snapshot) },
};

static void read_table_line(struct replica_view *v, struct slice name, struct slice value)
{
	for (size_t i = 0; i < sizeof(info_numbers) / sizeof(*info_numbers); i++) {
		uint64_t n = 0;
		if (is(name, info_numbers[i].name) && slice_number(value, &n))
			memcpy((char *)v + info_numbers[i].offset, &n, sizeof(n));
	}
	for (size_t i = 0; i < sizeof(info_flags) / sizeof(*info_flags); i++)
		if (is(name, info_flags[i].name) && is(value, info_flags[i].value))
			*(bool *)((char *)v + info_flags[i].offset) = true;
}

/* Valkey also reports a redis_version, for compatibility. Prefer its own version. */
static void read_version(struct replica_view *v, struct slice value, bool is_valkey)
{
	const uint32_t version = version_of(value);
	if (version == 0 || (v->traits.is_valkey && !is_valkey)) return;
	v->traits.version = version;
	v->traits.is_valkey = is_valkey;
	v->is_too_old = version < 6002;
}

static void read_database(struct replica_view *v, const struct info_database *db)
{
	v->key_count += db->keys;
	v->expiring_count += db->expires;
}

static void read_replica(struct replica_view *v, const struct info_replica *r)
{
	if (!r->is_online) return;
	if (r->has_lag && r->lag_s <= REPLICA_LAG_MAX_S) v->acking_count++;
	if (v->ack_count == VIEW_LIST_MAX) return;
	struct replica_ack *ack = &v->acks[v->ack_count++];
	keep(r->ip, ack->ip, sizeof(ack->ip));
	ack->port = r->port;
	ack->offset = r->offset;
}

static void read_saves(struct save_count *out, struct slice value)
{
	out->calls = redis_info_part(value, "calls");
	out->failed_calls = redis_info_part(value, "failed_calls");
}

/* `value` has the form "name=search,ver=80200,...". */
static void read_module(struct replica_view *v, struct slice value)
{
	if (v->module_count == VIEW_MODULE_MAX || !is(take_until(&value, '='), "name")) return;
	char *name = v->modules[v->module_count++];
	keep(take_until(&value, ','), name, VIEW_MODULE_SIZE);
	text_make_printable(name);
}

static void read_policy(struct replica_view *v, struct slice policy)
{
	v->evicts_at_random = is(policy, "allkeys-random");
	v->evicts_unwritten = is(policy, "allkeys-lrm");
	if (is(policy, "noeviction")) v->traits.eviction = EVICTS_NOTHING;
	else if (slice_begins(policy, SLICE("volatile"))) v->traits.eviction = EVICTS_EXPIRING_KEYS;
	else v->traits.eviction = EVICTS_ANY_KEY;
}

static void read_info_line(struct replica_view *v, const struct info_line *line)
{
	const struct slice name = line->name, value = line->value;
	struct info_database db;
	struct info_replica replica;
	if (is(name, "master_replid2")) keep(value, v->history_before, sizeof(v->history_before));
	else if (is(name, "master_host")) keep(value, v->master_host, sizeof(v->master_host));
	else if (is(name, "redis_version")) read_version(v, value, false);
	else if (is(name, "valkey_version")) read_version(v, value, true);
	else if (is(name, "maxmemory_policy")) read_policy(v, value);
	else if (is(name, "module")) read_module(v, value);
	else if (is(name, "cmdstat_config|rewrite")) read_saves(&v->config_rewrites, value);
	else if (is(name, "cmdstat_acl|save")) read_saves(&v->acl_saves, value);
	else if (is(name, "cmdstat_acl|load")) v->has_loaded_acl = true;
	else if (is(name, "cmdstat_info")) v->info_calls = redis_info_part(value, "calls");
	else if (redis_info_database(line, &db)) read_database(v, &db);
	else if (redis_info_replica(line, &replica)) read_replica(v, &replica);
	else read_table_line(v, name, value);
}

void replica_view_read_info(struct replica_view *v, struct slice reply)
{
	struct slice rest = resp_text(reply);
	if (!rest.p) return;
	redis_role_read(&v->role, rest);
	replica_links_read(&v->links, rest);
	for (struct info_line line; redis_info_next(&rest, &line);) read_info_line(v, &line);
	text_make_printable(v->master_host);
	text_make_printable(v->role.process);
}

void replica_view_read_label(struct replica_view *v, struct slice reply)
{
	const struct slice text = resp_text(reply);
	const bool has_other_type = slice_begins(reply, SLICE("-WRONGTYPE"));
	v->knows_keys = text.p || resp_is_nil(reply) || has_other_type;
	v->has_label = text.p && text.n < sizeof(v->label_text) && label_parse(text, &v->label);
	v->has_bad_label = (text.p && !v->has_label) || has_other_type;
	if (v->has_label) keep(text, v->label_text, sizeof(v->label_text));
	else v->label = (struct label){ 0 };
}

void replica_view_read_copies(struct replica_view *v, struct slice reply)
{
	const struct slice text = resp_text(reply);
	v->has_copies = text.p != NULL;
	if (text.p) slice_number(text, &v->copies);
}

void replica_view_read_progress(struct replica_view *v, struct slice reply)
{
	const struct slice text = resp_text(reply);
	uint64_t n = 0;
	v->has_progress_key = text.p != NULL;
	if (text.p && slice_number(text, &n) && n >= PROGRESS_MIN && n < INT64_MAX) v->progress = n;
}

void replica_view_read_config(struct replica_view *v, struct slice reply)
{
	struct slice rest = resp_elements(reply);
	while (rest.n > 0) {
		const struct slice name = resp_text(resp_next_value(&rest));
		if (rest.n == 0) return;
		const struct slice value = resp_text(resp_next_value(&rest));
		if (is(name, "min-replicas-to-write")) slice_number(value, &v->min_replicas);
		if (is(name, "min-replicas-max-lag")) slice_number(value, &v->max_lag_s);
		if (is(name, "databases")) slice_number(value, &v->traits.database_count);
		if (is(name, "replica-priority") && slice_number(value, &v->priority))
			v->is_last_choice = v->priority == 0;
		if (is(name, "repl-diskless-load"))
			v->flushes_before_load = contains(value, "flush");
		if (is(name, "save") && value.n > 0) v->has_save_points = v->traits.persists = true;
		/* Take this from the setting `appendonly` rather than from INFO, because Redis
		 * switches its AOF off while it loads the snapshot of a full sync. */
		if (is(name, "appendonly") && is(value, "yes")) v->traits.persists = true;
		if (is(name, "stop-writes-on-bgsave-error"))
			v->stops_on_failed_snapshot = is(value, "yes");
		if (is(name, "replica-ignore-maxmemory")) v->evicts_as_replica = is(value, "no");
		if (is(name, "replica-serve-stale-data") || is(name, "replica-read-only"))
			v->is_set_wrongly |= is(value, "no");
	}
}

/* Extract the run_id from the name of a replica's user. `out` becomes "" for any other user. */
static void process_of_user(struct slice user, char out[INSTANCE_PROCESS_SIZE])
{
	const size_t skip = strlen(REPLICA_USER_PREFIX);
	out[0] = '\0';
	if (slice_begins(user, SLICE(REPLICA_USER_PREFIX)))
		keep((struct slice){ user.p + skip, user.n - skip }, out, INSTANCE_PROCESS_SIZE);
}

void replica_view_read_users(struct replica_view *v, struct slice reply)
{
	struct slice rest = resp_elements(reply);
	while (rest.n > 0 && v->user_count < VIEW_LIST_MAX) {
		const struct slice user = resp_text(resp_next_value(&rest));
		if (slice_begins(user, SLICE(SAVED_USER_PREFIX)))
			keep(user, v->saved_user, sizeof(v->saved_user));
		if (slice_begins(user, SLICE(EVICTED_USER_PREFIX)))
			slice_number_after(user, EVICTED_USER_PREFIX, &v->evicted_as_master);
		v->has_rewritten_user |= slice_eq(user, SLICE(REWRITTEN_USER));
		process_of_user(user, v->users[v->user_count]);
		if (v->users[v->user_count][0]) v->user_count++;
	}
}

/* `address` is "IP:PORT" or "[IP]:PORT". */
static struct slice ip_of(struct slice address)
{
	if (!slice_begins(address, SLICE("["))) return take_until(&address, ':');
	take_until(&address, '[');
	return take_until(&address, ']');
}

void replica_view_read_replicas(struct replica_view *v, struct slice reply)
{
	struct slice rest = resp_text(reply);
	struct listed_client listed;
	while (v->replica_count < VIEW_LIST_MAX && client_list_next(&rest, &listed)) {
		struct replica_client *client = &v->replicas[v->replica_count++];
		client->id = listed.id;
		process_of_user(client_list_field(listed.line, "user"), client->process);
		keep(ip_of(client_list_field(listed.line, "addr")), client->ip, sizeof(client->ip));
		/* CLIENT LIST shows each client's last command. For a replica, that is SYNC or
		 * PSYNC until the replica sends its first REPLCONF ACK. */
		client->is_in_full_sync = contains(client_list_field(listed.line, "cmd"), "sync");
	}
}

bool replica_view_is_detached(const struct replica_view *v)
{
	return v->role.is_replica && v->master_port == 0 && !v->role.is_linked;
}

bool replica_view_is_at_offset(const struct replica_view *v)
{
	return !v->is_loading && v->has_backlog &&
	       (v->role.is_master || v->applied_offset == v->role.offset);
}

bool replica_view_has_user(const struct replica_view *v, const char *process)
{
	for (uint32_t i = 0; i < v->user_count; i++)
		if (strcmp(v->users[i], process) == 0) return true;
	return false;
}

const struct replica_client *replica_view_replica(const struct replica_view *v, const char *process)
{
	for (uint32_t i = 0; i < v->replica_count; i++)
		if (strcmp(v->replicas[i].process, process) == 0) return &v->replicas[i];
	return NULL;
}

uint64_t replica_view_data_keys(const struct replica_view *v)
{
	const uint64_t own = (uint64_t)v->has_label + v->has_copies + v->has_progress_key;
	return v->key_count > own ? v->key_count - own : 0;
}

bool replica_view_has_data(const struct replica_view *v)
{
	return replica_view_data_keys(v) > 0;
}

bool replica_view_refuses_writes(const struct replica_view *v)
{
	return (v->has_aof && v->has_failed_aof_write) ||
	       (v->has_save_points && v->has_failed_snapshot && v->stops_on_failed_snapshot);
}

/* True if CONFIG REWRITE or ACL SAVE has run since the marker user `saved_user` was created. That
 * user's name has a call count for each of the two commands. `place` selects the count: 0 for
 * CONFIG REWRITE, 1 for ACL SAVE. */
static bool is_new_save(const struct replica_view *v, const struct save_count *count, int place)
{
	struct slice rest = slice_of(v->saved_user);
	uint64_t seen = 0;
	if (count->calls == count->failed_calls) return false;
	take_until(&rest, '-'); /* skip the two words of the prefix */
	take_until(&rest, '-');
	const struct slice process = take_until(&rest, '-');
	if (process.n == 0 || !slice_begins(slice_of(v->role.process), process)) return true;
	for (int i = 0; i <= place; i++) take_until(&rest, '-');
	return !slice_number(take_until(&rest, '-'), &seen) || seen != count->calls;
}

bool replica_view_has_lost_saved_user(const struct replica_view *v)
{
	return v->has_loaded_acl && !v->saved_user[0];
}

bool replica_view_has_new_rewrite(const struct replica_view *v)
{
	return !replica_view_has_lost_saved_user(v) && is_new_save(v, &v->config_rewrites, 0);
}

bool replica_view_has_new_acl_save(const struct replica_view *v)
{
	return is_new_save(v, &v->acl_saves, 1);
}

/* Servers store this name, so its form must stay. */
void replica_view_saved_user(const struct replica_view *v, uint64_t rewrites, uint64_t acl_saves,
			     char out[VIEW_NAME_SIZE])
{
	snprintf(out, VIEW_NAME_SIZE, SAVED_USER_PREFIX "%.12s-%s-%llu-%llu", v->role.process,
		 v->role.is_master ? "master" : "replica", (unsigned long long)rewrites,
		 (unsigned long long)acl_saves);
}
