/* dual_mc_acts.h - the individual steps of a memcached request whose key is moving. A flow (flow.h)
 * runs them in sequence.
 *
 * Threads:   the worker's own.
 * Ownership: the flow owns what an action sends.
 * Errors:    end the flow with an answer.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_DUAL_MC_ACTS_H
#define TWINRING_PROXY_ROUTES_MOVING_DUAL_MC_ACTS_H

#include "proxy/routes/moving/dual_mc.h"

/* Start this action. When its answer has come, the flow continues or ends. */
void mc_act(struct mc_flow *f, enum mc_act act);

#endif
