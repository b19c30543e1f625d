/* index_loss.h - finds the search indexes that a change of a Redis pool would leave behind.
 *
 * A ring change moves keys, but not the search indexes over them. So when keys leave a server that
 * has an index, that index is "left behind", or lost. But if all servers of the new ring have an
 * index of the same name, the index is not lost. A pool that grows beyond one server loses all its
 * indexes, because a search can ask only one server.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the question is borrowed. The caller frees the result with index_loss_fini().
 * Errors:    a server about which nothing is known counts as having no index.
 */
#ifndef TWINRING_AGENT_VIEW_INDEX_LOSS_H
#define TWINRING_AGENT_VIEW_INDEX_LOSS_H

#include "agent/server/search_indexes.h"
#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

struct index_question {
	const struct pool_spec *from, *to;
	/* Returns the indexes of a server of `from` or `to`, or NULL if they are not known. */
	const struct search_indexes *(*indexes_of)(const void *ctx, const struct server_spec *s);
	const void *ctx;
};

/* A zeroed struct means that no index is lost. */
struct index_loss {
	const char *server; /* the first server of `from` that loses an index, or NULL */
	/* The names of the lost indexes, as an array. It is empty if `server` may have indexes, but
	 * refuses to list them. */
	json_t *names;
	bool ends_searches;
};

void index_loss_find(const struct index_question *q, struct index_loss *out);
void index_loss_fini(struct index_loss *loss);

/* Describe a loss: append a sentence without its full stop, of less than 500 bytes. */
void index_loss_text(const struct index_loss *loss, struct scratch *out);

/* Append to the JSON array `out` sentences that tell the operator what to do. Call this if a
 * storage pool's spec already has a change that would lose an index on `server`. */
void index_loss_advise(const char *pool, const char *server, json_t *out);

#endif
