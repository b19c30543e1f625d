/* outage_nodes.h - names and reads the nodes by which hosts find out whether they alone cannot
 * reach a server.
 *
 * The folder pools/POOL/outages has two kinds of nodes. TAG is a hash of a server's address.
 * - TAG-ID-AGENT is a *report*: a proxy of that agent's host cannot reach the server. ID is new for
 *   each report. follow/cut_off.h writes these nodes.
 * - TAG is the *answer*: another host has seen the reports that this node lists, and has reached
 *   the server afterwards. witness.h writes this node.
 *
 * The names say all about a report, so an agent needs only one watch for each pool.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the reports are a new reference.
 * Errors:    none. A node with another name is ignored.
 */
#ifndef TWINRING_AGENT_HEALTH_OUTAGE_NODES_H
#define TWINRING_AGENT_HEALTH_OUTAGE_NODES_H

#include <jansson.h>

#include "agent/store/mirror.h"

#define OUTAGES_FOLDER "outages"

/* A TAG or an ID: 16 hex digits. */
struct outage_word {
	char text[17];
};

struct outage_word outage_word_of(uint64_t number);
struct outage_word outage_tag(const char *address);
/* Returns {TAG: {AGENT: [ID]}}. An agent has a second ID while its earlier session lasts. A TAG
 * that has only an answer has no AGENT. */
json_t *outage_reports(const struct mirror_node *folder);

#endif
