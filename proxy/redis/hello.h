/* hello.h - what HELLO needs of the servers: their version, and whether they speak RESP3.
 *
 * The proxy does not translate replies. Many clients begin with HELLO 3, and fall back to RESP2 if
 * it is refused. So HELLO 3 waits until each server that the client can reach has answered it, or
 * cannot be asked: server/base/dest_facts.h. The same answers tell the servers' versions, so any
 * other HELLO waits for them too.
 *
 * Threads:   the worker's own.
 * Ownership: the version that a pool has named last is stats_pool.redis_version.
 * Errors:    the client gets the error of a Redis without HELLO.
 */
#ifndef TWINRING_PROXY_REDIS_HELLO_H
#define TWINRING_PROXY_REDIS_HELLO_H

#include <stdbool.h>
#include <stdint.h>

struct client_conn;
struct command;

/* For a HELLO that is about to start. True: servers have been asked. Pause the client; it resumes
 * when a server has answered. */
bool client_hello_must_wait(struct client_conn *c, const struct command *cmd);
/* For a HELLO that need not wait. True: it was answered with an error. */
bool client_refuses_hello(struct client_conn *c, const struct command *cmd);
/* The version for INFO: that of the oldest server that is up, or else the last version reported.
 * The encoding is that of redis_version.h. */
uint32_t client_hello_version(const struct client_conn *c);

#endif
