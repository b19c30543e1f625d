/* imports.h - the imports of one worker: those in progress, and a cache of completed ones.
 * redis_flow.h defines the terms.
 *
 * Threads:   the worker's own.
 * Ownership: core.flows.imports, made with the first import.
 * Errors:    struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORTS_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORTS_H

#include "common/proto/redis/redis_digest.h"
#include "proxy/routes/moving/redis_flow.h"

/* True if a command with this access may run at the owner without an import. That requires knowing
 * that the source does not have the key (or any key of the tag), and cannot get it until the mark
 * changes. */
bool imports_is_done(struct core *core, const struct transition *t, const struct redis_key *key,
		     const struct dest *owner, enum op_access access);

/* Remember that read_run.h has found that a key of `f` needs no import for a read. With
 * `is_recorded`, it needs none for a write either. */
void imports_remember(const struct redis_flow *f, const struct redis_key *key, bool is_recorded);

/* `f` needs `key` at its owner. `done` is called later, once. Returns true if `turn` leads this
 * import, and must end it with imports_end(). Returns false if it waits for another flow's
 * import. */
bool imports_join(struct import_turn *turn, struct redis_flow *f, const struct redis_key *key,
		  import_done_fn done);
/* True if the leader or one of its followers does more than read. */
bool imports_has_writer(const struct import_turn *turn);
/* Write the key's record again, which also releases the key. Call it after the source has deleted
 * the flow's key, and before the client's command. A cache may have evicted its records since the
 * restore, and another process may have dumped the key after that. Without the record, that process
 * could restore a stale value. The reply is ignored. */
void imports_record_again(struct redis_flow *f);
/* End the import. The leader and its followers may be freed by this call. */
void imports_end(struct import_turn *turn, const struct import_end *end);
/* End with an error of the proxy. */
void imports_fail(struct import_turn *turn, const struct answer *a);
/* End with "-TRYAGAIN", followed by `why` and the server's reply. `how` is IMPORT_STAYS or
 * IMPORT_UNSURE. */
void imports_refuse(struct import_turn *turn, enum import_how how, const char *why,
		    const struct answer *a);
/* Like imports_refuse() with IMPORT_UNSURE, for an unexpected answer. If a cache has only evicted
 * one of our own keys, the flow retries. */
void imports_fail_by_server(struct import_turn *turn, const struct answer *a);
/* Returns true if the import has run for too long, and has been ended with IMPORT_UNFINISHED. A
 * long import would delay the next step of the transition. */
bool imports_yield(struct import_turn *turn);

/* The worker's digests of import scripts. Call it only after imports_join(). */
struct redis_digests *imports_digests(struct core *core);

/* Returns the slot in which import_record.c keeps the flow that is about to ask `owner`. Several
 * servers may share a slot. Call it only after imports_join(). */
struct redis_flow **imports_open_question(struct core *core, const struct dest *owner);

/* Call it once a second. Forgets which keys have moved, once no ring is changing any more. */
void imports_trim(struct core *core);
void imports_free(struct core *core);

#endif
