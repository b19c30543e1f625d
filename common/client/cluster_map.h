/* cluster_map.h - the nodes and slots of a Redis Cluster, as one node reports them in CLUSTER
 * NODES.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: a map owns its nodes and their texts, until cluster_map_free().
 * Errors:    if any line of the reply cannot be parsed, no map is returned.
 */
#ifndef TWINRING_COMMON_CLIENT_CLUSTER_MAP_H
#define TWINRING_COMMON_CLIENT_CLUSTER_MAP_H

#include "common/model/pool/endpoint.h"
#include "common/ring/slot.h"

enum { NODE_ID_CHARS = 40, NO_NODE = UINT16_MAX };

struct cluster_node {
	char id[NODE_ID_CHARS + 1];
	char primary_id[NODE_ID_CHARS + 1]; /* for a replica, its primary's id; else "" */
	struct endpoint endpoint;	    /* the address at which we connect to the node */
	char *ip, *hostname;		    /* as the node announces them; "": not announced */
	bool is_primary;
	bool has_failed; /* the flag `fail` or `fail?` */
	/* The flag `fail`: a majority agrees that the node has failed, so a failover follows. */
	bool is_condemned;
	uint32_t slot_count, last_slot;

	/* cluster_map_read() does not set these fields. The "watch" (cluster_watch.h) polls the
	 * nodes, and fills in the fields. */
	char *rack;	  /* NULL: not known */
	bool is_silent;	  /* the node does not answer the watch */
	bool is_readable; /* a replica that answers, and does not lag too far behind */
};

/* A slot that `redis-cli --cluster` or CLUSTER SETSLOT is migrating. */
struct cluster_move {
	uint16_t slot;
	char from[NODE_ID_CHARS + 1], to[NODE_ID_CHARS + 1];
};

struct cluster_map {
	struct cluster_node *nodes; /* sorted by id; omits nodes without an address */
	uint32_t node_count;
	struct cluster_move *moves; /* the moves that the reporting node takes part in */
	uint32_t move_count;
	uint32_t served_count; /* slots that have an owner */
	/* Some primary has slots but no address. `owners` has NO_NODE for those slots. */
	bool has_lost_owner;
	uint16_t reporter;	     /* index of the node that reported this map */
	uint16_t owners[SLOT_COUNT]; /* indexes of `nodes`, or NO_NODE */
};

/* The Cluster's setting cluster-preferred-endpoint-type. */
enum node_naming {
	NODES_BY_IP,
	NODES_BY_HOSTNAME,
	NODES_AT_ASKED_HOST, /* unknown-endpoint: all nodes share one host, and differ by port */
};

/* Infers cluster-preferred-endpoint-type from the reply to CLUSTER SLOTS. */
enum node_naming cluster_naming_read(struct slice reply);

/* `text`: the reply to CLUSTER NODES from `asked_host`. NULL: the text is not valid. */
struct cluster_map *cluster_map_read(struct slice text, const char *asked_host,
				     enum node_naming naming);
/* Sets *map to NULL; does nothing for NULL. */
void cluster_map_free(struct cluster_map **map);

/* Assign a slot that has no owner yet. `owner` is an index of `nodes`. */
void cluster_map_give_slot(struct cluster_map *map, uint32_t slot, uint16_t owner);

/* NULL: the map has no such node. */
const struct cluster_node *cluster_map_node(const struct cluster_map *map, const char *id);
/* True if `host` is the node's IP address, its host name, or the host at which it is reached. */
bool cluster_node_has_host(const struct cluster_node *node, const char *host);

#endif
