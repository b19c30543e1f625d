/* usage_reporter.h - writes this host's traffic and usage into the tree, while somebody asks for
 * them.
 *
 * view/fleet_usage.h does the asking. While nobody asks, this module has one watch and no thread,
 * and it neither reads nor writes. The answer contains no key names if a proxy has `page_keys:
 * false`, or if everybody may read the tree.
 *
 * Threads:   the loop's. A helper thread asks the proxies.
 * Ownership: borrows `host` until usage_reporter_free(), which comes after store_free().
 * Errors:    none; the keeper retries its writes.
 */
#ifndef TWINRING_AGENT_FOLLOW_USAGE_REPORTER_H
#define TWINRING_AGENT_FOLLOW_USAGE_REPORTER_H

#include "agent/follow/follower.h"
#include "common/net/io.h"

struct usage_reporter;

struct usage_reporter *usage_reporter_new(struct io_loop *loop, const struct follower *host);
/* Call it when the tree reports a change of `path`, and with NULL after a reconnect. */
void usage_reporter_changed(struct usage_reporter *t, const char *path);
/* Waits for proxies that are being asked. Sets *t to NULL; NULL is a no-op. */
void usage_reporter_free(struct usage_reporter **t);

#endif
