#include "agent/server/probe_line.h"

#include <stdlib.h>
#include <sys/resource.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/base/memory.h"

enum { NEVER_MS = 86400000 };

static uint64_t resting_count; /* the idle connections of all lines */

static uint64_t resting_max(void)
{
	static uint64_t most;
	struct rlimit limit;
	if (most == 0 && getrlimit(RLIMIT_NOFILE, &limit) == 0) most = limit.rlim_cur / 2;
	return most;
}

/* Hashes the address and the settings of a connection. A kept connection is reused only if this
 * hash is unchanged. */
static uint64_t hash_of(const struct server_peer *peer)
{
	const struct server_login *login = &peer->login;
	const char *const texts[] = { peer->endpoint.host, login->user, login->password,
				      login->password_file, login->password_env };
	const uint32_t numbers[] = { peer->endpoint.port, peer->protocol, login->db,
				     peer->timeout_ms };
	uint64_t hash = XXH3_64bits(numbers, sizeof(numbers));
	for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++)
		hash = XXH3_64bits_withSeed(texts[i], texts[i] ? strlen(texts[i]) + 1 : 0, hash);
	if (login->tls == NULL || (login->tls->ca == NULL && !login->tls->insecure)) return hash;
	struct scratch text = { 0 };
	tls_spec_put(login->tls, &text);
	hash = XXH3_64bits_withSeed(text.p, text.n, hash);
	scratch_fini(&text);
	return hash;
}

static void on_up(void *ctx)
{
	const struct probe_conn *c = ctx;
	if (c->events != NULL && c->events->on_up != NULL) c->events->on_up(c->ctx);
}

static void on_down(void *ctx, const char *why)
{
	const struct probe_conn *c = ctx;
	if (c->events != NULL) c->events->on_down(c->ctx, why);
}

struct probe_conn *probe_conn_new(struct io_loop *l, const struct server_peer *peer,
				  const struct server_conn_events *events, void *ctx)
{
	static const struct server_conn_events own = { on_up, on_down };
	const uint64_t now = clock_now_us();
	struct probe_conn *c = xcalloc(1, sizeof(*c));
	struct server_peer once = *peer;
	once.retry_ms = NEVER_MS;
	*c = (struct probe_conn){ .events = events, .ctx = ctx, .peer_hash = hash_of(peer) };
	/* Vary the number of uses, because an agent opens all its probe connections together when
	 * it starts. It should not renew them all in the same second. */
	c->uses_left = PROBE_LINE_USES +
		       XXH3_64bits_withSeed(&now, sizeof(now), c->peer_hash) % PROBE_LINE_USES;
	c->conn = server_conn_new(l, &once, &own, c);
	return c;
}

void probe_conn_free(struct probe_conn **c)
{
	if (*c == NULL) return;
	server_conn_free(&(*c)->conn);
	free(*c);
	*c = NULL;
}

struct probe_conn *probe_line_take(struct probe_line *line, const struct server_peer *peer,
				   const struct server_conn_events *events, void *ctx)
{
	struct probe_conn *c = line->resting;
	if (c == NULL) return NULL;
	if (!server_conn_up(c->conn) || c->peer_hash != hash_of(peer) ||
	    !address_list_has(peer->addresses, server_conn_addr(c->conn))) {
		probe_line_close(line);
		return NULL;
	}
	if (c->uses_left == 0) return NULL;
	c->uses_left--;
	line->resting = NULL;
	resting_count--;
	c->events = events;
	c->ctx = ctx;
	return c;
}

void probe_line_keep(struct probe_line *line, struct probe_conn **c)
{
	probe_line_close(line);
	if (!server_conn_up((*c)->conn) || server_conn_asked((*c)->conn) > 0 ||
	    resting_count >= resting_max()) {
		probe_conn_free(c);
		return;
	}
	server_conn_trim((*c)->conn);
	(*c)->events = line->events;
	(*c)->ctx = line->ctx;
	line->resting = *c;
	resting_count++;
	*c = NULL;
}

void probe_line_close(struct probe_line *line)
{
	resting_count -= line->resting != NULL;
	probe_conn_free(&line->resting);
}
