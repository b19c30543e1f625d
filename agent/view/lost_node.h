/* lost_node.h - warns that a storage pool's pod may be stuck on a Kubernetes node that is gone.
 *
 * Kubernetes replaces a pod of a StatefulSet only after the pod's node has reported that the pod
 * has terminated. A node that is gone never sends that report, so the pod is not replaced.
 *
 * Threads:   any.
 * Ownership: the document is borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_LOST_NODE_H
#define TWINRING_AGENT_VIEW_LOST_NODE_H

#include <jansson.h>

/* If this process runs in a pod, add at most one entry to the "warnings" of `pool`. `pool` is one
 * pool of a status document (status_json.h), and must already have its faults. */
void lost_node_warn(json_t *pool);

#endif
