/* search_indexes.h - ask a Redis server for its search indexes.
 *
 * RediSearch and valkey-search keep their indexes outside the keys, so a ring change does not move
 * the indexes. FT._LIST lists the indexes. Redis 8 counts that command as administrative, so the
 * pool's user may not be allowed to send it. In that case this module reads the number of indexes
 * from INFO. If INFO has no such number either, the module tries FT.SEARCH. If the server allows
 * FT.SEARCH, the result says that the server may have indexes.
 *
 * Threads:   the event loop's thread.
 * Ownership: the caller owns the result. The result must last until its connection is freed.
 * Errors:    if the connection breaks, the result is incomplete: ask again after reconnecting.
 */
#ifndef TWINRING_AGENT_SERVER_SEARCH_INDEXES_H
#define TWINRING_AGENT_SERVER_SEARCH_INDEXES_H

#include <jansson.h>

#include "common/client/server_conn.h"

/* A zeroed struct means that the server has no indexes. */
struct search_indexes {
	json_t *names;	       /* {NAME: true}, with printable names; NULL if FT._LIST has failed */
	bool may_have_unnamed; /* the server refuses FT._LIST, but may have indexes */
	/* the server was too busy to answer, so the result is not complete */
	bool met_busy_server;
};

/* Send the requests. There is no callback: `out` is complete once any later request on `conn` has
 * been answered. */
void search_indexes_ask(struct search_indexes *out, struct server_conn *conn);
void search_indexes_fini(struct search_indexes *indexes);

static inline bool search_indexes_exist(const struct search_indexes *indexes)
{
	return json_object_size(indexes->names) > 0 || indexes->may_have_unnamed;
}

#endif
