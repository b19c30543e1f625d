#include "proxy/core/trace.h"

#include "common/base/log.h"
#include "proxy/core/route.h"

void trace_set(struct core *core, struct trace *t)
{
	struct trace *old = core->inspection.trace;
	core->inspection.trace = t;
	core->inspection.traces |= t != NULL;
	if (!old || __atomic_sub_fetch(&old->refs, 1, __ATOMIC_ACQ_REL) > 0) return;
	free(old->key);
	free(old);
}

static bool trace_is_of(const struct trace *t, const char *client, const struct command *cmd)
{
	size_t n = strlen(t->client);
	struct slice key = { t->key, t->key_bytes };
	if (n > 0 && (strncmp(client, t->client, n) != 0 || (client[n] != 0 && client[n] != ':')))
		return false;
	bool found = !t->key || slice_eq(cmd->key, key);
	for (uint32_t i = 1; i < cmd->key_count && !found; i++)
		found = slice_eq(command_key(cmd, i), key);
	return found;
}

/* Is there a wish for this request? It counts if so. */
static bool trace_takes(struct core *core, const char *client, const struct command *cmd)
{
	struct trace *t = core->inspection.trace;
	if (!t || !trace_is_of(t, client, cmd)) return false;
	uint32_t left = __atomic_load_n(&t->left, __ATOMIC_RELAXED);
	while (left > 0 && !__atomic_compare_exchange_n(&t->left, &left, left - 1, true,
							__ATOMIC_RELAXED, __ATOMIC_RELAXED)) {
	}
	if (left <= 1) trace_set(core, NULL);
	return left > 0;
}

bool trace_begin(struct core *core, struct request *req, uint32_t id, const char *client)
{
	const struct command *cmd = req->cmd;
	if (!log_on(LOG_LEVEL_VERB) && !trace_takes(core, client, cmd)) return false;
	req->flags |= REQ_TRACED;
	trace_line(req, "client_on_read", "from client %u, %s", id, client);
	trace_line(req, "codec->parse_request", "%s, %u keys, %zu bytes, first key '%.*s'",
		   cmd->info->name, cmd->key_count, cmd->consumed,
		   cmd->key.n > 250 ? 250 : (int)cmd->key.n, cmd->key.p);
	trace_line(req, "request_start", "pool %s", req->pool->spec->name);
	trace_line(req, "route_send", "%s", req->pool->root->type->name);
	return true;
}
