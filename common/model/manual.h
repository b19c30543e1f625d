/* manual.h - write the reference of all options from their tables.
 *
 * Threads:   any.
 * Ownership: nothing is allocated.
 * Errors:    the caller checks `out` for write errors.
 */
#ifndef TWINRING_COMMON_MODEL_MANUAL_H
#define TWINRING_COMMON_MODEL_MANUAL_H

#include <stdio.h>

/* The manual of all options, those of configuration files and those of specs, in Markdown. */
void spec_document(FILE *out);

#endif
