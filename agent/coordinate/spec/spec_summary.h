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

/* The pool goes from `from` to `to`, and the other options of its spec from `was` to `is`. If one
 * of a pair is NULL, that pair is left out. */
char *spec_summary(const struct pool_spec *from, const struct pool_spec *to, const struct spec *was,
		   const struct spec *is);
/* The same for two values of the node `routes`. */
char *routes_summary(json_t *was, json_t *is);

#endif
