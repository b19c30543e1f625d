/* login.h - who a client is, and whether it may do what it asks for.
 *
 * session.user points into the newest snapshot. After a new snapshot, the client stays logged in as
 * the same user, with the new snapshot's permissions.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_WORKER_LOGIN_H
#define TWINRING_PROXY_WORKER_LOGIN_H

#include "proxy/session/client_state.h"

/* True if the client may run the command. Otherwise the client gets an error. */
bool client_may(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* Keep the client logged in as the user `name` of its pool. False: that user no longer exists. */
bool client_stay_user(struct client_conn *c, struct slice name);
/* Call it after a new snapshot, while `old` still exists. Closes the clients whose user is gone.
 * Also closes those whose listener now leads to a different pool that has a password. */
void clients_stay_users(struct worker *w, const struct snapshot *old);
/* True if `is` has a password, and is not the pool named `was`. */
bool pool_needs_new_login(const struct pool_spec *is, const char *was);
/* For a client that is not logged in, after a new snapshot or a handover: decide whether it must
 * log in. */
void client_stay_nobody(struct client_conn *c);

#endif
