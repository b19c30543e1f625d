#include "common/import/mcrouter/listeners.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/memory.h"

static void put_tls(struct node *to, const struct mcrouter_options *o, const struct node *at)
{
	const char *certificate =
	    o->listener_certificate ? o->listener_certificate : o->certificate;
	const char *ca = o->listener_ca ? o->listener_ca : o->ca;
	struct node *tls = node_new_at(to, NODE_MAP, "tls", NULL, at);
	node_put_text(tls, "certificate", certificate, at);
	node_put_text(tls, "key", o->listener_key ? o->listener_key : o->key, at);
	if (!o->checks_clients) return;
	node_put_text(tls, "client_certificate", "required", at);
	node_put_text(tls, "ca", ca, at);
}

/* The kernel may lack IPv6, or a sandbox may forbid it. */
bool mcrouter_host_has_ipv6(void)
{
	const int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd >= 0) close(fd);
	return fd >= 0;
}

/* Each of the ports at each of the addresses. */
static void put_ports(struct node *list, const char *ports, const char *addresses,
		      const struct node *at)
{
	const bool has_v6 = mcrouter_host_has_ipv6();
	const char *hosts = addresses ? addresses : has_v6 ? "::" : ""; /* with IPv4 as well */
	for (const char *port = ports; *port; port += strspn(port, ",")) {
		const int port_bytes = (int)strcspn(port, ",");
		const char *host = hosts;
		do {
			const int n = (int)strcspn(host, ",");
			const bool is_v6 = memchr(host, ':', (size_t)n) && *host != '[';
			char *text = xasprintf(is_v6 ? "[%.*s]:%.*s" : "%.*s:%.*s", n, host,
					       port_bytes, port);
			node_put_text(list, NULL, text, at);
			free(text);
			host += n;
			host += strspn(host, ",");
		} while (*host);
		port += port_bytes;
	}
}

static struct node *put_listener(struct node *listeners, const struct mcrouter_options *o,
				 const struct node *at)
{
	struct node *listener = node_new_at(listeners, NODE_MAP, NULL, NULL, at);
	node_put_text(listener, "route", MCROUTER_ROUTE, at);
	node_put_text(listener, "protocol", "memcached", at);
	if (o->backlog > 0) node_put_number(listener, "backlog", o->backlog, at);
	return listener;
}

void mcrouter_put_listeners(struct node *out, const struct mcrouter_options *o,
			    const struct node *at)
{
	struct node *listeners = node_new_at(out, NODE_LIST, "listeners", NULL, at), *l;
	if (o->ports || o->socket) {
		l = node_new_at(put_listener(listeners, o, at), NODE_LIST, "listen", NULL, at);
		if (o->ports) put_ports(l, o->ports, o->addresses, at);
		node_put_text(l, NULL, o->socket, at);
	}
	if (!o->tls_ports) return;
	l = put_listener(listeners, o, at);
	put_ports(node_new_at(l, NODE_LIST, "listen", NULL, at), o->tls_ports, o->addresses, at);
	put_tls(l, o, at);
}
