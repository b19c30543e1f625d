/* life.h - the states of the process, and what may happen in each.
 *
 *   state     it begins                       what happens to calls, signals and mail
 *   starting  with the process                they wait: there is no snapshot yet
 *   warming   with the first snapshot         all but a takeover; listeners start one by one
 *   serving   when every listener serves      all
 *   delaying  at TERM, for shutdown_delay_ms  all but a takeover
 *   handing   when a new process is started   a reload waits for the process that goes on
 *   draining  when the listeners are given up requests finish; the configuration stays
 *   stopped   when the loop is to end         mail only frees what it carries
 *
 * Threads:   main only.
 * Ownership: the state follows from struct proxy.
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
	ACT_FOLLOW,    /* act on what workers, DNS and the searches for primaries have found */
	ACT_CONFIGURE, /* reload, or set the state of a node */
	ACT_START_LISTENERS,
	ACT_RESEND, /* send kept deletes and elements again */
	ACT_TAKEOVER,
};

enum life_state life_state(const struct proxy *p);
bool life_allows(const struct proxy *p, enum life_act act);

#endif
