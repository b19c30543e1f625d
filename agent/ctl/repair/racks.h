/* racks.h - the racks that a repair works on, with their rings and nodes.
 *
 * Threads:   one; racks_connect() blocks.
 * Ownership: pools are borrowed, and must outlast the racks.
 * Errors:    in racks->links.why.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_RACKS_H
#define TWINRING_AGENT_CTL_REPAIR_RACKS_H

#include "agent/ctl/repair/link.h"

enum { RACKS_MAX = 256 };

/* The state of a Redis server, read before each pass by hints_read_servers(). */
struct server_facts {
	char run_id[48];
	struct scratch fields; /* healing's state: the reply to HGETALL of REDIS_HEAL_KEY */
	uint32_t flagged;      /* bit set of the racks for which this server holds a flag */
	/* The racks in `flagged` whose flag was set since this server's last restart. An older flag
	 * does not prove that this server has newer data than the rack: in the restart, this server
	 * may have lost the writes that the rack had missed. */
	uint32_t proven;
	bool is_filling, has_restarted, has_evicted;
	bool evicts_any; /* if false, the server evicts only keys with a TTL */
	/* The pass has found a key that this node owns and that differs between racks. */
	bool differs;
};

struct rack_node {
	const struct pool_spec *rack_pool;
	char *name; /* "rack a, 10.0.0.1:8101", for messages */
	/* The node's address and login. The address is that of the node's proxy, or of the server
	 * itself. Its strings point into the pool, unless the caller has replaced them. */
	struct server_peer door;
	/* The address of the server behind that proxy (owned); its host is NULL if not known. */
	struct endpoint store;
	bool prefers_store; /* if false, `store` is used only when the proxy is down */
	struct store_link *link;
	bool refuses_dumps;	/* this Redis is too old to RESTORE the dumps of another rack */
	bool refuses_scripts;	/* this Redis refuses EVAL */
	bool lacks_field_ttls;	/* this Redis does not know HPTTL */
	bool lacks_member_ttls; /* ... SPTTL */
	bool lacks_bless;	/* ... BLESS */
	/* How many keys from other racks were looked up on this node, and how many of those it was
	 * missing (sample.h). */
	uint64_t sampled, lacking;
	struct server_facts facts;
	/* Queued deletions of hints, as script arguments for hints_flush(). */
	struct scratch clears;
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
	uint32_t flagged; /* bit set of the racks for which any node holds a flag */
	bool writes_need_quorum;
	struct links links;
};

/* Make a rack of each pool. Returns false if the pools cannot be replicas of each other. Call
 * racks_fini() in either case. */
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
/* Send `words`, a request from common/proto/store_access.h, to the node's proxy. A proxy refuses
 * reads while its node is filling; *was_filling_out says whether it did so before this request.
 * Returns false if the node has no proxy that accepts the request. */
bool rack_node_tell(struct racks *r, const struct rack_node *n, const char *words,
		    bool *was_filling_out);

struct rack_node *rack_owner(const struct rack *rack, struct slice key);

#endif
