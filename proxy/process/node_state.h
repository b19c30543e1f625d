/* node_state.h - what operators can change in a running Dynomite node (a proxy configured by a
 * dyn_o_mite.yml): its state, and its consistency levels.
 *
 * Each change rewrites options of the configuration and publishes a snapshot, so workers know
 * nothing of states. The change holds for all requests once proxy_all_adopted() is true.
 *
 * Threads:   main only.
 * Ownership: nothing is kept.
 * Errors:    *where_out says why nothing has changed.
 */
#ifndef TWINRING_PROXY_PROCESS_NODE_STATE_H
#define TWINRING_PROXY_PROCESS_NODE_STATE_H

#include "common/model/routes/rack_route.h"
#include "proxy/process/state.h"

/* The state of the previous process, or else the state from the command line. Call it once, before
 * any thread starts. */
enum dynomite_state node_state_at_start(const struct options *o);

/* Set the options of `c` for this state. Does nothing unless `c` comes from a dyn_o_mite.yml. */
void node_state_configure(struct config *c, enum dynomite_state state);

/* The state survives a reload and a takeover. */
enum err proxy_set_node_state(struct proxy *p, enum dynomite_state state, struct err_at *where_out);
/* For MAIN_FILL: twinringctl begins to fill the local server, or has finished. */
void proxy_on_fill(struct proxy *p, bool begins);

/* The levels last until the file is read again. */
enum err proxy_set_consistency(struct proxy *p, enum consistency read, enum consistency write,
			       struct err_at *where_out);

#endif
