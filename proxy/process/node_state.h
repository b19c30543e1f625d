/* node_state.h - what operators can change in a running Dynomite node (a proxy configured by a
 * dyn_o_mite.yml): its state, and its consistency levels.
 *
 * The states, such as standby, are listed in node_state_names.h. To change the state, the main
 * thread sets some options in the configuration, and hands the new configuration to the workers. So
 * the workers need not know about states. The change applies to all requests once
 * proxy_all_adopted() is true.
 *
 * Threads:   main only.
 * Ownership: nothing is kept.
 * Errors:    *where_out says why nothing has changed.
 */
#ifndef TWINRING_PROXY_PROCESS_NODE_STATE_H
#define TWINRING_PROXY_PROCESS_NODE_STATE_H

#include "common/model/routes/rack_route.h"
#include "proxy/process/state.h"

/* If this process replaces a running one (a takeover), returns that process's state. Otherwise
 * returns the state from the command line. Call it once, before any thread starts. */
enum dynomite_state node_state_at_start(const struct options *o);

/* Set the options of `c` for this state. Does nothing unless `c` comes from a dyn_o_mite.yml. */
void node_state_configure(struct config *c, enum dynomite_state state);

/* Change the node's state. The state survives a reload, and a takeover by a new process. */
enum err proxy_set_node_state(struct proxy *p, enum dynomite_state state, struct err_at *where_out);
/* Handles a worker's message MAIN_FILL, which says that twinringctl has begun or finished copying
 * data into the node's local server. During this fill, the node is in the state writes_only. */
void proxy_on_fill(struct proxy *p, bool begins);

/* Change the consistency levels. They last until the configuration file is reloaded. */
enum err proxy_set_consistency(struct proxy *p, enum consistency read, enum consistency write,
			       struct err_at *where_out);

#endif
