/* credentials.h - the user and password for a server, and where the password comes from.
 *
 * A pool has `auth`, and each of its servers may have its own. The password is in the
 * configuration, in a file, or in an environment variable. If the password is in a file or a
 * variable, only the name of that file or variable is stored in the tree (the fleet's shared state)
 * or sent over the control socket. Each process reads the password on its own host.
 *
 * Threads:   any. The functions that read files block on the disk.
 * Ownership: a struct credentials borrows its texts from the pool and the server.
 * Errors:    messages name the file or the variable, never the password.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_CREDENTIALS_H
#define TWINRING_COMMON_MODEL_POOL_CREDENTIALS_H

#include "common/model/pool/topology.h"

/* At most one of `password`, `file` and `env` is configured; unset fields are NULL.
 * topology_read_passwords() later fills `password` from the file or the variable. */
struct credentials {
	const char *user;
	const char *password;
	const char *file;
	const char *env;
};

/* Returns the server's own credentials if it has any, and otherwise the pool's. `server` may be
 * NULL. A server without a user of its own has the pool's user. */
struct credentials credentials_of(const struct pool_spec *pool, const struct server_spec *server);

/* A shallow copy of `pool` with the user and password of `server`, for the handshake of a new
 * connection. `server` may be NULL. */
struct pool_spec pool_spec_for_server(const struct pool_spec *pool,
				      const struct server_spec *server);

/* True if the server has a password of its own, from any source. */
bool server_has_own_password(const struct server_spec *server);

/* True if the pool has a password file, a password variable, or a server with its own password.
 * Releases before 0.2.0 know none of these. */
bool pool_has_extended_auth(const struct pool_spec *pool);

/* Read the password from c->file or c->env; one of them must be set. The caller frees the result.
 * NULL: `why` has the reason. */
char *credentials_read(const struct credentials *c, enum protocol protocol, char *why, size_t cap);

/* Read all password files and variables that the pools of `t` name. If a pool is migrating to a new
 * ring, also read the files and variables that the new ring names. `before` is the previous
 * topology, or NULL. If a file cannot be read, the password from `before` is kept, and a warning is
 * logged. ERR_INVALID: a password is missing; *where_out says which. */
enum err topology_read_passwords(struct topology *t, const struct topology *before,
				 struct err_at *where_out);

/* True if a password file of the pool, or of the ring that it is migrating to, has changed since
 * the pool read it. If a file is unreadable or holds no valid password, it counts as unchanged, and
 * trouble_out->why gets the reason. */
bool pool_password_file_changed(const struct pool_spec *pool, struct err_at *trouble_out);

/* Returns NULL, or what is wrong with `c`, as the rest of a sentence about its owner. */
const char *credentials_fault(const struct credentials *c);

/* Report mistakes in the `auth` of the pool and of its servers. */
void pool_check_credentials(const struct pool_spec *pool, const struct node *at, struct report *r);

/* For a pool that is configured in the tree: report each password file that does not end in
 * ".password", and each variable that does not begin with TWINRING_PASSWORD. Without this check,
 * anyone who can write to the tree could steal any file or variable from a proxy's host. They would
 * add a server of their own, and name that file or variable as its password. The proxy would then
 * send the contents to that server. */
void pool_check_password_names(const struct pool_spec *pool, const struct node *at,
			       struct report *r);

#endif
