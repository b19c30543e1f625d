/* dest_ask.h - opens a connection in order to learn a fact about a server, such as its version.
 * base/dest_facts.h stores the answers.
 *
 * Threads:   its worker's own.
 * Ownership: the connection is an ordinary one, which later carries requests.
 * Errors:    if the connection fails, the question ends without an answer.
 */
#ifndef TWINRING_PROXY_SERVER_DEST_ASK_H
#define TWINRING_PROXY_SERVER_DEST_ASK_H

#include "proxy/server/base/dest_facts.h"

/* Ask a memcached whether it supports meta commands, unless it has been asked before.
 * core.servers.on_meta is called when the server has answered, or has proved unreachable. */
void dest_ask_meta(struct dest *d);
/* Ask for the server's label, if the server has not reported one yet. The label is a Redis key that
 * the coordinator writes on each server of a storage pool (label.h). The label names the pool's
 * current ring, so the proxy can tell whether its own ring is outdated. core.servers.labels_awaited
 * counts the servers that have not answered. */
void dest_ask_first(struct dest *d);
/* Returns whether the server speaks RESP3. Asks the server if there is no recent answer. */
enum resp3_verdict dest_resp3_verdict(struct dest *d);
/* Asks for the server's version if needed. Returns true if the version is not known yet;
 * core.servers.on_resp3 is then called when it arrives. */
bool dest_version_is_awaited(struct dest *d);
/* Call it when `c` stops taking requests, before `c` is removed from dest.lanes. If one of the
 * questions above was waiting for an answer on `c`, that question ends. */
void dest_end_questions(struct dest *d, const struct conn *c);

#endif
