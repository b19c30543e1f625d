/* differences.h - lists the settings of a pool that act differently in Twinring than in the proxy
 * that it replaces.
 *
 * The parsers of mcrouter's and Dynomite's files already warn of settings that have no effect. This
 * module lists only the remaining differences.
 *
 * Threads:   one.
 * Ownership: the result is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_DIFFERENCES_H
#define TWINRING_AGENT_CTL_DOCTOR_DIFFERENCES_H

#include "common/model/config.h"

/* A list of {setting, text}. */
json_t *differences_of(const struct config *config, const struct pool_spec *pool);

#endif
