/* login.h - which user a client is logged in as, and whether it may run a command.
 *
 * A *snapshot* is an immutable version of the topology, which includes the pools' users.
 * session.user points into the newest snapshot. When a new snapshot arrives, the client stays
 * logged in as the same user, and gets that user's new permissions.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_WORKER_LOGIN_H
#define TWINRING_PROXY_WORKER_LOGIN_H

#include "proxy/session/client_state.h"

/* Returns true if the client may run the command. Otherwise this function answers the command with
 * an error. */
bool client_may(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* Look up the user `name` in the newest snapshot of the client's pool, and keep the client logged
 * in as that user. Returns false if that user no longer exists. */
bool client_stay_user(struct client_conn *c, struct slice name);
/* Call it after a new snapshot, while `old` still exists. Closes the clients whose user is gone.
 * A client is also closed if its listener now leads to a different pool, and that pool has a
 * password. */
void clients_stay_users(struct worker *w, const struct snapshot *old);
/* A listener used to lead to the pool named `was`, and now leads to the pool `is`. Returns true if
 * its clients must log in again, because the new pool is a different one and has a password. */
bool pool_needs_new_login(const struct pool_spec *is, const char *was);
/* For a client that is not logged in as a named user, recompute whether its pool requires a login.
 * Call it after a new snapshot, and when the client was taken over from an old process. */
void client_stay_nobody(struct client_conn *c);
/* Make the client read-only if its listener is. */
void client_follow_role(struct client_conn *c);
/* For a new client, and after a new snapshot: a restore may have closed its database. */
void client_follow_restore(struct client_conn *c);

#endif
