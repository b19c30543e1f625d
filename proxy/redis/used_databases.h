/* used_databases.h - which databases a command reads or writes, and who may use them now.
 *
 * Threads:   any; the functions are pure.
 */
#ifndef TWINRING_PROXY_REDIS_USED_DATABASES_H
#define TWINRING_PROXY_REDIS_USED_DATABASES_H

#include "common/proto/codec.h"
#include "proxy/session/session.h"

/* True if the command uses no other databases than `allowed`. SELECT uses the one that it names. */
bool command_stays_in(const struct command *cmd, const struct session *s,
		      const struct database_set *allowed);
bool command_uses_database(const struct command *cmd, const struct session *s, uint64_t number);
/* True for SELECT, MOVE, COPY with the option DB, and FLUSHALL. No other command can use another
 * database than the client's. */
bool command_names_database(const struct command *cmd);

/* True if the client's database is closed by its pool's option `restoring`. */
bool restore_closes_database(const struct session *s, const struct pool_spec *pool);
/* The error for a command that would use such a database; otherwise NULL. */
const char *restore_refusal(const struct session *s, const struct pool_spec *pool,
			    const struct command *cmd);

#endif
