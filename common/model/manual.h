/* manual.h - generate the reference manual from the tables that define the options.
 *
 * Threads:   any.
 * Ownership: nothing is allocated.
 * Errors:    the caller checks `out` for write errors.
 */
#ifndef TWINRING_COMMON_MODEL_MANUAL_H
#define TWINRING_COMMON_MODEL_MANUAL_H

#include <stdio.h>

/* Write the manual of all options in Markdown. It covers the proxy's configuration file, and the
 * pools' configuration in the tree. */
void spec_document(FILE *out);

#endif
