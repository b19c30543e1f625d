/* tree_topology.h - builds the topology that an agent pushes to its proxies, from what the agent
 * has read in the tree (the fleet's shared state).
 *
 * The topology contains the routes and all pools of the tree. For each pool, the tree stores a
 * "ring", which lists the servers and options, and a "state", which says which servers are ejected.
 * If the state ejects a server that the ring does not list, that ejection is ignored.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller frees both results.
 * Errors:    ERR_INVALID, with a JSON path and a reason.
 */
#ifndef TWINRING_COMMON_MODEL_TREE_TOPOLOGY_H
#define TWINRING_COMMON_MODEL_TREE_TOPOLOGY_H

#include "common/model/pool/pool_state.h"

/* Build and validate the topology. `routes` may be NULL or JSON null. *doc_out is a new reference;
 * equal inputs give equal documents. Pass NULL for a result that is not needed.
 *
 * ERR_INVALID: there are no pools, the pools' states have different lineages (fleet ids), or
 * topology_from_json() refuses the document. Both results are then NULL, and *where_out (may be
 * NULL) has a JSON path. */
enum err tree_topology(const struct tree_pool *pools, uint32_t count, const json_t *routes,
		       uint64_t version, json_t **doc_out, struct topology **topology_out,
		       struct err_at *where_out);

/* The previous result, from which tree_document() reuses the unchanged pools. */
struct tree_before {
	const json_t *doc;   /* NULL: there is none */
	const bool *is_same; /* for each pool: true if its inputs are the same as for `doc` */
};

/* Build only the document, without checking its pools. The result does not copy `routes` or the
 * unchanged pools of before->doc; it holds references to them. */
enum err tree_document(const struct tree_pool *pools, uint32_t count, const json_t *routes,
		       uint64_t version, const struct tree_before *before, json_t **doc_out,
		       struct err_at *where_out);

#endif
