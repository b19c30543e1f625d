#include "proxy/server/base/redirection.h"

#include <strings.h>

#include "common/proto/redis/codec_resp.h"

#define ONLY_READS "-CLUSTERDOWN The cluster is down and only accepts read commands\r\n"

/* Parse the rest of a MOVED or ASK reply: "SLOT HOST:PORT\r\n". */
static struct redirection read_target(enum redirection_kind kind, struct slice text)
{
	const struct redirection none = { 0 };
	uint64_t slot = 0, port = 0;
	text = slice_trim_newline(text);
	const char *blank = memchr(text.p, ' ', text.n), *colon = memrchr(text.p, ':', text.n);
	if (blank == NULL || colon == NULL || colon < blank) return none;
	const char *end = text.p + text.n;
	if (!slice_number((struct slice){ text.p, (size_t)(blank - text.p) }, &slot) ||
	    !slice_number((struct slice){ colon + 1, (size_t)(end - colon - 1) }, &port) ||
	    slot >= SLOT_COUNT || port > UINT16_MAX)
		return none;
	return (struct redirection){ .kind = kind,
				     .slot = (uint32_t)slot,
				     .host = { blank + 1, (size_t)(colon - blank - 1) },
				     .port = (uint16_t)port };
}

struct redirection redirection_read(struct slice reply)
{
	static const struct {
		const char *begin;
		enum redirection_kind kind;
	} forms[] = {
		{ "-MOVED ", REDIRECTION_MOVED },
		{ "-ASK ", REDIRECTION_ASK },
		{ "-TRYAGAIN ", REDIRECTION_TRY_AGAIN },
		{ "-CLUSTERDOWN Hash slot not served", REDIRECTION_UNSERVED },
		{ "-CLUSTERDOWN ", REDIRECTION_DOWN },
	};
	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
		const struct slice begin = slice_of(forms[i].begin);
		if (!slice_begins(reply, begin)) continue;
		if (forms[i].kind > REDIRECTION_ASK)
			return (struct redirection){ .kind = forms[i].kind };
		return read_target(forms[i].kind,
				   (struct slice){ reply.p + begin.n, reply.n - begin.n });
	}
	return (struct redirection){ 0 };
}

static bool is_script(const struct request *req)
{
	return req->info->id == RESP_LEARNT || resp_command_of(req->info)->rule == RULE_SCRIPT;
}

/* True if the reply looks like a redirection, but a script may have faked it. A script may write,
 * and then return any error text. So if the request is a script, we treat the reply as a real
 * redirection only if it is exactly what the node itself would send to redirect or refuse this
 * request. */
static bool may_be_of_script(const struct request *req, const struct redirection *r,
			     struct slice reply)
{
	static const char *const texts[] = {
		"-TRYAGAIN Multiple keys request during rehashing of slot\r\n",
		"-CLUSTERDOWN The cluster is down\r\n",
		ONLY_READS,
		"-CLUSTERDOWN Hash slot not served\r\n",
	};
	if (!is_script(req)) return false;
	/* No node redirects a script without keys. */
	if (req->info->id != RESP_LEARNT && resp_is(resp_text(resp_element(req->sent, 2)), "0"))
		return true;
	if (r->kind <= REDIRECTION_ASK) return r->slot + 1 != req->slot;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		if (slice_eq(reply, slice_of(texts[i]))) return false;
	return true;
}

struct redirection redirection_of_request(const struct request *req, struct slice reply)
{
	const struct redirection none = { 0 };
	if (req->info->shape != REPLY_T_EXEC) {
		const struct redirection r = redirection_read(reply);
		return may_be_of_script(req, &r, reply) ? none : r;
	}
	/* A transaction is redirected in the reply to a queued command, or in the reply to EXEC. If
	 * the node has refused MULTI itself, it runs the commands one by one. Some of them may then
	 * have run, so that does not count as a redirection. */
	if (resp_is_error(reply) || !resp_is_error(resp_exec_result(req->sent, reply))) return none;
	while (reply.n > 0) {
		const struct redirection r = redirection_read(resp_next_value(&reply));
		if (r.kind != REDIRECTION_NONE) return r;
	}
	return none;
}

bool redirection_put_check(const struct request *req, struct slice reply, struct scratch *out)
{
	if (!is_script(req) || slice_eq(reply, SLICE(ONLY_READS))) return false;
	struct parser p = { .learnt = req->view->core->parser.learnt };
	struct slice rest = req->sent;
	struct command cmd;
	const bool has_keys =
	    resp_next_command(&p, &req->pool->limits, &rest, &cmd) && cmd.key_count > 0;
	if (has_keys) {
		resp_put_head(out, '*', 1 + cmd.key_count);
		resp_put_bulk(out, SLICE("EXISTS"));
		for (uint32_t i = 0; i < cmd.key_count; i++)
			resp_put_bulk(out, command_key(&cmd, i));
	}
	parser_fini(&p);
	return has_keys;
}

static bool is_host(struct slice told, const char *host)
{
	return host != NULL && strlen(host) == told.n && strncasecmp(host, told.p, told.n) == 0;
}

const struct pool_server *redirection_target(const struct redirection *r,
					     const struct server_pool *pool,
					     const struct pool_server *teller)
{
	const struct slice host = r->host.n > 0 ? r->host : slice_of(teller->spec->endpoint.host);
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct pool_server *s = &pool->servers[i];
		if (s->spec->endpoint.port == r->port &&
		    (is_host(host, s->copy->host) || is_host(host, s->copy->ip) ||
		     is_host(host, s->copy->hostname)))
			return s;
	}
	return NULL;
}

enum err redirection_error(enum redirection_kind kind)
{
	if (kind == REDIRECTION_DOWN) return ERR_CLUSTER_DOWN;
	return kind == REDIRECTION_UNSERVED ? ERR_SLOT_UNSERVED : ERR_SLOT_MOVING;
}
