/* zk_watches.h - tracks the watches of one ZooKeeper session, and limits their number.
 *
 * After a reconnect, ZooKeeper's client library sends all its watches in one packet. The server
 * refuses a packet above 1 MB, and the library then retries forever. So among the children of one
 * parent node (a "folder"), only the first ZK_WATCHES_PER_FOLDER get a watch. That way even a huge
 * fleet cannot fill the packet. The other paths are polled: the store periodically reports them as
 * changed, and a caller that still needs such a path reads it again.
 *
 * ZooKeeper keeps a watch until its node changes, so watches on the nodes of a removed pool would
 * pile up. Therefore all watches are removed from time to time, and their paths are reported as
 * changed. The callers then set the watches that they still need. When the number of watches has
 * about doubled from that level, all are removed again.
 *
 * Threads:   the event loop's thread.
 * Ownership: paths are copied. They include the chroot.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_STORE_ZK_WATCHES_H
#define TWINRING_AGENT_STORE_ZK_WATCHES_H

#include <stdbool.h>

enum {
	ZK_WATCHES_PER_FOLDER = 128,
	ZK_WATCHES_BYTES = 800 * 1024, /* the limit for the packet that is sent on a reconnect */
	/* All watches are removed when their number exceeds 2 * settled + ZK_WATCHES_SPARE. Here
	 * "settled" is the number of watches that existed a few ticks (zk_watches_tick()) after
	 * they were last removed. */
	ZK_WATCHES_SPARE = 128,
	ZK_POLLS_PER_TICK = 1000,
	ZK_WATCHES_TICK_US = 1000000,
};

/* A watch that waits for a missing node to be created counts as ZK_WATCH_DATA. */
enum zk_watch_kind { ZK_WATCH_DATA = 'd', ZK_WATCH_CHILDREN = 'c' };

struct zk_watches_events {
	void (*remove)(void *ctx, enum zk_watch_kind kind, const char *path);
	/* Reports a path as changed. It may call zk_watches_admit(). */
	void (*on_change)(void *ctx, const char *path);
	void *ctx;
};

struct zk_watches;

struct zk_watches *zk_watches_new(const struct zk_watches_events *events);
/* Call it before a read that wants a watch. Returns true if the read may set the watch. Otherwise
 * the path will be polled. */
bool zk_watches_admit(struct zk_watches *w, enum zk_watch_kind kind, const char *path);
/* Call it when a reply shows that the watch is set. */
void zk_watches_record(struct zk_watches *w, enum zk_watch_kind kind, const char *path);
/* Call it when the watch has fired, or turns out not to have been set. */
void zk_watches_forget(struct zk_watches *w, enum zk_watch_kind kind, const char *path);
/* Call it every ZK_WATCHES_TICK_US while connected. The function uses the callbacks to poll paths
 * and to remove watches. */
void zk_watches_tick(struct zk_watches *w);
/* Call it when the session has ended. */
void zk_watches_clear(struct zk_watches *w);
/* Sets *w to NULL; NULL is a no-op. */
void zk_watches_free(struct zk_watches **w);

#endif
