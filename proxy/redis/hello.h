/* hello.h - what HELLO needs to know about the servers: their version, and whether they speak
 * RESP3.
 *
 * The proxy does not translate replies between RESP2 and RESP3. Many clients begin with HELLO 3,
 * and fall back to RESP2 if it is refused. So the proxy sends its own HELLO 3 to each server that
 * the client can reach (server/base/dest_facts.h). The client's HELLO 3 waits until each of these
 * servers has answered, has turned out to be unreachable, or has been silent for RESP3_AWAITED_US.
 * The answers also give the servers' versions. The proxy's reply to any HELLO includes a Redis
 * version, so a client's HELLO for RESP2 waits for these answers too.
 *
 * Threads:   the worker's own.
 * Ownership: the version that the proxy last reported for a pool is in stats_pool.redis_version.
 * Errors:    if a server cannot speak RESP3, the proxy answers HELLO 3 with "unknown command", as
 *            Redis 5 would.
 */
#ifndef TWINRING_PROXY_REDIS_HELLO_H
#define TWINRING_PROXY_REDIS_HELLO_H

#include <stdbool.h>
#include <stdint.h>

struct client_conn;
struct command;
struct worker;

void hello_init(struct worker *w);

/* Call it before a HELLO starts. Returns true if the proxy is still waiting for a server's answer.
 * The caller then pauses the client, which resumes when a server has answered. */
bool client_hello_must_wait(struct client_conn *c, const struct command *cmd);
/* Call it once client_hello_must_wait() has returned false. If the client wants RESP3 and some
 * server does not speak RESP3, this sends an error and returns true. */
bool client_refuses_hello(struct client_conn *c, const struct command *cmd);
/* Returns the Redis version that the proxy reports, encoded as in redis_version.h. That is the
 * oldest version among the servers that are up. If no server is up, the proxy repeats the version
 * that it reported last. */
uint32_t client_hello_version(const struct client_conn *c);

#endif
