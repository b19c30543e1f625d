/* racks.h - racks that each hold a full copy of the keys: their rings and their nodes.
 *
 * Terms of this folder:
 * - rack: a pool that has one copy of every key. A "site" is a group of racks.
 * - node: one server of a rack. A key's "owner" is the node where the rack's ring puts it.
 * - pass: one scan of all keys of all racks (sweep.h).
 * - source: the rack whose value a repair copies to the others.
 * - filling: a node that began empty, and does not have all its keys yet.
 * - hint, report, flag: what the proxies' healing has recorded about missed writes (hints.h).
 *
 * Threads:   one; racks_connect() blocks.
 * Ownership: pools are borrowed, and must outlast the racks.
 * Errors:    in racks->links.why.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_RACKS_H
#define TWINRING_AGENT_CTL_REPAIR_RACKS_H

#include "agent/ctl/repair/link.h"

enum { RACKS_MAX = 256 };

/* What a Redis server has said about itself before a pass. See hints.h. */
struct server_facts {
	char run_id[48];
	struct scratch fields; /* its answer to HGETALL of REDIS_HEAL_KEY */
	uint32_t flagged;      /* the racks that its flags name */
	uint32_t proven;       /* those racks whose flag was set since the server's last restart */
	bool is_filling, has_restarted, has_evicted;
	bool evicts_any; /* it may evict any key; otherwise only keys with a TTL */
	bool differs;	 /* the pass has found a key of its range that differs */
};

struct rack_node {
	const struct pool_spec *rack_pool;
	char *name; /* "rack a, 10.0.0.1:8101", for messages */
	/* How to reach the node: its proxy, or the server itself. It borrows from the pool, unless
	 * the caller has replaced it. */
	struct server_peer door;
	struct endpoint store; /* the server behind that proxy; host NULL: not known. Owned */
	bool prefers_store; /* connect to `store` directly; otherwise only if the proxy is down */
	struct store_link *link;
	bool refuses_dumps;    /* Redis: it is older than a source */
	bool refuses_scripts;  /* Redis */
	bool lacks_field_ttls; /* Redis: it does not know HPTTL */
	/* how many keys of a sample it should have, and how many of those it is missing
	 * (sample.h) */
	uint64_t sampled, lacking;
	struct server_facts facts;
	struct scratch clears; /* script arguments that hints_flush() will send */
	uint64_t clear_words;
};

struct rack {
	char *name; /* with "SITE/" before it if racks are in several sites */
	const struct pool_spec *pool;
	struct ring *ring;
	struct rack_node *nodes; /* in the order of the pool's servers */
};

struct racks {
	struct rack *items; /* the first is the one that the others are compared with */
	uint32_t count;
	uint32_t flagged; /* the racks that any flag names: hints.h */
	bool writes_need_quorum;
	struct links links;
};

/* False: the pools cannot be replicas of each other. Call racks_fini() in any case. */
bool racks_init(struct racks *r, const struct pool_spec *const *pools, uint32_t count);
void racks_fini(struct racks *r);

/* The index of the rack with this name: RACK, SITE/RACK, or the name of its pool. If several sites
 * have such a rack, `site` decides; it may be NULL. Returns r->count if no rack or several racks
 * match. */
uint32_t racks_find(const struct racks *r, const char *name, const char *site);
/* Makes this rack the first one. */
void racks_put_first(struct racks *r, uint32_t rack);
bool racks_share_site(const struct rack *a, const struct rack *b);
void racks_remove(struct racks *r, uint32_t rack);

/* Opens a link to every node. */
bool racks_connect(struct racks *r);
/* Send `words` (common/proto/store_access.h) to the node's proxy. False: the node has no proxy that
 * accepts them. */
bool rack_node_tell(struct racks *r, const struct rack_node *n, const char *words,
		    bool *was_filling_out);

struct rack_node *rack_owner(const struct rack *rack, struct slice key);

#endif
