/* fill_gate.h - keep clients from reading the nodes that a repair fills.
 *
 * A node with a proxy in front of its server is told so through that proxy. In the tree the node's
 * pool gets `filling: true`. Both last until a repair has succeeded, so a repair that is aborted
 * leaves no half-filled node in use.
 *
 * Threads:   one; calls block.
 * Ownership: nothing is kept.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_FILL_GATE_H
#define TWINRING_AGENT_CTL_SPEC_FILL_GATE_H

#include "agent/ctl/racks_source.h"

/* Which of the nodes that are missing most of their keys. After a small sample such a node may be
 * right.
 */
enum fill_sample { FILL_LARGE_SAMPLES, FILL_SMALL_SAMPLES };

/* For the nodes that are missing most of their keys (repair/sample.h), in the racks from `first`
 * on. Appends the names of those that are not read now to `names_out`. If no rack is the source, as
 * `first` is 0, it does not take several racks out of a quorum that needs them, unless they are
 * nearly empty. */
enum ctl_exit fill_gate_close(struct ctl *c, struct racks_source *s, uint32_t first,
			      enum fill_sample which, json_t *names_out);
/* The racks from `first` on are complete. That includes nodes that an earlier repair has left. */
enum ctl_exit fill_gate_open(struct ctl *c, struct racks_source *s, uint32_t first);

#endif
