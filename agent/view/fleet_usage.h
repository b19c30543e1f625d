/* fleet_usage.h - asks the hosts of a fleet for their traffic and usage, through the tree.
 *
 * The "usage" is a report of what has kept the proxies busy, such as hot keys and busy clients.
 *
 * The caller creates the ephemeral node usage/asked/NAME, the "question", which lists hosts. While
 * the question exists, each of these hosts keeps its answer up to date in the ephemeral node
 * usage/told/AGENT (follow/usage_reporter.h).
 *
 * Threads:   one; calls block.
 * Ownership: begin with a zeroed struct fleet_usage. The question's node is deleted by
 *            fleet_usage_end(), or when the session ends. Documents are new references.
 * Errors:    as the store returns them. If a host has not answered, that is not an error; the
 *            document lists the host as silent.
 */
#ifndef TWINRING_AGENT_VIEW_FLEET_USAGE_H
#define TWINRING_AGENT_VIEW_FLEET_USAGE_H

#include <jansson.h>

#include "agent/store/store_client.h"

#define USAGE_ASKED "usage/asked"
#define USAGE_TOLD  "usage/told"

/* At most this many hosts are asked. In a larger fleet, the hosts are picked at even intervals from
 * the sorted list of names. */
enum { FLEET_HOSTS_MAX = 100 };

struct fleet_usage {
	const char *host; /* ask only this host; NULL for all */
	const char *pool; /* keep only this pool's figures; NULL for all */
	char path[64];	  /* the question's node; "" until the first question */
};

/* Write the question if it does not exist yet, and add up the answers that have come since. *out
 * gets a document with these members, or NULL after an error:
 * - "traffic": as in ctlmsg.h
 * - "usage": the sum over all hosts, after usage_finish() (usage.h)
 * - "findings": as in findings.h
 * - "hosts": {"live": N, "answered": [AGENT...], "silent": [AGENT...]}
 *
 * `own` is this host's usage as read directly from its proxies, or NULL. An agent may omit key
 * names from its answer in the tree, for example if everybody can read the answer's node. So `own`
 * replaces the usage in this host's answer. */
enum store_rc fleet_usage_read(struct fleet_usage *f, struct store_client *c, const json_t *own,
			       json_t **out);
/* Stop asking. `c` may be NULL. */
void fleet_usage_end(struct fleet_usage *f, struct store_client *c);

/* Describes which hosts have answered, such as "3 hosts" or "2 of 3 hosts (no answer from web3)".
 * Returns a new reference. */
json_t *fleet_usage_scope(const json_t *hosts);

#endif
