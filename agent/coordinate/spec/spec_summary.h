/* spec_summary.h - summarizes a change of a pool in one line for the decision log.
 *
 * The words are those of `twinringctl diff`. The web page shows the log to everybody, so the line
 * has no password and no user's rule.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller frees the text.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_SPEC_SUMMARY_H
#define TWINRING_AGENT_COORDINATE_SPEC_SPEC_SUMMARY_H

#include "common/model/pool/spec.h"

/* Describe how the pool changes from `from` to `to`, and its spec's other options from `was` to
 * `is`. A pair with a NULL is skipped. */
char *spec_summary(const struct pool_spec *from, const struct pool_spec *to, const struct spec *was,
		   const struct spec *is);
/* Describe a change of the node `routes`. */
char *routes_summary(json_t *was, json_t *is);

#endif
