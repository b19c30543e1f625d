/* findings.h - summarizes a report of usage.h in a few sentences: what is slow, and the likely
 * causes.
 *
 * Threads:   any; the function is pure.
 * Ownership: the report is borrowed; the list is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_FINDINGS_H
#define TWINRING_COMMON_MODEL_USAGE_FINDINGS_H

#include <jansson.h>

/* Returns [{"pool", "kind", "text"}] for the result of usage_finish(); empty if nothing stands out.
 * The pool with the highest latency comes first. The kinds, in their order: "latency", "server",
 * "script", "command", "request", "key", "value", "client". A "key" may also have "help". */
json_t *findings_of(const json_t *usage);

#endif
