/* findings.h - sums a report of usage.h up in a few sentences: what is slow, and what may be why.
 *
 * Threads:   any; the function is pure.
 * Ownership: the report is borrowed; the list is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_FINDINGS_H
#define TWINRING_COMMON_MODEL_USAGE_FINDINGS_H

#include <jansson.h>

/* [{"pool", "kind", "text"}] of a finished sum; empty if nothing stands out. The pool with the
 * highest latency comes first. The kinds, in their order: "latency", "server", "script", "command",
 * "request", "key", "value", "client". A "key" may also have "help". */
json_t *findings_of(const json_t *usage);

#endif
