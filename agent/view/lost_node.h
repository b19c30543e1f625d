/* lost_node.h - warns that the pod of a storage pool may be stuck on a node that is gone.
 *
 * Kubernetes replaces a pod of a StatefulSet only once it knows that the old one has terminated. A
 * node that is gone never says so.
 *
 * Threads:   any.
 * Ownership: the document is borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_LOST_NODE_H
#define TWINRING_AGENT_VIEW_LOST_NODE_H

#include <jansson.h>

/* `pool`: as in status_json.h, with its faults. It gets at most one more of its "warnings", and
 * only if we run in a pod. */
void lost_node_warn(json_t *pool);

#endif
