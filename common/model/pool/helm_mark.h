/* helm_mark.h - tells whether our Helm chart has written a spec (a pool's configuration). Such a
 * spec has a special comment in its first line.
 *
 * Each `helm upgrade` rewrites such a spec from the release's values. That undoes all changes by
 * operators, except pins (servers forced in or out of the ring).
 *
 * Threads:   any; the functions are pure.
 * Ownership: nothing is kept.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_HELM_MARK_H
#define TWINRING_COMMON_MODEL_POOL_HELM_MARK_H

#include "common/base/slice.h"

enum { HELM_RELEASE_SIZE = 128 };

/* A format for printf(). Its argument is the Helm release. */
#define HELM_WARNING_FORMAT                                                                   \
	"put a change of this pool into the values of the Helm release %s, or the next helm " \
	"upgrade undoes it"

/* Get the Helm release as "NAMESPACE/NAME". The result is empty if Helm did not write the spec. */
void helm_mark_read(struct slice spec_text, char release_out[HELM_RELEASE_SIZE]);

#endif
