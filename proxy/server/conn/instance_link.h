/* instance_link.h - a *link* is a connection to one instance of a server with replicas. It carries
 * only the proxy's own commands, and knows which process it leads to. proof.h uses links.
 *
 * A link connects again by itself. Its failures do not count against the server.
 *
 * Threads:   the worker's own.
 * Ownership: the struct is part of its owner, and must not move while it is open.
 * Errors:    `cause` says why a link is not ready.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_INSTANCE_LINK_H
#define TWINRING_PROXY_SERVER_CONN_INSTANCE_LINK_H

#include "common/client/server_conn.h"
#include "proxy/server/base/dest.h"

struct instance_link {
	/* The owner sets these before the link opens. The callbacks must not close a link. */
	void *owner;
	void (*on_ready)(struct instance_link *l);
	void (*on_failure)(struct instance_link *l); /* an attempt to connect has failed */
	/* Gets the text of each message on `channel`. */
	void (*on_message)(struct instance_link *l, struct slice text);
	const char *channel, *subscribe; /* it subscribes to the one by the other; or NULL */

	struct server_conn *conn; /* NULL: closed */
	uint64_t process;	  /* as in struct redis_identity; 0 unless the link is ready */
	/* While it is not ready: why it cannot be used. WAIT_WITHOUT_CAUSE at its first attempt. */
	enum wait_cause cause;

	/* Private to instance_link.c. */
	struct core *core;
	uint64_t settings;     /* a hash of the address and the login */
	uint64_t told_process; /* while it subscribes */
	uint64_t refused_us;   /* when the server refused it; else 0 */
};

/* Opens the link with the login of `d`. If it is open with other settings, replaces it. */
void instance_link_open(struct instance_link *l, const struct dest *d, const struct net_addr *addr,
			const char *host);
void instance_link_close(struct instance_link *l);
/* Call it when the link seems not to work. A silent connection is then replaced after a few
 * seconds, and a refused link asks again, at most once in 10 s. */
void instance_link_suspect(struct instance_link *l);

#endif
