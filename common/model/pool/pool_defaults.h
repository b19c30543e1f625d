/* pool_defaults.h - the defaults of a pool that depend on its kind, and on the routes above it.
 *
 * They apply to specs, and the timeouts also to a proxy's own file. An option that a stored ring or
 * a topology message omits has the plain default of pool_settings.def instead.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_POOL_DEFAULTS_H
#define TWINRING_COMMON_MODEL_POOL_POOL_DEFAULTS_H

#include "common/model/pool/topology.h"

/* What the routes above a pool do with it; a set of these bits. */
enum pool_use {
	POOL_BELOW_FAILOVER = 1,    /* another pool can answer if this one fails */
	POOL_BELOW_REPLICATION = 2, /* other pools get the same writes */
};

/* The options of a pool that its text omits. */
struct omitted_options {
	bool timeout, gutter, gutter_on_hangup, on_error;
};

struct omitted_options pool_defaults_omitted(const struct node *pool);

/* `gutter_ms` must be final. `uses` has bits of enum pool_use. */
uint32_t pool_default_timeout_ms(const struct pool_spec *p, bool is_storage, unsigned uses);

#endif
