/* secret_mask.h - hide the passwords of pools where people read configuration.
 *
 * SECRET_MASK replaces them.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_SECRET_MASK_H
#define TWINRING_COMMON_MODEL_POOL_SECRET_MASK_H

#include <jansson.h>

#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

/* Replace each password in `doc`, at any depth. */
void secret_mask_json(json_t *doc);
/* Append `text`, a pool in YAML or JSON as somebody wrote it, with each password replaced. `known`
 * is the pool that was parsed from `text`, or NULL. It is needed to mask a password that spans
 * several lines. */
void secret_mask_text(struct slice text, const struct pool_spec *known, struct scratch *out);

#endif
