/* tree_topology.h - what an agent pushes to its proxies, made of what it read from the tree.
 *
 * A topology has each pool of the tree as its ring body describes it, with the ejections of its
 * state, and the routes. An ejected server that is not in the ring is ignored.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller frees both results.
 * Errors:    ERR_INVALID, with a JSON path and a reason.
 */
#ifndef TWINRING_COMMON_MODEL_TREE_TOPOLOGY_H
#define TWINRING_COMMON_MODEL_TREE_TOPOLOGY_H

#include "common/model/pool/pool_state.h"

/* Compose and validate. `routes` may be NULL or JSON null. ERR_INVALID with a JSON path in
 * *where_out (may be NULL): no pools, states of different lineages, or what topology_from_json
 * refuses; both results are then NULL. *doc_out is a new reference, equal for equal parts; each
 * result may be left out by passing NULL. */
enum err tree_topology(const struct tree_pool *pools, uint32_t count, const json_t *routes,
		       uint64_t version, json_t **doc_out, struct topology **topology_out,
		       struct err_at *where_out);

/* The document that was composed last. */
struct tree_before {
	const json_t *doc;   /* NULL: there is none */
	const bool *is_same; /* for each pool: `doc` has it, made of the same parts */
};

/* Only the document; the pools in it are not checked. It shares with before->doc the pools that
 * are equal, and `routes` with the caller. */
enum err tree_document(const struct tree_pool *pools, uint32_t count, const json_t *routes,
		       uint64_t version, const struct tree_before *before, json_t **doc_out,
		       struct err_at *where_out);

#endif
