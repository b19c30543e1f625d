/* peak_notes.h - tell an operator whether the keys of a change fit into their servers.
 *
 * Threads, ownership, errors: one; nothing is kept; none.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_PEAK_NOTES_H
#define TWINRING_AGENT_CTL_SPEC_PEAK_NOTES_H

#include "agent/ctl/ctl.h"
#include "agent/view/peaks.h"

/* A note for each server that does not fit. With --dry-run also one with all peaks. `spec`: the one
 * that the change leads to. */
void peak_notes(const struct ctl *c, const char *pool, const struct spec *spec,
		const struct peaks *peaks);

#endif
