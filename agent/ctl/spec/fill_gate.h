/* fill_gate.h - keep clients from reading the nodes that a repair fills.
 *
 * If the racks are in the tree, the node's pool gets `filling: true`. Otherwise the proxy in front
 * of the node's server is told to refuse reads. Either lasts until a repair has succeeded, so a
 * repair that is aborted leaves no half-filled node in use.
 *
 * Threads:   one; calls block.
 * Ownership: nothing is kept.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_FILL_GATE_H
#define TWINRING_AGENT_CTL_SPEC_FILL_GATE_H

#include "agent/ctl/racks_source.h"

/* Selects nodes by the size of their sample. A small sample is weak evidence: a node that is
 * missing most of it may still be right. */
enum fill_sample { FILL_LARGE_SAMPLES, FILL_SMALL_SAMPLES };

/* Stop reads from the nodes that are missing most of their keys (repair/sample.h), in the racks
 * from index `first` on. Appends those nodes' names to `names_out`. `first` is 0 if no rack is the
 * repair's source. In that case, racks that a quorum needs stay readable, unless they are nearly
 * empty. */
enum ctl_exit fill_gate_close(struct ctl *c, struct racks_source *s, uint32_t first,
			      enum fill_sample which, json_t *names_out);
/* Allow reads again in the racks from index `first` on, because they are complete. That includes
 * nodes that an earlier repair has left closed. */
enum ctl_exit fill_gate_open(struct ctl *c, struct racks_source *s, uint32_t first);

#endif
