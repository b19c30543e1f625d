/* agent_events.h - the names of events, for webhooks and for the log in the tree.
 *
 * Threads:   any.
 * Ownership: the texts are static.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CONFIG_AGENT_EVENTS_H
#define TWINRING_AGENT_CONFIG_AGENT_EVENTS_H

/* clang-format off */
#define AGENT_EVENT_TABLE(X)                                                                      \
	X(APPLIED, "applied", "the coordinator applied a pool's spec") \
	X(REFUSED, "refused", "the coordinator refused a spec") \
	X(CHANGE_WAITS, "change waits", \
	  "a ring change waits for an operator, because it could delete the keys of another " \
	  "cache that [uses the same servers](transitions.md#pools-that-share-servers)") \
	X(RESTORED, "spec restored", \
	  "a deleted spec exists again, or a refused spec was reverted") \
	X(SPEC_DELETED, "spec deleted", "a pool's spec was deleted without `pool remove`") \
	X(ROUTES_APPLIED, "routes applied", "the coordinator applied changed routes") \
	X(ROUTES_REFUSED, "routes refused", "the znode `routes`, or a route in it, is invalid") \
	X(EJECTED, "ejected", "a server left its pool's ring") \
	X(RETURNED, "returned", "a server is back in its pool's ring") \
	X(QUARANTINED, "quarantined", "an ejected server stays out until an operator acts") \
	X(STATE_BROKEN, "state broken", \
	  "a pool's state in the tree is invalid, and needs an operator") \
	X(STATE_WHOLE, "state whole", "the pool's state is valid again") \
	X(PUT_BACK, "put back", \
	  "the tree lost changes, as when a backup is loaded, and agents restored them") \
	X(TRANSITION_BEGUN, "transition begun", "a ring change started") \
	X(STEP, "step", "a transition entered its next phase") \
	X(TRANSITION_DONE, "transition done", "the new ring is active") \
	X(TRANSITION_UNDONE, "transition undone", \
	  "the change was reversed, and the old ring stays active") \
	X(SPLIT, "split", \
	  "the [split](split.md) of a database began, ended, was interrupted, or needs an operator") \
	X(BIG_KEY, "big key", \
	  "a key was not moved, because it does not fit on its new server. In a storage pool, " \
	  "the transition waits") \
	X(GIVEN_UP, "keys given up", \
	  "a cache gave up moving keys. The event counts the unmoved keys, which now miss") \
	X(SWEEP_UNFINISHED, "sweep unfinished", \
	  "a transition ended before all moved keys were deleted from an old server") \
	X(SWEPT, "swept", "after `sweep unfinished`, the leftover keys were deleted") \
	X(EMPTIED, "emptied", \
	  "a server was flushed, but not ejected. It may have held stale values, because of " \
	  "[lost deletes](failures.md#lost-deletes-force-a-flush), or [keys left over from a " \
	  "ring change](transitions.md#when-a-cache-gives-up)") \
	X(RESTARTED, "server restarted", "a server has restarted, and may have lost its keys") \
	X(PROMOTED, "promoted", "a replica became the primary") \
	X(UNPROTECTED, "unprotected", \
	  "a server with replicas has no primary, or no replica in sync") \
	X(PROTECTED, "protected", "a replica of the server has every acknowledged write") \
	X(FAILING, "failing", \
	  "clients have been getting errors for several seconds. The event has the cause and " \
	  "the advice from `twinringctl status`") \
	X(FAULT_ENDED, "fault ended", "the errors that `failing` reported have stopped") \
	X(HITS_COLLAPSED, "hits collapsed", \
	  "a pool's hit rate fell below half of its usual level") \
	X(COLLAPSE_ENDED, "collapse ended", "the hit rate has recovered on all hosts") \
	X(PANIC_BEGUN, "panic begun", "`ejection.cap_percent` keeps a failing server in the ring") \
	X(PANIC_ENDED, "panic ended", "`ejection.cap_percent` no longer blocks an ejection") \
	X(BLIND_BEGUN, "blind begun", \
	  "too few nannies are voting, so the pool's servers cannot be ejected") \
	X(BLIND_ENDED, "blind ended", "enough nannies vote again") \
	X(DEREGISTERED, "deregistered", \
	  "an agent was silent for `deregister_after_ms`, so changes no longer wait for it") \
	X(STORE_LOST, "store lost", "this agent has no connection to the tree") \
	X(STORE_BACK, "store back", "this agent is connected to the tree again") \
	X(TREE_REFUSED, "tree refused", \
	  "this agent rejected the tree's content, and keeps the last valid version") \
	X(TREE_GOOD, "tree good", "this agent accepts the tree again")
/* clang-format on */

enum agent_event {
#define AGENT_EVENT_ENUM(id, name, help) AGENT_EVENT_##id,
	AGENT_EVENT_TABLE(AGENT_EVENT_ENUM)
#undef AGENT_EVENT_ENUM
	    AGENT_EVENT_MAX
};

/* NULL beyond the last. */
const char *agent_event_name(unsigned event);
const char *agent_event_help(unsigned event);

#endif
