/* dest_ask.h - opens a connection in order to learn a fact about a server: base/dest_facts.h.
 *
 * Threads:   its worker's own.
 * Ownership: the connection is one of the destination's ordinary connections.
 * Errors:    if the connection fails, the question ends without an answer.
 */
#ifndef TWINRING_PROXY_SERVER_DEST_ASK_H
#define TWINRING_PROXY_SERVER_DEST_ASK_H

#include "proxy/server/base/dest_facts.h"

/* If the state is DEST_META_UNASKED, ask whether the server supports meta commands.
 * core.servers.on_meta is called when the server has answered, or has proved unreachable. */
void dest_ask_meta(struct dest *d);
/* Ask for the server's label, if it has not reported one yet. core.servers.labels_awaited counts
 * such questions. */
void dest_ask_first(struct dest *d);
/* Whether the server speaks RESP3. Asks the server if there is no recent answer. */
enum resp3_verdict dest_resp3_verdict(struct dest *d);
/* Asks for the server's version if needed. Returns true if the version is not known yet;
 * core.servers.on_resp3 is then called when it arrives. */
bool dest_version_is_awaited(struct dest *d);
/* End the questions on a connection that takes no more requests. Call it while `c` is still in
 * dest.lanes. */
void dest_end_questions(struct dest *d, const struct conn *c);

#endif
