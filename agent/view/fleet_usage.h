/* fleet_usage.h - asks the hosts of a fleet for their traffic and usage, through the tree.
 *
 * The caller creates the ephemeral node usage/asked/NAME, which lists hosts. While it exists, these
 * hosts keep the ephemeral nodes usage/told/AGENT up to date: follow/usage_reporter.h.
 *
 * Threads:   one; calls block.
 * Ownership: begin with a zeroed struct fleet_usage. Its node is deleted by fleet_usage_end(), or
 *            when the session ends. Documents are new references.
 * Errors:    as the store returns them. A host that has not answered is part of the document.
 */
#ifndef TWINRING_AGENT_VIEW_FLEET_USAGE_H
#define TWINRING_AGENT_VIEW_FLEET_USAGE_H

#include <jansson.h>

#include "agent/store/store_client.h"

#define USAGE_ASKED "usage/asked"
#define USAGE_TOLD  "usage/told"

/* In a larger fleet only this many hosts are asked, evenly spread over the sorted names. */
enum { FLEET_HOSTS_MAX = 100 };

struct fleet_usage {
	const char *host; /* ask only this one; NULL: all */
	const char *pool; /* keep only this one; NULL: all */
	char path[64];	  /* of the question; "": there was none yet */
};

/* Ask, if that is not done yet, and add up the answers that have come since:
 *   "traffic":  as in ctlmsg.h
 *   "usage":    a finished sum of usage.h
 *   "findings": as in findings.h
 *   "hosts":    {"live": N, "answered": [AGENT...], "silent": [AGENT...]}
 * `own` is this host's usage, or NULL. It replaces this host's answer in the tree, whose key names
 * may be hidden. *out is NULL after an error. */
enum store_rc fleet_usage_read(struct fleet_usage *f, struct store_client *c, const json_t *own,
			       json_t **out);
/* Stop asking. `c` may be NULL. */
void fleet_usage_end(struct fleet_usage *f, struct store_client *c);

/* "3 hosts", or "2 of 3 hosts (no answer from web3)": a new reference. */
json_t *fleet_usage_scope(const json_t *hosts);

#endif
