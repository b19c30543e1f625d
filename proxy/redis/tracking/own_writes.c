#include "proxy/redis/tracking/own_writes.h"

#include <xxhash.h>

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "proxy/redis/tracking/invalidations.h"
#include "proxy/session/replies.h"

enum {
	OWN_WRITES_MAX = 4096,
	/* If no report comes within this time, the write is assumed to have changed nothing. */
	REPORT_DUE_US = 2000000,
};

struct own_write {
	UT_hash_handle hh;
	uint64_t key, value, pool; /* hashes of the key, the written value and the pool */
	uint64_t due_us;
	bool is_state; /* `value` is the hash of a result of foresee_write.lua, not of GET */
};

struct own_check {
	struct worker *worker;
	uint32_t client;
	uint64_t value;
	size_t key_bytes;
	char key[];
};

uint64_t own_writes_digest(struct slice text)
{
	return text.p ? XXH3_64bits(text.p, text.n) | 1 : 0;
}

static bool find_value(const struct command *cmd, uint32_t i, struct slice *value_out)
{
	const struct slice *argv = cmd->argv;
	switch (cmd->info->id) {
	case RESP_SET:
		*value_out = argv[2];
		for (uint32_t at = 3; at < cmd->argc; at++) {
			if (resp_is(argv[at], "ex") || resp_is(argv[at], "px") ||
			    resp_is(argv[at], "exat") || resp_is(argv[at], "pxat"))
				at++;
			else if (!resp_is(argv[at], "keepttl") && !resp_is(argv[at], "get"))
				return false;
		}
		return true;
	case RESP_GETSET:
	case RESP_MSET: *value_out = argv[2 + 2 * i]; return true;
	case RESP_MSETEX: *value_out = argv[3 + 2 * i]; return cmd->info->route == OP_SPLIT;
	case RESP_SETEX:
	case RESP_PSETEX: *value_out = argv[3]; return true;
	case RESP_DELEX: *value_out = (struct slice){ 0 }; return cmd->argc == 2;
	case RESP_DEL:
	case RESP_GETDEL:
	case RESP_UNLINK: *value_out = (struct slice){ 0 }; return true;
	default: return false;
	}
}

static struct own_write *find(const struct tracking *t, struct slice key)
{
	struct own_write *w = NULL;
	if (!t->own_writes) return NULL;
	const uint64_t digest = own_writes_digest(key);
	HASH_FIND(hh, t->own_writes, &digest, sizeof(digest), w);
	return w;
}

static void drop(struct tracking *t, struct own_write *w)
{
	HASH_DELETE(hh, t->own_writes, w);
	free(w);
}

void own_writes_forget(struct tracking *t, struct slice key)
{
	struct own_write *w = find(t, key);
	if (w) drop(t, w);
}

void own_writes_clear(struct tracking *t)
{
	while (t->own_writes) drop(t, t->own_writes);
}

static struct own_write *add(struct tracking *t, struct slice key, uint64_t value)
{
	const struct route *entry = worker_entry(t->client->worker, t->client->listener);
	own_writes_forget(t, key);
	if (HASH_COUNT(t->own_writes) == OWN_WRITES_MAX) drop(t, t->own_writes);
	struct own_write *w = xmalloc(sizeof(*w));
	*w = (struct own_write){ .key = own_writes_digest(key),
				 .value = value,
				 .due_us = tracking_now(t) + REPORT_DUE_US,
				 .pool = entry->pool->limits.pool };
	HASH_ADD(hh, t->own_writes, key, sizeof(w->key), w);
	return w;
}

bool own_writes_record(struct tracking *t, const struct command *cmd, uint32_t i)
{
	struct slice value;
	if (!find_value(cmd, i, &value)) return false;
	add(t, command_key(cmd, i), own_writes_digest(value));
	return true;
}

void own_writes_record_state(struct tracking *t, struct slice key, uint64_t state)
{
	add(t, key, state)->is_state = true;
}

static void on_tracked(void *ctx, const struct server_answer *a)
{
	(void)ctx, (void)a; /* an error needs no handling: the read that follows will fail too */
}

static void on_value(void *ctx, const struct server_answer *a)
{
	struct own_check *check = ctx;
	struct tracking *t = tracking_find(check->worker, check->client);
	const bool is_own = !a->why && !resp_is_error(a->bytes) &&
			    own_writes_digest(resp_text(a->bytes)) == check->value;
	if (t && t->mode.is_on && !is_own)
		invalidate_key(t, (struct slice){ check->key, check->key_bytes },
			       INVALIDATION_REPORTED);
	free(check);
	if (t && --t->open_checks == 0 && t->is_waiting) client_look_again(t->client);
}

bool own_writes_check(struct tracking *t, const struct report_link *l, struct slice key,
		      size_t prefix_bytes)
{
	struct own_write *w = find(t, key);
	if (!w || w->pool != l->dest->pool->limits.pool || tracking_now(t) > w->due_us)
		return false;
	struct own_check *check = xmalloc(sizeof(*check) + key.n);
	*check = (struct own_check){ t->client->worker, t->id, w->value, key.n - prefix_bytes };
	memcpy(check->key, key.p + prefix_bytes, check->key_bytes);
	t->open_checks++;
	if (w->is_state) {
		/* After a report, the server stops tracking the key until the link reads it again.
		 * On some servers, a read inside a script does not restart tracking, so send PTTL
		 * too. */
		server_conn_ask_words(l->conn, on_tracked, NULL, RESP_WORDS(SLICE("PTTL"), key));
		server_conn_ask_words(
		    l->conn, on_value, check,
		    RESP_WORDS(SLICE("EVAL_RO"), slice_of(lua_foresee_write), SLICE("1"), key));
	} else if (t->client->session.server_database != 0) {
		struct scratch get = { 0 };
		resp_put_get_in_database(&get, key, t->client->session.server_database);
		server_conn_ask_words(l->conn, on_tracked, NULL, RESP_WORDS(SLICE("PTTL"), key));
		server_conn_ask(l->conn, SERVER_RESP, scratch_slice(&get), on_value, check);
		scratch_fini(&get);
	} else {
		server_conn_ask_words(l->conn, on_value, check, RESP_WORDS(SLICE("GET"), key));
	}
	drop(t, w);
	return true;
}
