/* dest_ask.h - opens a connection to learn something of a server: base/dest_facts.h.
 *
 * Threads:   its worker's own.
 * Ownership: the connection is an ordinary lane.
 * Errors:    a question ends without an answer when its connection does.
 */
#ifndef TWINRING_PROXY_SERVER_DEST_ASK_H
#define TWINRING_PROXY_SERVER_DEST_ASK_H

#include "proxy/server/base/dest_facts.h"

/* DEST_META_UNASKED: ask it, or find that it cannot be reached. core.servers.on_meta tells when the
 * answer is there. */
void dest_ask_meta(struct dest *d);
/* Ask for the server's label, if it has not reported it: core.servers.labels_awaited. */
void dest_ask_first(struct dest *d);
/* Asks the server if there is no recent answer. */
enum resp3_verdict dest_resp3_verdict(struct dest *d);
/* Asks for the server's version if needed. True: core.servers.on_resp3 is called when it
 * arrives. */
bool dest_version_is_awaited(struct dest *d);
/* This connection takes no more requests. Call it while it is still among dest.lanes. */
void dest_end_questions(struct dest *d, const struct conn *c);

#endif
