/* peak_warnings.h - tells the operator whether the servers have enough memory for a ring change.
 * Their memory use peaks while keys move.
 *
 * Threads:   one.
 * Ownership: nothing is kept.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_PEAK_WARNINGS_H
#define TWINRING_AGENT_CTL_SPEC_PEAK_WARNINGS_H

#include "agent/ctl/ctl.h"
#include "agent/view/peaks.h"

/* Print a warning for each server that has too little memory or is very busy. With --dry-run, also
 * print the expected peak of every server. `spec` is the spec after the change. */
void peak_warnings(const struct ctl *c, const char *pool, const struct spec *spec,
		   const struct peaks *peaks);

#endif
