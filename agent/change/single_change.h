/* single_change.h - which changes a pool with `distribution: single` allows.
 *
 * Such a pool uses all databases of one server, but the mover can move only one database. So the
 * pool never has a transition. It must keep its server, even in the change that sets or removes the
 * option.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    false, with the reason in *why_out.
 */
#ifndef TWINRING_AGENT_CHANGE_SINGLE_CHANGE_H
#define TWINRING_AGENT_CHANGE_SINGLE_CHANGE_H

#include "common/base/err.h"
#include "common/model/pool/topology.h"

/* False if one of the two pools has the option, and their servers differ. The server's replicas may
 * differ. `from` may be NULL. */
bool single_change_keeps_server(const struct pool_spec *from, const struct pool_spec *to,
				struct err_at *why_out);

/* For a change that keeps the server: true if one of the pools has the option, and each key of
 * database 0 stays where it is. With only one server, a change of the hash or the distribution
 * moves no key. */
bool single_change_is_in_place(const struct pool_spec *from, const struct pool_spec *to);

/* True if the change removes the option. `from` may be NULL. */
bool single_change_removes_option(const struct pool_spec *from, const struct pool_spec *to);

/* May the option be removed? `info`: the text of the primary's INFO. If it is empty, `failure` says
 * why. */
bool single_change_hides_no_keys(struct slice info, const char *failure, struct err_at *why_out);

#endif
