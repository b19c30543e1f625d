#include "proxy/server/conn/conn_socket.h"

#include <errno.h>

#include "common/net/open_names.h"
#include "common/net/tls.h"

enum { CONNECT_TIMEOUT_MS = 1000 }; /* the default, if the pool sets no timeout */

uint32_t conn_connect_timeout_ms(const struct conn *c)
{
	const struct pool_spec *spec = c->dest->pool->spec;
	if (spec->connect_timeout_ms) return spec->connect_timeout_ms;
	return spec->timeout_ms ? spec->timeout_ms : CONNECT_TIMEOUT_MS;
}

enum err conn_socket_open(struct conn *c, io_fn on_event, bool *is_pending_out)
{
	const struct dest *d = c->dest;
	while (c->socket.fd < 0) {
		if (!dial_next(&c->dial, d->server, d->address_skip)) return c->dial.error;
		conn_count(c, SERVER_connects, 1);
		c->socket.fd =
		    tls_connect(pool_server_tls(d->pool, d->server), pool_server_host(d->server),
				&c->dial.addr, d->pool->spec->keepalive, is_pending_out);
		if (c->socket.fd >= 0) break;
		dial_on_failure(&c->dial, net_err(errno));
		conn_count(c, SERVER_connect_err, 1);
	}
	conn_outlast_outages(c);
	io_watch_init(&c->socket.watch, &c->core->loop, c->socket.fd, on_event, c);
	return ERR_NONE;
}

void conn_socket_on_connected(struct conn *c)
{
	const enum policy_reset reset = dest_policy(c->dest)->reset;
	c->socket.forgets_unsent =
	    reset == RESET_ALWAYS || (reset == RESET_WITH_JOURNAL && c->core->heal.has_journals);
	if (c->socket.forgets_unsent) io_forget_unsent(c->socket.fd);
}

void conn_socket_hold_name(struct conn *c)
{
	c->socket.open_name = open_name_hold(c->dest->server->spec->endpoint.host, &c->dial.addr);
}

void conn_socket_recheck_name(const struct conn *c)
{
	open_name_mark_broken(c->socket.open_name);
}

void conn_socket_close(struct conn *c)
{
	if (c->socket.fd < 0) return;
	open_name_release(&c->socket.open_name);
	io_watch_stop(&c->socket.watch);
	if (c->socket.forgets_unsent && c->count == 0) io_keep_unsent(c->socket.fd);
	io_close(c->socket.fd);
	c->socket.fd = -1;
	c->socket.break_ms = 0;
}

void conn_outlast_outages(struct conn *c)
{
	const struct pool_spec *spec = c->dest->pool->spec;
	const uint32_t ms = dest_write_extra_us(c->dest) > 0 ? pool_spec_break_ms(spec)
							     : dest_policy(c->dest)->outlast_ms;
	if (ms == c->socket.break_ms || c->socket.fd < 0) return;
	c->socket.break_ms = ms;
	io_outlast_break(c->socket.fd, ms);
}

void conn_outlast_full_window(const struct conn *c, bool is_awaited)
{
	io_outlast_full_window(c->socket.fd, is_awaited, c->socket.break_ms);
}
