/* secret_mask.h - replace the passwords of pools with SECRET_MASK, wherever a configuration is
 * shown to people.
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
/* Append `text`, a pool's YAML or JSON source, to `out` with each password masked. `known` is the
 * pool that was parsed from `text`, or NULL. A password that spans several lines can be masked only
 * if `known` is given. */
void secret_mask_text(struct slice text, const struct pool_spec *known, struct scratch *out);
/* Append `text` to `out` with each user's password hash masked. */
void secret_mask_hashes(struct slice text, struct scratch *out);

/* True if the option at `path`, such as "redis_users.app", may have a password or its hash. */
bool secret_may_be_at(struct slice path);
/* Mask the values in the member "what" of an entry of the log or of a pool's history, such as
 * "changed: KEY=VALUE KEY=VALUE". Releases before 0.7.0 stored secret values there. A value may
 * have blanks, so the first secret value hides the rest of the text. */
void secret_mask_change(json_t *entry);

#endif
