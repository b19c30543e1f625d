/* spool_delete.h - builds the request for a queued delete, and the keys under which gutter values
 * are stored (routes/gutter).
 *
 * Threads:   any; the functions are pure.
 * Ownership: text is appended to the caller's buffer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SPOOL_SPOOL_DELETE_H
#define TWINRING_PROXY_SPOOL_SPOOL_DELETE_H

#include "proxy/core/request.h"
#include "proxy/spool/pending_record.h"

/* Append the key under which a gutter server stores `key`. The result has no blank or control
 * character, and is short enough for memcached to accept it in base64 too. */
void gutter_name_put(const struct pool_spec *pool, struct slice key, struct scratch *out);

/* Append the command that `name` needs: a delete of the key, a delete of its gutter value, or a
 * flush. */
const struct op_info *spool_put_delete(const struct pool_spec *pool, struct pending_name name,
				       struct scratch *out);
/* True if the answer is an error that a retry may fix. */
bool spool_is_refusal(const struct server_pool *pool, enum pending_kind kind,
		      const struct answer *a);

#endif
