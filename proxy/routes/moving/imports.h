/* imports.h - tracks the imports of one worker: those in progress, and a cache of completed ones.
 *
 * A struct import_turn is one flow's part in an import, as its leader or as a follower.
 *
 * Threads:   the worker's own.
 * Ownership: core.flows.imports, made with the first import.
 * Errors:    are passed to each flow's `done`; see struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORTS_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORTS_H

#include "common/proto/redis/redis_digest.h"
#include "proxy/routes/moving/redis_flow.h"

/* True if a command may run at the owner without an import; `access` says whether the command reads
 * or writes. No import is needed if this worker has already found that the source does not have the
 * key, and the mark has not changed since. For a write, the owner must also have a record of the
 * key. If `key` is a hash tag, all keys of the tag must have moved. */
bool imports_is_done(struct core *core, const struct transition *t, const struct redis_key *key,
		     const struct dest *owner, enum op_access access);

/* Remember that a read of `key` needs no import. read_run.c learns this from the servers' replies
 * to a read. If `is_recorded` is true, a write needs no import either. */
void imports_remember(const struct redis_flow *f, const struct redis_key *key, bool is_recorded);

/* Start an import of `key` for `f`, or join one that is in progress. `done` is called later, once.
 * Returns true if `turn` is the leader; the caller must then move the key, and call imports_end().
 * Returns false if `turn` is a follower. */
bool imports_join(struct import_turn *turn, struct redis_flow *f, const struct redis_key *key,
		  import_done_fn done);
/* True if the leader or one of its followers has a command other than a read. */
bool imports_has_writer(const struct import_turn *turn);
/* Write the key's record again, which also releases the key. Call it after the source has deleted
 * the key, and before the client's command is sent. The reply is ignored. In a storage pool this
 * does nothing.
 *
 * The restore step has already written the record, but a cache server may have evicted that record
 * since. Another process may have dumped the key before the source deleted it. Without the record,
 * that process could restore its stale dump over the client's write. */
void imports_record_again(struct redis_flow *f);
/* End the import. The leader and its followers may be freed by this call. */
void imports_end(struct import_turn *turn, const struct import_end *end);
/* End the import because a request got no reply. `a` has the proxy's error. */
void imports_fail(struct import_turn *turn, const struct answer *a);
/* End the import with an error text for the client: "-TRYAGAIN", followed by `why` and the server's
 * reply. `how` is the result that the flows get. */
void imports_refuse(struct import_turn *turn, enum import_how how, const char *why,
		    const struct answer *a);
/* End the import after an unexpected reply from a server, normally with IMPORT_UNSURE. Some replies
 * report only a temporary problem: a cache server has evicted its mark or its records, or the
 * server's mark differs from ours. After such a reply, the flows get a result that lets them try
 * again. */
void imports_fail_by_server(struct import_turn *turn, const struct answer *a);
/* Call it between the steps of a long import, so that the import does not delay the ring change. If
 * the import has run for too long, or the configuration has changed, this function ends the import
 * with IMPORT_UNFINISHED and returns true. */
bool imports_yield(struct import_turn *turn);

/* The worker's digests of import scripts. Call it only after imports_join(). */
struct redis_digests *imports_digests(struct core *core);

/* Several flows can share one request for records (import_record.c). The flow that is about to send
 * the request stores itself in a table, so that later flows can find it and join. Returns the
 * table's entry for `owner`. Several servers may share an entry, so the caller must check that the
 * flow in the entry has the same owner. Call it only after imports_join(). */
struct redis_flow **imports_open_question(struct core *core, const struct dest *owner);

/* Call it once a second. If no pool's ring is changing, it frees the cache of completed imports. */
void imports_trim(struct core *core);
void imports_free(struct core *core);

#endif
