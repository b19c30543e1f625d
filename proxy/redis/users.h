/* users.h - AUTH and HELLO, and what the user of a client may do.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_USERS_H
#define TWINRING_PROXY_REDIS_USERS_H

#include "proxy/redis/reply.h"

#define NOAUTH_REPLY "-NOAUTH Authentication required.\r\n"

void answer_auth(struct local_reply *a);
void answer_hello(struct local_reply *a);

/* Call it before routing any Redis command. Returns false if the client must authenticate first, or
 * if its user may not run the command. In those two cases, the function appends the reply -NOAUTH
 * or -NOPERM to *out. */
bool local_redis_may(const struct session *s, const struct pool_spec *pool,
		     const struct command *cmd, struct scratch *out);

#endif
