#include "proxy/server/conn/conn_errors.h"

#include "common/proto/redis/redis_digest.h"
#include "proxy/server/base/dest_signals.h"
#include "proxy/server/base/outcome.h"
#include "proxy/server/base/redirection.h"
#include "proxy/server/base/retry_hooks.h"
#include "proxy/server/conn/conn_abandoned.h"
#include "proxy/server/conn/conn_close.h"
#include "proxy/server/conn/conn_gutter.h"
#include "proxy/server/conn/conn_login.h"
#include "proxy/server/conn/conn_scripts.h"
#include "proxy/stats/faults.h"

static void conn_count_refusal(const struct conn *c, const struct request *req, struct slice error)
{
	static const char no_reason[] = "-EXECABORT Transaction discarded because of previous";
	const struct dest *d = c->dest;
	const enum fault f = faults_record_reply(d->server->stats, error);
	if (!req->view || (req->flags & REQ_EXPIRED)) return;
	/* To move keys between servers, the proxy first tries its own scripts with EVALSHA, and
	 * falls back to EVAL. So while keys move, a refused EVALSHA is expected, and is not
	 * counted. */
	if (req->pool->in_transition && redis_digest_read(error) == DIGEST_REFUSED) return;
	faults_count_server(d->server->stats, c->core->index, f);
	/* Errors are normally counted for the pool when the client gets them. But if the server has
	 * refused a command inside a transaction, the client gets only EXECABORT, which does not
	 * name the cause. So count that fault here. A pool with replicas does not need this: there
	 * the proxy replaces EXECABORT with its own error, which is counted as usual. */
	if (!d->pool->has_replicas && memmem(error.p, error.n, no_reason, strlen(no_reason)))
		faults_count_pool(req->pool->stats, c->core->index, f);
}

static void conn_record_error(struct conn *c, const struct request *req, struct slice error)
{
	struct dest *d = c->dest;
	conn_count(c, SERVER_error_replies, 1);
	conn_count_refusal(c, req, error);
	if (d->pool->codec->protocol != PROTOCOL_REDIS) return;
	conn_login_see_error(c, error);
	if (req->info->scripts) conn_on_script_error(c, error);
	if (!d->pool->slots) quirks_see_error(d->pool, d->server, error);
	if (c->state != CONN_READY || d->probe == c ||
	    !quirks_close_for_readonly(&d->quirks, d->pool, d->server, error, c->dial.began_us))
		return;
	/* The server has answered -READONLY, so it has become a replica, and the proxy reconnects.
	 * Normally the new connection sends CLIENT KILL with the old connection's id, so that no
	 * write from the old connection can run late (conn_abandoned.h). But here the new
	 * connection may reach a different Redis, the new primary, where the same id belongs to
	 * some other client. So forget this connection's id. */
	conn_drop_server_id(c);
	d->address_skip = 1; /* another address of the DNS name may be the primary */
	dest_recheck_address(d);
	conn_retire(c, CONN_OWED_US);
}

/* In a Redis Cluster, redirections such as MOVED are normal, and are not counted as errors. */
struct request *conn_on_error_reply(struct conn *c, struct request *req, struct slice *reply)
{
	struct dest *d = c->dest;
	const struct slice error = *reply;
	const bool is_redirected = d->pool->slots && req->slot &&
				   redirection_of_request(req, error).kind != REDIRECTION_NONE;
	if (c->gutter) conn_record_refused(c, req, error);
	if (!is_redirected) conn_record_error(c, req, error);
	const bool may_not_have_run =
	    is_redirected || (d->pool->slots && outcome_of_node_refusal(req, error) != ERR_NONE);
	if (may_not_have_run) req = c->core->retry.hooks->on_refusal(c, req);
	if (quirks_is_stray_redirection(d->pool, req->info, error))
		*reply = SLICE("-ERR the server " CLUSTER_NODE_TEXT "\r\n");
	return req;
}
