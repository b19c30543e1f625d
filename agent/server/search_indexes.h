/* search_indexes.h - ask a Redis server for its search indexes.
 *
 * RediSearch and valkey-search keep their indexes outside the keys, so no ring change moves them.
 * FT._LIST names them. Redis 8 counts that command as administration, so the pool's user may not be
 * allowed to send it. In that case we assume that the server may have indexes. The exceptions are
 * that INFO counts none, or that FT.SEARCH is refused too.
 *
 * Threads:   the loop's.
 * Ownership: the caller owns the result. It must last until its connection is freed.
 * Errors:    if the connection breaks, the result is incomplete: ask again on the next one.
 */
#ifndef TWINRING_AGENT_SERVER_SEARCH_INDEXES_H
#define TWINRING_AGENT_SERVER_SEARCH_INDEXES_H

#include <jansson.h>

#include "common/client/server_conn.h"

/* Zeroed: the server has none. */
struct search_indexes {
	json_t *names;	       /* an object with a member for each printable name; NULL: no list */
	bool may_have_unnamed; /* it refuses FT._LIST, but may have indexes */
	bool met_busy_server;  /* some answers were inconclusive */
};

/* Send the questions. `out` is complete when a request that is sent after this call is answered. */
void search_indexes_ask(struct search_indexes *out, struct server_conn *conn);
void search_indexes_fini(struct search_indexes *indexes);

static inline bool search_indexes_exist(const struct search_indexes *indexes)
{
	return json_object_size(indexes->names) > 0 || indexes->may_have_unnamed;
}

#endif
