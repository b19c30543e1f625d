#include "proxy/redis/transaction/queued_forms.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_prefix.h"
#include "proxy/redis/info.h"
#include "proxy/redis/key_cursor.h"
#include "proxy/redis/local.h"
#include "proxy/redis/reply.h"
#include "proxy/redis/scan.h"
#include "proxy/redis/server_database.h"
#include "proxy/session/replies.h"

/* --- which commands ------------------------------------------------------------------------- */

bool queued_has_one_server(const struct route *entry)
{
	return entry == entry->pool->root && entry->pool->spec->server_count == 1 &&
	       !entry->pool->in_transition && !entry->pool->failover;
}

bool queued_needs_one_server(const struct op_info *info)
{
	return info->route == OP_ALL || info->local == LOCAL_KEYS || info->local == LOCAL_SCAN;
}

static bool changes_connection(const struct op_info *info)
{
	switch (info->local) {
	case LOCAL_AUTH:
	case LOCAL_HELLO:
	case LOCAL_SELECT:
	case LOCAL_SUBSCRIBE:
	case LOCAL_MONITOR:
	case LOCAL_CLIENT_REPLY: return true;
	default: return false;
	}
}

const char *queued_refusal(const struct client_conn *c, const struct route *entry,
			   const struct op_info *info)
{
	const unsigned id = info->id, local = info->local;
	if (local == LOCAL_SELECT && client_uses_databases(c)) return NULL;
	if (changes_connection(info)) return "it changes the connection";
	if (info->shape == REPLY_T_FENCED)
		return "its errors may have line ends, which would break the reply to EXEC";
	if (resp_is_broadcast(info)) return "broadcast_scripts runs it on every server";
	if (queued_needs_one_server(info) && !queued_has_one_server(entry))
		return "it needs more than one server";
	if (entry != entry->pool->root &&
	    (local == LOCAL_WAIT || local == LOCAL_REPLICAS || local == LOCAL_PUBLISH))
		return "it does not work behind a route";
	if (local == LOCAL_PUBLISH && c->home != c->listener && !client_is_in_split_pool(c))
		return "channels belong to the pool of database 0";
	if (c->session.prefix_bytes &&
	    (id == RESP_DBSIZE || id == RESP_FLUSHDB || id == RESP_RANDOMKEY))
		return "this database is a key prefix, of which servers know nothing";
	/* If the client has subscribed to channels, refuse any command that the proxy runs itself.
	 * The proxy writes such a command's result separately from the other results, so a pub/sub
	 * message could land between two results of EXEC. */
	if (c->session.subscribed && queued_form_of(entry, info) == QUEUED_OWN)
		return "the client has subscribed to channels";
	return NULL;
}

enum queued_form queued_form_of(const struct route *entry, const struct op_info *info)
{
	if (info->route != OP_LOCAL) return info->has_cursor ? QUEUED_EDITED : QUEUED_PLAIN;
	switch (info->local) {
	case LOCAL_PING:
	case LOCAL_ECHO:
	case LOCAL_TIME:
	case LOCAL_PUBLISH:
	case LOCAL_TRANSACTION: return QUEUED_PLAIN;
	case LOCAL_WAIT:
	case LOCAL_SELECT:
	case LOCAL_KEYS:
	case LOCAL_SCAN: return QUEUED_EDITED;
	case LOCAL_INFO:
	case LOCAL_CONFIG_GET: return queued_has_one_server(entry) ? QUEUED_EDITED : QUEUED_OWN;
	default: return QUEUED_OWN;
	}
}

/* --- requests ------------------------------------------------------------------------------- */

static uint32_t timeout_place(const struct command *cmd)
{
	switch (cmd->info->id) {
	case RESP_BLMPOP:
	case RESP_BZMPOP: return 1;
	case RESP_XREAD_BLOCK:
	case RESP_XREADGROUP_BLOCK: return resp_find_block(cmd) + 1;
	default: return cmd->argc - 1;
	}
}

/* Append a blocking command or WAIT, with its timeout replaced by 1. Redis ignores the timeout
 * inside MULTI, but the timeout still matters in two cases:
 * - If the server refuses the MULTI, it runs the following commands outside a transaction. A
 *   blocking command then really blocks, and must not stall the shared connection for long.
 * - A queued WAIT is not part of the server's transaction: the proxy runs it afterwards. That WAIT
 *   must not delay the reply to EXEC for long.
 *
 * A timeout that is not a plain integer is left as it is, so that the server can reject an invalid
 * value. */
static void put_with_short_timeout(const struct command *cmd, struct scratch *out)
{
	const uint32_t at = timeout_place(cmd);
	uint64_t timeout = 0;
	const bool is_number = resp_count(cmd->argv[at], INT32_MAX, &timeout);
	resp_put_head(out, '*', cmd->argc);
	for (uint32_t i = 0; i < cmd->argc; i++)
		resp_put_bulk(out, i == at && is_number ? SLICE("1") : cmd->argv[i]);
}

void queued_put_request(const struct client_conn *c, const struct route *entry,
			const struct command *cmd, struct scratch *out)
{
	const struct op_info *info = cmd->info;
	int64_t number = 0;
	if (info->local == LOCAL_WAIT || info->local == LOCAL_REPLICAS) {
		put_with_short_timeout(cmd, out);
	} else if (info->id == RESP_SELECT && arg_integer(cmd->argv[1], &number) &&
		   number > SERVER_DATABASE_MAX) {
		/* The proxy cannot select a database with such a high number. Send -1, so that the
		 * server answers "out of range". */
		resp_put_strings(out, RESP_STRINGS("SELECT", "-1"));
	} else if (info->has_cursor) {
		key_cursor_put_request(cmd, out);
	} else if (info->id == RESP_KEYS) {
		resp_put_head(out, '*', 2);
		resp_put_bulk(out, SLICE("KEYS"));
		resp_put_pattern(out, client_prefix(c), cmd->argv[1]);
	} else if (info->id != RESP_SCAN || !scan_put_queued(c, entry, cmd, out)) {
		scratch_puts(out, cmd->head);
	}
}

/* --- results -------------------------------------------------------------------------------- */

static bool put_keys(struct slice result, size_t prefix_bytes, struct scratch *out)
{
	struct resp_cursor keys;
	if (!resp_enter(result, &keys)) return false;
	scan_put_keys(keys.bytes, prefix_bytes, out);
	return true;
}

/* The reply of BLPOP and similar commands begins with the key. Append the reply, but remove the
 * database's prefix from that key. Returns false for a reply that is not an array, such as that of
 * BLMOVE. */
static bool put_popped(struct slice result, size_t prefix_bytes, struct scratch *out)
{
	struct resp_cursor rest;
	if (!resp_enter(result, &rest) || rest.left == 0) return false;
	scratch_put(out, result.p, result.n - rest.bytes.n);
	resp_put_short_key(out, resp_next(&rest), prefix_bytes);
	scratch_puts(out, rest.bytes);
	return true;
}

/* Appends the result of INFO or CONFIG GET. It merges the proxy's own part of the reply with the
 * server's result, leaving out what clients must not see. */
static void put_completed(const struct request *exec, const struct command *cmd,
			  struct slice result, struct scratch *out)
{
	struct client_conn *c = exec->bottom.owner;
	const struct route *entry = worker_entry(c->worker, c->listener);
	if (!entry || entry->pool->codec->protocol != PROTOCOL_REDIS) {
		scratch_printf(out, "-ERR %s\r\n", client_no_pool(c));
		return;
	}
	struct scratch own = { 0 };
	struct local_env env = client_env(c, entry);
	const bool asks = local_redis(&env, cmd, &own) == LOCAL_ASK && !resp_is_error(result);
	const struct local_told told = {
		.info = cmd->info,
		.pool = exec->pool->spec,
		.own = scratch_slice(&own),
		.replies = { result.p, asks ? result.n : 0 },
		.resp = exec->via.dialect,
		.database = exec->prefix_bytes ? 0 : c->session.database,
		.has_databases = client_has_databases(c),
	};
	local_redis_complete(&told, out);
	scratch_fini(&own);
}

/* Records a SELECT from a transaction. As in Redis, its effect lasts beyond EXEC. */
static void follow_select(struct client_conn *c, const struct command *cmd, struct slice result)
{
	int64_t number = 0;
	if (resp_is_error(result) || !arg_integer(cmd->argv[1], &number)) return;
	/* The database may have been fenced or mapped since EXEC was sent. */
	if (c->worker->hooks->select(c, number)) client_stop_reading(c);
}

void queued_put_result(const struct request *exec, const struct command *cmd, struct slice result,
		       struct scratch *out)
{
	const struct op_info *info = cmd->info;
	if (info->id == RESP_SELECT) follow_select(exec->bottom.owner, cmd, result);
	if (info->id == RESP_KEYS && put_keys(result, exec->prefix_bytes, out)) return;
	if (info->id == RESP_SCAN && scan_put_queued_result(exec, result, out)) return;
	if (info->has_cursor) key_cursor_put_result(exec, cmd, result, out);
	else if (info->local == LOCAL_INFO || info->local == LOCAL_CONFIG_GET)
		put_completed(exec, cmd, result, out);
	else if (info->id == RESP_XREAD_BLOCK || info->id == RESP_XREADGROUP_BLOCK)
		resp_put_without_prefix(out, RESP_XREAD, result, exec->prefix_bytes);
	else if (info->local != LOCAL_WAIT || !put_popped(result, exec->prefix_bytes, out))
		scratch_puts(out, result);
}
