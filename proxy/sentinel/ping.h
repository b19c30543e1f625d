/* ping.h - finds out whether one address answers PING.
 *
 * The owner calls ping_tick() PING_TICKS times in `down_after_ms`. Silence is counted in ticks, not
 * in time, so that a pause of our own process marks nothing as down.
 *
 * Threads:   main only.
 * Ownership: the endpoint and the hooks are borrowed, and must outlive the ping.
 * Errors:    a failure leaves its reason in `why`.
 */
#ifndef TWINRING_PROXY_SENTINEL_PING_H
#define TWINRING_PROXY_SENTINEL_PING_H

#include "common/client/server_conn.h"
#include "common/model/sentinel_spec.h"

enum { PING_TICKS = 8 };

enum ping_state {
	PING_UNKNOWN, /* it has not answered yet, nor been silent for long */
	PING_UP,
	PING_DOWN,
};

struct address_ping;

struct ping_hooks {
	/* The login for a new connection; `password` is NULL if there is none. */
	struct credentials (*login)(const struct address_ping *p);
	/* A new connection may get further questions. NULL: there are none. */
	void (*on_connected)(struct address_ping *p);
};

struct address_ping {
	const struct endpoint *endpoint;
	const struct ping_hooks *hooks;
	void *owner;
	struct server_conn *conn;
	enum ping_state state;
	uint32_t silent_ticks; /* since the last good reply */
	/* These are times of clock_now_us(). */
	uint64_t healthy_since_us; /* all PINGs since then have succeeded; 0: the last has failed */
	uint64_t sent_us;	   /* of the PING in flight; 0: none */
	uint64_t replied_us;	   /* of the last reply, or else of the start */
	uint64_t succeeded_us;	   /* of the last good reply, or else of the start */
	uint64_t down_since_us;
	char why[160]; /* why the last PING has failed */
};

void ping_init(struct address_ping *p, struct io_loop *loop, const struct sentinel_spec *spec,
	       const struct endpoint *endpoint, const struct ping_hooks *hooks, void *owner);
void ping_fini(struct address_ping *p);

/* Update `state`, and send the next PING. True if `state` has changed. */
bool ping_tick(struct address_ping *p);
/* True if the last PING has succeeded, and the next is not late. */
bool ping_answers(const struct address_ping *p);
/* True if the connection has failed, and there is no new one yet. */
bool ping_is_disconnected(const struct address_ping *p);

#endif
