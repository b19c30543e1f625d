/* older_host.h - finds a registered host that runs an older release.
 *
 * A host's registration, the node agents/ID in the tree, has the releases of its agent and of its
 * proxies. A value that such a program cannot parse must enter no ring.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a plain value without pointers. A zeroed one has found no host.
 * Errors:    a registration that names no release counts as older.
 */
#ifndef TWINRING_AGENT_CHANGE_OLDER_HOST_H
#define TWINRING_AGENT_CHANGE_OLDER_HOST_H

#include "common/base/err.h"
#include "common/model/pool/spec.h"

/* The oldest release that can parse every ring of this one. */
#define OLDER_HOST_NEEDS "0.7.0"

enum older_host_kind {
	OLDER_HOST_NONE,
	OLDER_HOST_MAYBE, /* a proxy has not told its agent its release yet */
	OLDER_HOST_FOUND,
};

struct older_host {
	enum older_host_kind kind;
	char text[140]; /* "proxy a.sock of agent web1 runs 0.6.0" */
};

/* Check one more host. *found keeps the first program of the highest kind. */
void older_host_check(struct older_host *found, const char *agent, struct slice registration);

/* Returns a value that `wanted` states, and that would enter a ring although an older release
 * cannot parse it; or NULL. `in_force` is NULL for a new pool. */
const char *older_host_new_value(const struct spec *wanted, const struct pool_spec *in_force);
/* Returns false, with the reason in *why_out, if the host keeps `value` out of the rings. */
bool older_host_allows(const struct older_host *found, const char *value, struct err_at *why_out);

/* The `transactions` of a Redis cache that does not set them. While a host is older, that is the
 * default of the older release. `in_force` is NULL for a new pool. */
enum transactions older_host_default_transactions(const struct older_host *found,
						  const struct pool_spec *in_force);

#endif
