/* peak_notes.h - tell an operator whether the servers have enough memory at the peak of a ring
 * change.
 *
 * Threads, ownership, errors: one; nothing is kept; none.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_PEAK_NOTES_H
#define TWINRING_AGENT_CTL_SPEC_PEAK_NOTES_H

#include "agent/ctl/ctl.h"
#include "agent/view/peaks.h"

/* Print a note for each server with too little memory. With --dry-run also print all peaks. `spec`
 * is the spec after the change. */
void peak_notes(const struct ctl *c, const char *pool, const struct spec *spec,
		const struct peaks *peaks);

#endif
