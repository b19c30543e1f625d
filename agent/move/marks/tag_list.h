/* tag_list.h - lists the moving keys of a Redis pool by hash tag, so that a proxy can move all keys
 * of a tag before it runs a client's script.
 *
 * common/proto/redis/redis_tags.h describes the list. Each direction of a transition has its own
 * list. The coordinator builds it while clients still write to the sources: each source is scanned
 * once, and "reports" the keys that are written (CLIENT TRACKING).
 *
 * Keys change owner in batches, called "slices". Once a slice is in the phase DUAL, no new key of
 * it appears at a source. The coordinator then waits for the last reports, and "seals" the slice:
 * it marks that part of the list as complete. So scripts do not have to wait for a scan. If a
 * server cannot report, the scan begins only in DUAL, and scripts do wait for it.
 *
 * One attempt to build the list is a "run". After any failure a new run begins, and sealed slices
 * stay valid meanwhile. An agent that has lost leadership without knowing does no harm: a target
 * accepts a seal only with the current mark and the current run's id.
 *
 * Threads:   the loop's; nothing blocks. Events come from the loop, never from within a call.
 * Ownership: the plan is copied.
 * Errors:    logged, and retried forever, unless a target has too little memory for the list.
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
	bool back;			       /* the list is for a reversed transition */
	const struct primary_watch *primaries; /* must last as long as the list; may be NULL */
	bool may_pack;			       /* every proxy reads packed entries */
};

struct tag_list_events {
	void (*on_change)(void *ctx); /* tag_list_is_behind() has become false */
	void *ctx;
};

struct tag_list;

/* Call it in each pass of the coordinator. It creates, updates or frees *list, as the plan
 * needs. */
void tag_list_follow(struct tag_list **list, struct io_loop *l, const struct tag_list_plan *plan,
		     const struct tag_list_events *events);
/* True if the list is not ready, so that scripts would have to wait if keys changed their owner
 * now. False while a server fails, so that the list never blocks a transition. False for NULL. */
bool tag_list_is_behind(const struct tag_list *list);
/* The client name of the list's connections. Writing a new mark closes other connections, but must
 * spare these. */
const char *tag_list_client_name(const struct tag_list *list);
/* Sets *list to NULL; NULL is a no-op. */
void tag_list_free(struct tag_list **list);

#endif
