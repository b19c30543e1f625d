/* catalogs.h - keeps a catalog for each listener: the list of commands that the listener's servers
 * support. The catalog is fetched when a client sends COMMAND.
 *
 * A worker reuses a catalog for one second. Each fetch reads about 100 KB from every server. So
 * with more than ten servers, the catalog is reused for longer: 0.1 s for each server.
 *
 * Threads:   the worker's own.
 * Ownership: the state is worker.catalogs. A catalog that nobody uses is freed after a minute.
 * Errors:    if no server returns its commands, the previous catalog, if any, stays in use.
 */
#ifndef TWINRING_PROXY_REDIS_CATALOGS_H
#define TWINRING_PROXY_REDIS_CATALOGS_H

#include "common/proto/redis/resp_catalog.h"
#include "proxy/session/client_state.h"

/* Call it before each command starts. Returns true if the command needs the catalog and must wait
 * while the catalog is fetched. The caller then pauses the client, which resumes later. */
bool catalog_must_wait(struct client_conn *c, const struct command *cmd);
/* Returns the catalog of the client's listener, or NULL if no server has returned its commands. */
const struct resp_catalog *catalog_of(const struct client_conn *c);

void catalogs_on_second(struct worker *w);
/* Frees the worker's catalogs. Call it when no request is in flight any more. */
void catalogs_free(struct worker *w);

#endif
