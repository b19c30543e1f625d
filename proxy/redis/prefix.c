#include "proxy/redis/prefix.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_prefix.h"
#include "proxy/redis/keys.h"
#include "proxy/redis/leaves.h"
#include "proxy/routes/multi.h"
#include "proxy/session/replies.h"

struct codec_limits client_prefix_limits(const struct client_conn *c,
					 const struct codec_limits *limits)
{
	struct codec_limits own = *limits;
	own.prefix = client_prefix(c);
	return own;
}

void client_tell_keys(struct request *req, uint16_t id, const struct answer *a)
{
	if (req->prefix_bytes == 0 || a->err || !resp_tells_keys(id)) {
		client_on_answer(&req->bottom, req, a);
		return;
	}
	const struct client_conn *c = req->bottom.owner;
	struct scratch text = { 0 };
	struct answer told = *a;
	struct buf *joined = answer_join(&c->worker->core, &told);
	resp_put_without_prefix(&text, id, told.bytes, req->prefix_bytes);
	if (joined) buf_unref(joined);
	told.bytes = scratch_slice(&text);
	told.buf = NULL;
	client_on_answer(&req->bottom, req, &told);
	scratch_fini(&text);
}

static void on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	(void)f;
	client_tell_keys(req, req->info->id, a);
}

bool client_answer_prefixed(struct client_conn *c, const struct route *entry,
			    const struct command *cmd)
{
	const struct op_info *info = cmd->info;
	if (c->session.prefix_bytes == 0) return false;
	if (info->id == RESP_DBSIZE || info->id == RESP_FLUSHDB) {
		entry = leaves_entry(entry, info);
		if (client_refuses_behind_route(c, entry, cmd)) return true;
		client_answer_keys(c, entry, cmd);
		return true;
	}
	if (info->route == OP_LOCAL || info->route == OP_REFUSED || !resp_tells_keys(info->id))
		return false;
	struct request *req = client_request(c, entry, cmd, NULL);
	req->bottom.reply = on_answer;
	req->prefix_bytes = c->session.prefix_bytes;
	multi_send(&c->worker->core, entry, req, cmd);
	return true;
}
