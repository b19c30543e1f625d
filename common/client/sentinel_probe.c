#include "common/client/sentinel_probe.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"

bool sentinel_parse_epoch(struct slice reply, uint64_t *epoch_out)
{
	struct resp_cursor rest;
	for (resp_enter(reply, &rest); rest.left >= 2;) {
		const struct slice name = resp_text(resp_next(&rest));
		const struct slice value = resp_text(resp_next(&rest));
		if (slice_eq(name, SLICE("config-epoch")))
			return slice_number(value, epoch_out) && *epoch_out <= INT64_MAX;
	}
	return false;
}

bool sentinel_parse_address(struct slice reply, struct endpoint *out)
{
	struct resp_cursor rest;
	uint64_t port = 0;
	if (!resp_enter(reply, &rest) || rest.left != 2) return false;
	const struct slice host = resp_text(resp_next(&rest));
	if (!slice_number(resp_text(resp_next(&rest)), &port) || port == 0 || port > PORT_MAX ||
	    host.n == 0 || host.n > NAME_BYTES_MAX)
		return false;
	for (size_t i = 0; i < host.n; i++)
		if (host.p[i] <= ' ' || host.p[i] > '~') return false;
	*out = (struct endpoint){ xstrndup(host.p, host.n), (uint16_t)port };
	return true;
}

static void on_epoch(void *ctx, const struct server_answer *a)
{
	struct sentinel_probe *probe = ctx;
	if (a->why != NULL) return;
	if (resp_member(a->bytes, SLICE(SENTINEL_POOL_FIELD)).n > 0) {
		probe->has_epoch = false;
		snprintf(probe->why, sizeof(probe->why), "it is a proxy's Sentinel listener");
		return;
	}
	probe->has_epoch = sentinel_parse_epoch(a->bytes, &probe->coming_epoch);
	const struct slice text =
	    resp_is_error(a->bytes) ? slice_trim_newline(a->bytes) : SLICE("no valid answer");
	snprintf(probe->why, sizeof(probe->why), "SENTINEL MASTER: %.*s",
		 (int)(text.n < 120 ? text.n : 120), text.p);
	text_make_printable(probe->why);
}

static void on_address(void *ctx, const struct server_answer *a)
{
	struct sentinel_probe *probe = ctx;
	if (a->why != NULL) return;
	endpoint_fini(&probe->master);
	if (probe->has_epoch && sentinel_parse_address(a->bytes, &probe->master))
		probe->epoch = probe->coming_epoch;
	probe->is_tried = true;
	probe->on_news(probe->ctx, false);
}

static void ask(struct sentinel_probe *probe, struct slice subcommand, server_answer_fn fn)
{
	server_conn_ask_words(probe->conn, fn, probe,
			      RESP_WORDS(SLICE("SENTINEL"), subcommand, slice_of(probe->name)));
}

/* During a failover, the reply to SENTINEL MASTER has the new epoch but still the old address, so
 * the address needs a separate query. Ask for the epoch first. If we asked for the address first,
 * and a failover happened between the two queries, we would get the old address and the new
 * epoch. */
void sentinel_probe_ask(struct sentinel_probe *probe)
{
	server_conn_hurry(probe->conn);
	if (!server_conn_up(probe->conn) || server_conn_asked(probe->conn) > 0) return;
	ask(probe, SLICE("master"), on_epoch);
	ask(probe, SLICE("get-master-addr-by-name"), on_address);
}

static void on_up(void *ctx)
{
	sentinel_probe_ask(ctx);
}

static void on_down(void *ctx, const char *why)
{
	struct sentinel_probe *probe = ctx;
	endpoint_fini(&probe->master);
	probe->is_tried = true;
	snprintf(probe->why, sizeof(probe->why), "%s", why);
	probe->on_news(probe->ctx, false);
}

void sentinel_probe_open(struct sentinel_probe *probe, struct io_loop *loop,
			 const struct server_peer *peer, const char *name,
			 void (*on_news)(void *ctx, bool has_lost_connection), void *ctx)
{
	static const struct server_conn_events events = { .on_up = on_up, .on_down = on_down };
	probe->name = xstrdup(name);
	probe->on_news = on_news;
	probe->ctx = ctx;
	probe->conn = server_conn_new(loop, peer, &events, probe);
}

void sentinel_probe_fini(struct sentinel_probe *probe)
{
	server_conn_free(&probe->conn);
	endpoint_fini(&probe->master);
	free(probe->name);
	*probe = (struct sentinel_probe){ 0 };
}
