/* helm_mark.h - the first line of a spec that our Helm chart has written.
 *
 * Each `helm upgrade` writes such a spec again from the release's values. Of the changes that
 * operators have made, only pins (servers forced in or out) survive.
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
#define HELM_NOTE_FORMAT                                                                      \
	"put a change of this pool into the values of the Helm release %s, or the next helm " \
	"upgrade undoes it"

/* Get the Helm release as "NAMESPACE/NAME"; empty if the spec does not begin with such a line. */
void helm_mark_read(struct slice spec_text, char release_out[HELM_RELEASE_SIZE]);

#endif
