/* pace.h - counts the requests of a user, and keeps its connections to its `rate`.
 *
 * Each request gets a turn: a moment that lies 1/rate seconds behind the turn before it, of any
 * connection and worker. A connection is not read until its turn has come. So connections are
 * served in the order in which they asked, and no request fails.
 *
 * Threads:   the worker's own. The next free turn of a user is atomic.
 * Ownership: the client owns its struct pace.
 */
#ifndef TWINRING_PROXY_SESSION_PACE_H
#define TWINRING_PROXY_SESSION_PACE_H

#include "proxy/session/client_state.h"
#include "proxy/stats/user_stats.h"

/* Finds the counters and the rate of the client's user. Call it for each client when a snapshot has
 * come; the functions below notice a new login themselves. */
void client_look_up_user(struct client_conn *c) __attribute__((cold));

/* For the inline functions below. */
bool client_ask_for_turn(struct client_conn *c);
void client_spend_turn(struct client_conn *c);

static inline void client_count_for_user(struct client_conn *c, enum user_metric m, uint64_t n)
{
	if (!c->session.user) return;
	if (c->known_user != c->session.user) client_look_up_user(c);
	if (c->user_slot) metric_add(&c->user_slot->m[m], n);
}

/* Ask before each request, and before any other wait: a turn is kept until it is used. True: pause
 * the client. It is looked at again when its turn has come. */
static inline bool client_awaits_turn(struct client_conn *c)
{
	if (!c->session.user) return false;
	if (c->known_user != c->session.user) client_look_up_user(c);
	return c->pace && client_ask_for_turn(c);
}

/* The request begins, which uses its turn, and is counted. */
static inline void client_use_turn(struct client_conn *c, const struct command *cmd)
{
	if (!c->session.user || !c->user_slot) return;
	metric_add(&c->user_slot->m[USER_requests], 1);
	metric_add(&c->user_slot->m[USER_request_bytes], cmd->consumed);
	if (c->pace) client_spend_turn(c);
}

bool client_is_paced(const struct client_conn *c);
void client_end_pace(struct client_conn *c);

#endif
