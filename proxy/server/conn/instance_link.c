#include "proxy/server/conn/instance_link.h"

#include <xxhash.h>

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"
#include "proxy/server/base/redis_identity.h"

enum { ANSWER_MS = 5000, ANSWER_MAX = 1 << 20, REFUSED_US = 10000000 };

static void link_become_ready(struct instance_link *l)
{
	l->process = l->told_process;
	if (l->on_ready != NULL) l->on_ready(l);
}

static void link_on_refusal(struct instance_link *l, enum wait_cause cause)
{
	l->cause = cause;
	l->refused_us = core_now(l->core);
	if (l->on_failure != NULL) l->on_failure(l);
}

static void link_on_subscribed(void *ctx, const struct server_answer *a)
{
	struct instance_link *l = ctx;
	if (server_conn_will_ask_again(l->conn, a)) return;
	if (resp_is_error(a->bytes)) link_on_refusal(l, WAIT_FOR_LACK_OF_RIGHTS);
	else link_become_ready(l);
}

static void link_on_info(void *ctx, const struct server_answer *a)
{
	struct instance_link *l = ctx;
	if (server_conn_will_ask_again(l->conn, a)) return;
	l->told_process = redis_identity_of(a->bytes).process;
	if (l->told_process == 0) {
		link_on_refusal(l, WAIT_FOR_LACK_OF_RIGHTS);
	} else if (l->channel == NULL) {
		link_become_ready(l);
	} else if (redis_info_is(a->bytes, "cluster_enabled", "1")) {
		/* A Cluster's bus delivers messages ahead of the data. */
		link_on_refusal(l, WAIT_IN_CLUSTER);
	} else {
		struct scratch text = { 0 };
		resp_put_strings(&text, RESP_STRINGS(l->subscribe, l->channel));
		server_conn_ask(l->conn, SERVER_PUSHED, scratch_slice(&text), link_on_subscribed,
				l);
		scratch_fini(&text);
	}
}

static void link_on_up(void *ctx)
{
	struct instance_link *l = ctx;
	l->refused_us = 0;
	server_conn_command(l->conn, link_on_info, l, "INFO");
}

static void link_on_down(void *ctx, const char *why)
{
	(void)why;
	struct instance_link *l = ctx;
	if (l->process == 0 && l->on_failure != NULL) l->on_failure(l);
	l->process = l->refused_us = 0;
	l->cause = WAIT_WITHOUT_CONTACT;
}

/* The link has one channel, so each push is ["smessage", channel, text], and ends with the text and
 * CRLF. Our texts have no line breaks. */
static void link_on_push(void *ctx, struct slice push)
{
	struct instance_link *l = ctx;
	const char *end = push.p + push.n - 2, *before = memrchr(push.p, '\n', push.n - 2);
	if (before != NULL)
		l->on_message(l, (struct slice){ before + 1, (size_t)(end - before - 1) });
}

void instance_link_open(struct instance_link *l, const struct dest *d, const struct net_addr *addr,
			const char *host)
{
	static const struct server_conn_events events = { link_on_up, link_on_down };
	const struct credentials login = credentials_of(d->pool->spec, d->server->spec);
	const struct slice password = slice_of(login.password != NULL ? login.password : "");
	struct tls_context *tls = pool_server_tls(d->pool, d->server);
	/* The other settings cannot change while `d` stays. */
	const uint64_t settings = XXH3_64bits_withSeed(
	    &addr->ss, addr->len, XXH3_64bits_withSeed(password.p, password.n, (uintptr_t)tls));
	if (l->conn != NULL && l->settings == settings) return;
	instance_link_close(l);
	const struct address_list addresses = { .items = { *addr }, .count = 1 };
	const struct server_peer peer = {
		.addresses = &addresses,
		.endpoint.host = (char *)host,
		.protocol = PROTOCOL_REDIS,
		/* Use the password from the snapshot, because workers read no files. */
		.login = { .user = login.user,
			   .password = login.password,
			   .db = d->pool->spec->redis_db },
		.timeout_ms = ANSWER_MS,
		.answer_max = ANSWER_MAX,
		.on_push = l->channel != NULL ? link_on_push : NULL,
		.client_name = d->core->client_name,
		.speaks_resp3 = l->channel != NULL,
		.lacks_keepalive = !d->pool->spec->keepalive,
		.quirks = &d->quirks.handshake,
		.tls = tls,
	};
	l->core = d->core;
	l->settings = settings;
	l->conn = server_conn_new(&d->core->loop, &peer, &events, l);
}

void instance_link_close(struct instance_link *l)
{
	server_conn_end_requests(l->conn, "closed");
	server_conn_free(&l->conn);
	l->process = l->refused_us = 0;
	l->cause = WAIT_WITHOUT_CAUSE;
}

void instance_link_suspect(struct instance_link *l)
{
	if (l->process != 0 && server_conn_asked(l->conn) == 0)
		server_conn_command(l->conn, NULL, NULL, "PING");
	if (l->refused_us != 0 && core_now(l->core) >= l->refused_us + REFUSED_US) link_on_up(l);
}
