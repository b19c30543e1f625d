/* lost_node.h - warns that the pod of a storage pool may be stuck on a node that is gone.
 *
 * Kubernetes replaces a pod of a StatefulSet only once it knows that the old one has terminated. A
 * Kubernetes node that is gone never reports that.
 *
 * Threads:   any.
 * Ownership: the document is borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_LOST_NODE_H
#define TWINRING_AGENT_VIEW_LOST_NODE_H

#include <jansson.h>

/* Add at most one entry to the "warnings" of `pool`, and only if this process runs in a pod.
 * `pool`: as in status_json.h, with its faults. */
void lost_node_warn(json_t *pool);

#endif
