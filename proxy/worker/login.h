/* login.h - who a client is, and whether it may do what it asks for.
 *
 * session.user points into the newest snapshot. When another one comes, the client stays the same
 * user, by the rules of then.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_WORKER_LOGIN_H
#define TWINRING_PROXY_WORKER_LOGIN_H

#include "proxy/session/client_state.h"

/* May the client do this? If not, it is told so. */
bool client_may(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* It is the user `name` of its pool. False: there is none any more. */
bool client_stay_user(struct client_conn *c, struct slice name);
/* The snapshot has changed, and `old` is still there. Closes clients whose user is gone, and those
 * whose listener leads to another pool now that has a password. */
void clients_stay_users(struct worker *w, const struct snapshot *old);
/* Is `is` another pool than the one called `was`, and has a password? */
bool pool_asks_anew(const struct pool_spec *is, const char *was);
/* It is nobody, and the snapshot has changed, or the client comes from another process: must it log
 * in? */
void client_stay_nobody(struct client_conn *c);

#endif
