/* kept_options.h - keeps a pool's values in force when a file replaces its spec during an upgrade.
 *
 * twinringctl 0.6.0 wrote its defaults into specs, so the operator's file lacks them. A coordinator
 * of 0.6.0 would give an omitted option a worse value, such as a timeout of 1 s with replicas.
 *
 * Threads:   one; calls block.
 * Ownership: `text` is a spec, which is edited in place. All else is borrowed.
 * Errors:    printed on stderr; the exit status is returned. An invalid spec stays as it is.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_KEPT_OPTIONS_H
#define TWINRING_AGENT_CTL_SPEC_KEPT_OPTIONS_H

#include "agent/ctl/ctl.h"
#include "agent/view/view.h"

/* While a registered host runs an older release, copy such options from the spec of `now` into
 * `text`, unless `text` sets them. */
enum ctl_exit kept_options_copy(struct ctl *c, const struct pool_view *now, struct scratch *text);

#endif
