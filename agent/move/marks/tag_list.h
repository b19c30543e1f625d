/* tag_list.h - lists the moving keys of a Redis pool by hash tag, for the proxies' scripts.
 *
 * common/proto/redis/redis_tags.h says what the list is for. A list is of one direction, and the
 * coordinator makes it while clients still write at the sources: each source reports the keys that
 * are written (CLIENT TRACKING), and is scanned once. When a slice has entered DUAL, the last
 * reports are awaited, and the slice is sealed. So scripts wait for no scan.
 *
 * If a server cannot report, the scan begins only in DUAL, and scripts wait for it. After any
 * failure the list is made again in the same way. What is sealed stays valid meanwhile. An agent
 * that has lost leadership without knowing does no harm: its seals need the mark, and its own run.
 *
 * Threads:   the loop's; nothing blocks. Events come from the loop, never from within a call.
 * Ownership: the plan is copied.
 * Errors:    logged, and tried again without end; but not if a target has no room for the list.
 */
#ifndef TWINRING_AGENT_MOVE_MARKS_TAG_LIST_H
#define TWINRING_AGENT_MOVE_MARKS_TAG_LIST_H

#include "agent/server/primary_watch.h"
#include "common/model/pool/pool_state.h"
#include "common/model/pool/topology.h"
#include "common/net/io.h"

struct tag_list_plan {
	const struct pool_spec *ring, *next;   /* with their ejected servers */
	const struct pool_state *state;	       /* in transition */
	bool back;			       /* the list for the way back */
	const struct primary_watch *primaries; /* must last as long as the list; may be NULL */
	bool may_pack;			       /* every proxy reads packed entries */
};

struct tag_list_events {
	void (*on_change)(void *ctx); /* tag_list_is_behind() has become false */
	void *ctx;
};

struct tag_list;

/* In each pass: make, update or free *list, as the plan needs it. */
void tag_list_follow(struct tag_list **list, struct io_loop *l, const struct tag_list_plan *plan,
		     const struct tag_list_events *events);
/* Is a scan under way that scripts would wait for, if keys changed their owner now? Not while a
 * server fails: the list blocks no transition. False for NULL. */
bool tag_list_is_behind(const struct tag_list *list);
/* The name of its connections, which a new mark must not close. */
const char *tag_list_client_name(const struct tag_list *list);
/* Sets *list to NULL; NULL is a no-op. */
void tag_list_free(struct tag_list **list);

#endif
