/* fill_gate.h - keeps clients from reading a server that has lost its keys, while a repair "fills"
 * that server with keys from other racks.
 *
 * A rack is a pool that holds one replica of every key, and a node is one of its servers. If the
 * racks are configured in the tree, reads are blocked by setting `filling: true` in the node's
 * pool. If the racks come from a configuration file, the proxy in front of the node is told to
 * refuse reads. Reads stay blocked until a repair has succeeded, so an aborted repair leaves no
 * half-filled node in use.
 *
 * Threads:   one; calls block.
 * Ownership: nothing is kept.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_FILL_GATE_H
#define TWINRING_AGENT_CTL_SPEC_FILL_GATE_H

#include "agent/ctl/racks_source.h"

/* To find out whether a node has lost data, the repair takes a sample of keys from other racks, and
 * looks them up on the node (repair/sample.h). A sample of fewer than SAMPLE_ENOUGH keys is weak
 * evidence, because clients may simply have deleted those few keys. So the repair blocks the nodes
 * with large samples first, and decides later whether to block those with small samples too. This
 * enum tells fill_gate_close() which of the two groups to check. */
enum fill_sample { FILL_LARGE_SAMPLES, FILL_SMALL_SAMPLES };

/* Block reads from the nodes that are missing most of their sampled keys, and append their names to
 * `names_out`. Racks before index `first` are skipped.
 * - Set `first` to 1 if the repair copies all keys from the first rack.
 * - Set `first` to 0 if the repair decides for each key which rack has the correct value. In this
 *   case a rack stays readable if it is needed for a read quorum and has no nearly empty node. */
enum ctl_exit fill_gate_close(struct ctl *c, struct racks_source *s, uint32_t first,
			      enum fill_sample which, json_t *names_out);
/* Allow reads again in the racks from index `first` on. Call this once those racks have all their
 * keys. The function also unblocks nodes that an earlier repair has left blocked. */
enum ctl_exit fill_gate_open(struct ctl *c, struct racks_source *s, uint32_t first);

#endif
