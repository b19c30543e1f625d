/* queries.h - answers the subcommands of SENTINEL, in Redis' and Valkey's spelling.
 *
 * Threads:   main only.
 * Ownership: the reply is appended to the caller's buffer.
 * Errors:    are replies.
 */
#ifndef TWINRING_PROXY_SENTINEL_QUERIES_H
#define TWINRING_PROXY_SENTINEL_QUERIES_H

#include "proxy/redis/reply.h"
#include "proxy/sentinel/announcer.h"

void queries_answer(const struct announcer *announcer, struct local_reply *a);

#endif
