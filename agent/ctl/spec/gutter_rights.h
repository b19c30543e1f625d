/* gutter_rights.h - warns if the ACL of a pool's Redis user forbids the gutter's keys.
 *
 * With a gutter, other servers stand in for an unavailable server. They store that server's keys
 * under the prefix OWN_GUTTER_PREFIX.
 *
 * Threads:   one. Blocks for a second at most, and changes no key.
 * Ownership: all is borrowed.
 * Errors:    a server that does not answer gets no warning.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_GUTTER_RIGHTS_H
#define TWINRING_AGENT_CTL_SPEC_GUTTER_RIGHTS_H

#include "common/model/pool/topology.h"

/* The pool changes from `before` (NULL if it is new) to `wanted`. The servers are checked only if
 * this change turns the gutter on. */
void gutter_rights_warn(const struct pool_spec *before, const struct pool_spec *wanted);

#endif
