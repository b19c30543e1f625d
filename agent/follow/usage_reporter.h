/* usage_reporter.h - writes this host's traffic and usage statistics into the tree, but only while
 * somebody is asking for them.
 *
 * The usage statistics show what has kept the proxies busy, such as hot keys and busy clients.
 *
 * A reader (view/fleet_usage.h) asks by creating a node, the "question", that lists the hosts it
 * wants to hear from. Each of these hosts keeps writing an "answer" node while a question exists.
 * While nobody asks, this module only keeps one watch on the tree: it has no thread, and does no
 * reads or writes.
 *
 * The answer contains key names only if each proxy has `page_keys: true`. It contains none if the
 * agent uses ZooKeeper without a login (digest), because everybody may then read the answer's node.
 *
 * Threads:   the loop's. A helper thread asks the proxies.
 * Ownership: borrows `host` until usage_reporter_free(), which comes after store_free().
 * Errors:    none; host->keeper repeats writes to the tree that fail.
 */
#ifndef TWINRING_AGENT_FOLLOW_USAGE_REPORTER_H
#define TWINRING_AGENT_FOLLOW_USAGE_REPORTER_H

#include "agent/follow/follower.h"
#include "common/net/io.h"

struct usage_reporter;

struct usage_reporter *usage_reporter_new(struct io_loop *loop, const struct follower *host);
/* Call it when the tree reports a change of `path`, and with NULL after a reconnect. */
void usage_reporter_changed(struct usage_reporter *t, const char *path);
/* Waits until the helper thread has finished asking the proxies. Sets *t to NULL; does nothing for
 * NULL. */
void usage_reporter_free(struct usage_reporter **t);

#endif
