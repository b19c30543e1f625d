/* spec_summary.h - summarizes a change of a pool in one line for the decision log.
 *
 * The summary uses the same words as `twinringctl diff`. The web page shows the log to everybody,
 * so the summary contains no passwords and no ACL rules.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller frees the text.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_SPEC_SUMMARY_H
#define TWINRING_AGENT_COORDINATE_SPEC_SPEC_SUMMARY_H

#include "common/model/pool/spec.h"

/* Describe a change. The pair (`from`, `to`) gives the pool before and after the change. The pair
 * (`was`, `is`) gives the spec before and after, for the options that are not in struct pool_spec.
 * A pair with a NULL is skipped. */
char *spec_summary(const struct pool_spec *from, const struct pool_spec *to, const struct spec *was,
		   const struct spec *is);
/* Describe a change of the node `routes`. */
char *routes_summary(json_t *was, json_t *is);

#endif
