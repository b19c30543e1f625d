/* lost_node.h - warns that a storage pool's pod may be stuck on a Kubernetes node that is gone.
 *
 * Kubernetes replaces a pod of a StatefulSet only after the pod's node has reported that the pod
 * has terminated. A node that is gone never sends that report, so the pod is not replaced.
 *
 * Threads:   any.
 * Ownership: the warning is in the arena.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_LOST_NODE_H
#define TWINRING_AGENT_VIEW_LOST_NODE_H

#include "common/model/status/pool_status.h"

/* If this process runs in a pod, add at most one warning to `p`, which must already have its
 * faults. */
void lost_node_warn(struct arena *a, struct pool_status *p);

#endif
