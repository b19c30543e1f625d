/* catalogs.h - asks a listener's servers which commands they have, when a client sends COMMAND.
 *
 * A worker keeps the answer for a second. Each server's list has some 100 KB, so with more than ten
 * servers it keeps the answer for 0.1 s for each.
 *
 * Threads:   the worker's own.
 * Ownership: the state is worker.catalogs. A catalog that nobody uses is freed after a minute.
 * Errors:    if no server returns its commands, the last catalog stays, or there is none.
 */
#ifndef TWINRING_PROXY_REDIS_CATALOGS_H
#define TWINRING_PROXY_REDIS_CATALOGS_H

#include "common/proto/redis/resp_catalog.h"
#include "proxy/session/client_state.h"

/* For any command that is about to start. True: it needs the catalog, and servers are being asked.
 * Pause the client; it resumes later. */
bool catalog_must_wait(struct client_conn *c, const struct command *cmd);
/* Of the client's listener. NULL: no server has returned its commands. */
const struct resp_catalog *catalog_of(const struct client_conn *c);

void catalogs_on_second(struct worker *w);
/* Call it when no request is in flight any more. */
void catalogs_free(struct worker *w);

#endif
