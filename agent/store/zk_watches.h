/* zk_watches.h - which paths one ZooKeeper session watches, so that their number has a limit.
 *
 * When it connects again, ZooKeeper's library sends all its watches in one packet. The server
 * refuses a packet above 1 MB, and the library then tries for ever. So only the first few children
 * of a folder get a watch, and even a huge fleet cannot fill the packet. The other paths are
 * polled: the store reports them as changed, and a caller that still needs one reads it again.
 *
 * ZooKeeper keeps a watch until its node changes, which a node of a removed pool never does. So
 * when the number of watches has doubled, all of them are removed, and their paths are reported as
 * changed.
 *
 * Threads:   the loop's.
 * Ownership: paths are copied. They include the chroot.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_STORE_ZK_WATCHES_H
#define TWINRING_AGENT_STORE_ZK_WATCHES_H

#include <stdbool.h>

enum {
	ZK_WATCHES_PER_FOLDER = 128,
	ZK_WATCHES_BYTES = 800 * 1024, /* the limit for that packet */
	/* remove all watches when they exceed twice their settled number by this many */
	ZK_WATCHES_SPARE = 128,
	ZK_POLLS_PER_TICK = 1000,
	ZK_WATCHES_TICK_US = 1000000,
};

/* A watch on a node that is missing counts as one on its data. */
enum zk_watch_kind { ZK_WATCH_DATA = 'd', ZK_WATCH_CHILDREN = 'c' };

struct zk_watches_events {
	void (*remove)(void *ctx, enum zk_watch_kind kind, const char *path);
	/* It may call zk_watches_admit(). */
	void (*on_change)(void *ctx, const char *path);
	void *ctx;
};

struct zk_watches;

struct zk_watches *zk_watches_new(const struct zk_watches_events *events);
/* Call it before a read. True: the read may set a watch. False: the path will be polled. */
bool zk_watches_admit(struct zk_watches *w, enum zk_watch_kind kind, const char *path);
/* Call it when a reply shows that the watch is set. */
void zk_watches_note(struct zk_watches *w, enum zk_watch_kind kind, const char *path);
/* The watch has fired, or has not been set after all. */
void zk_watches_forget(struct zk_watches *w, enum zk_watch_kind kind, const char *path);
/* Call it every ZK_WATCHES_TICK_US while connected. It calls the events. */
void zk_watches_tick(struct zk_watches *w);
/* Call it when the session has ended. */
void zk_watches_clear(struct zk_watches *w);
/* Sets *w to NULL; NULL is a no-op. */
void zk_watches_free(struct zk_watches **w);

#endif
