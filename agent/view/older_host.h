/* older_host.h - finds a registered host that runs an older release.
 *
 * A host's registration, the node agents/ID in the tree, has the releases of its agent and of its
 * proxies. While one of these is older, new pools and new features are refused. All else goes on.
 *
 * Threads:   any. Only older_host_read() is not pure.
 * Ownership: a plain value without pointers. A zeroed one has found no host.
 * Errors:    a registration that names no release is ignored.
 */
#ifndef TWINRING_AGENT_VIEW_OLDER_HOST_H
#define TWINRING_AGENT_VIEW_OLDER_HOST_H

#include "agent/store/store_client.h"
#include "common/base/err.h"
#include "common/model/pool/spec.h"
#include "common/model/status/host_status.h"

/* The oldest release that has all features and defaults of this one. */
#define OLDER_HOST_NEEDS "0.8.0"

enum older_host_kind {
	OLDER_HOST_NONE,
	OLDER_HOST_MAYBE, /* a proxy has not told its agent its release yet */
	OLDER_HOST_FOUND,
};

struct older_host {
	enum older_host_kind kind;
	char text[140]; /* "proxy a.sock of agent web1 runs 0.7.0" */
};

/* Check one more host. *found keeps the first program of the highest kind. */
void older_host_check(struct older_host *found, const struct host_status *host);
/* Check all hosts of the tree. This blocks. */
enum store_rc older_host_read(struct store_client *c, struct older_host *found_out);

/* Returns false, with the reason in *why_out, if the spec `wanted` must wait for that host's
 * upgrade. `in_force` is NULL for a new pool. */
bool older_host_allows(const struct older_host *found, const struct spec *wanted,
		       const struct pool_spec *in_force, struct err_at *why_out);

#endif
