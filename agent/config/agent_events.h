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
	X(APPLIED,     "applied",     "the coordinator applied a pool's spec")         \
	X(REFUSED,     "refused",     "the coordinator refused a spec")                            \
	X(CHANGE_WAITS, "change waits", "a new ring would delete keys of another cache, and waits for an operator") \
	X(RESTORED,    "spec restored", "a deleted spec is back, or the one in force has replaced a refused one") \
	X(SPEC_DELETED, "spec deleted", "a pool's spec is gone, and the pool was not removed")     \
	X(ROUTES_APPLIED, "routes applied", "the node `routes` has changed")                       \
	X(ROUTES_REFUSED, "routes refused", "the node `routes`, or a route in it, is invalid")     \
	X(EJECTED,     "ejected",     "a server left its pool's ring")                             \
	X(RETURNED,    "returned",    "a server is back in its pool's ring")                       \
	X(QUARANTINED, "quarantined", "an ejected server stays out until an operator acts")        \
	X(STATE_BROKEN, "state broken", "a pool's state is invalid; the coordinator waits for an operator")                                                                              \
	X(STATE_WHOLE, "state whole", "the pool's state is valid again")                                                 \
	X(PUT_BACK,    "put back",    "the tree had an older state than the agents; it has the newer one again")                                                                                 \
	X(TRANSITION_BEGUN, "transition begun", "a pool begins a ring change")             \
	X(STEP,        "step",        "a transition entered its next phase")                                  \
	X(TRANSITION_DONE, "transition done", "the new ring is in force")                                     \
	X(TRANSITION_UNDONE, "transition undone", "the old ring stays in force")                     \
	X(BIG_KEY,     "big key",     "the new server cannot hold a key, so it stays where it is; " \
	  "a storage pool's transition waits")                                                     \
	X(GIVEN_UP,    "keys given up", "a cache stopped moving its keys; reports how many become misses") \
	X(SWEEP_UNFINISHED, "sweep unfinished", "a transition ended, and a server may still have stale copies") \
	X(SWEPT,       "swept",       "the stale copies at such a server are deleted")               \
	X(EMPTIED,     "emptied",     "a server in the ring was flushed: it takes over keys of an ejected one and is not swept, " \
				      "or its pending deletes are lost and it cannot be ejected") \
	X(RESTARTED,   "server restarted", "a server has restarted, and may have lost its keys") \
	X(PROMOTED,    "promoted",    "another instance of a server is its primary now")               \
	X(UNPROTECTED, "unprotected", "a server with replicas has no primary, or no replica in sync") \
	X(PROTECTED,   "protected",   "a replica of the server has every acknowledged write")      \
	X(FAILING,     "failing",     "clients have got errors for some seconds: the cause and the advice of `status`") \
	X(FAULT_ENDED, "fault ended", "clients no longer get these errors")                        \
	X(HITS_COLLAPSED, "hits collapsed", "a pool's hit rate has fallen below half of the usual") \
	X(COLLAPSE_ENDED, "collapse ended", "the hit rate has recovered on all hosts")      \
	X(PANIC_BEGUN, "panic begun", "more servers of a pool are bad than may be ejected")        \
	X(PANIC_ENDED, "panic ended", "fewer servers of the pool are bad again")                                                 \
	X(BLIND_BEGUN, "blind begun", "too few nannies vote to eject a pool's servers")            \
	X(BLIND_ENDED, "blind ended", "enough nannies vote again")                                                 \
	X(DEREGISTERED, "deregistered", "an agent was silent for `deregister_after_ms`: no change waits for it any more") \
	X(STORE_LOST,  "store lost",  "this agent has no connection to the tree")                  \
	X(STORE_BACK,  "store back",  "this agent is connected to the tree again")                                           \
	X(TREE_REFUSED, "tree refused", "this agent cannot follow the tree and keeps the last good one") \
	X(TREE_GOOD,   "tree good",   "this agent follows the tree again")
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
