/* life.h - the states of the process, and what may happen in each.
 *
 * - Starting: there is no snapshot (built configuration) yet. Calls on the control socket, signals,
 *   and messages from other threads all have to wait.
 * - Warming: the first snapshot exists, and the startup code starts each listener when its pools
 *   are ready.
 * - Serving: every listener accepts clients. Only this state allows a takeover, in which a new
 *   process replaces this one.
 * - Delaying: SIGTERM has come, and the proxy keeps serving for `shutdown_delay_ms`.
 * - Handing: a new process has been started for a takeover. A reload waits until the takeover has
 *   succeeded or failed. The process that survives then does the reload.
 * - Draining: the proxy has given up its listeners, and finishes its requests. The configuration no
 *   longer changes.
 * - Stopped: the event loop is about to end. Messages from other threads are freed without being
 *   handled.
 *
 * Threads:   main only.
 * Ownership: nothing is stored; the state is computed from struct proxy.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_LIFE_H
#define TWINRING_PROXY_PROCESS_LIFE_H

#include "proxy/process/state.h"

enum life_state {
	LIFE_STARTING,
	LIFE_WARMING,
	LIFE_SERVING,
	LIFE_DELAYING,
	LIFE_HANDING,
	LIFE_DRAINING,
	LIFE_STOPPED,
};

enum life_act {
	/* react to changes outside the proxy, such as a server that is down, or that has a new
	 * address, primary or password */
	ACT_FOLLOW,
	ACT_CONFIGURE, /* reload, or set the state of a Dynomite node */
	/* start the listeners after a reload; in Warming, that is left to the startup code */
	ACT_START_LISTENERS,
	/* resend saved deletes; return list elements that were popped but reached no client */
	ACT_RESEND,
	ACT_TAKEOVER,
};

enum life_state life_state(const struct proxy *p);
bool life_allows(const struct proxy *p, enum life_act act);

#endif
