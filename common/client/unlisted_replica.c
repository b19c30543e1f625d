#include "common/client/unlisted_replica.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scratch.h"
#include "common/proto/redis/redis_replies.h"

void replica_links_read(struct replica_links *out, struct slice info)
{
	out->count = 0;
	for (struct info_line line; redis_info_next(&info, &line);) {
		struct info_replica told;
		uint64_t port = 0;
		if (slice_eq(line.name, SLICE("tcp_port")) && slice_number(line.value, &port))
			out->own_port = (uint16_t)port;
		if (!redis_info_replica(&line, &told) || out->count == REPLICA_LINKS_MAX) continue;
		struct replica_address *link = &out->items[out->count++];
		snprintf(link->ip, sizeof(link->ip), "%.*s", (int)told.ip.n, told.ip.p);
		text_make_printable(link->ip);
		link->port = (uint16_t)told.port;
	}
}

/* The spec may list a replica by a host name, or by its address behind NAT. So a link that has no
 * listed address may still belong to a listed instance. The best evidence is used first. */
enum link_evidence { SAME_ADDRESS, SAME_PORT, IS_A_REPLICA, EVIDENCE_COUNT };

struct matching {
	const struct listed_instance *listed;
	uint32_t count;
	bool *has_link; /* for each listed instance */
};

/* True if the instance replicates from a listed one. A full sync does not tell from which. */
static bool follows_listed(const struct matching *m, const struct listed_instance *it)
{
	if (it->role == NULL || !it->role->is_replica) return false;
	for (const struct listed_instance *other = m->listed; other < m->listed + m->count; other++)
		if (other != it && other->role != NULL &&
		    strcmp(other->role->history, it->role->history) == 0)
			return it->role->is_linked || it->role->is_syncing;
	return it->role->is_syncing;
}

static bool may_own(const struct matching *m, uint32_t index, const struct replica_address *link,
		    enum link_evidence evidence)
{
	const struct listed_instance *it = &m->listed[index];
	if (evidence == SAME_ADDRESS)
		return it->port == link->port && strcmp(it->host, link->ip) == 0;
	if (m->has_link[index]) return false;
	if (it->role == NULL) return evidence == SAME_PORT && it->port == link->port;
	return follows_listed(m, it) &&
	       (evidence == IS_A_REPLICA || it->links->own_port == link->port);
}

static bool find_owner(struct matching *m, const struct replica_address *link,
		       enum link_evidence evidence)
{
	for (uint32_t i = 0; i < m->count; i++) {
		if (!may_own(m, i, link, evidence)) continue;
		m->has_link[i] = true;
		return true;
	}
	return false;
}

/* Remove the links that belong to listed instances. Returns how many are left. */
static uint32_t drop_listed(struct matching *m, struct replica_address *links, uint32_t count)
{
	for (enum link_evidence e = SAME_ADDRESS; e < EVIDENCE_COUNT; e++) {
		uint32_t left = 0;
		for (uint32_t i = 0; i < count; i++)
			if (!find_owner(m, &links[i], e)) links[left++] = links[i];
		count = left;
	}
	return count;
}

static void explain(const struct replica_address *links, uint32_t count, char *why, size_t cap)
{
	enum { NAMES_BYTES = 60 };
	struct scratch names = { 0 };
	uint32_t named = 0;
	for (; named < count && names.n < NAMES_BYTES; named++) {
		const bool is_v6 = strchr(links[named].ip, ':') != NULL;
		scratch_printf(&names, "%s%s%s%s:%u", named > 0 ? ", " : "", is_v6 ? "[" : "",
			       links[named].ip, is_v6 ? "]" : "", links[named].port);
	}
	if (named < count) scratch_printf(&names, " and %u more", count - named);
	snprintf(why, cap,
		 "the spec does not list the replica%s %.*s. An unlisted replica would be cut off: "
		 "add it to `replicas`, or stop its replication",
		 count > 1 ? "s" : "", (int)names.n, names.p);
	scratch_fini(&names);
}

bool unlisted_replica_find(const struct listed_instance *listed, uint32_t count, char *why,
			   size_t cap)
{
	struct matching m = { listed, count, xcalloc(count + 1, sizeof(bool)) };
	struct replica_address *links =
	    xcalloc((size_t)count * REPLICA_LINKS_MAX + 1, sizeof(*links));
	uint32_t link_count = 0;
	for (uint32_t i = 0; i < count; i++)
		for (uint32_t k = 0; listed[i].links != NULL && k < listed[i].links->count; k++)
			links[link_count++] = listed[i].links->items[k];
	link_count = drop_listed(&m, links, link_count);
	if (link_count > 0) explain(links, link_count, why, cap);
	free(links);
	free(m.has_link);
	return link_count > 0;
}
