/* imports.h - the imports of one worker: those in progress, and some completed ones.
 *
 * Threads:   the worker's own.
 * Ownership: core.flows.imports, made with the first import.
 * Errors:    struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORTS_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORTS_H

#include "common/proto/redis/redis_digest.h"
#include "proxy/routes/moving/redis_flow.h"

/* May a command with this access run at the owner without an import: is it known that the source
 * does not have the key, or any key of the tag, and will not before the next mark? */
bool imports_is_done(struct core *core, const struct transition *t, const struct redis_key *key,
		     const struct dest *owner, enum op_access access);

/* A run of reads has found that a key of `f` needs no import. `is_recorded`: nor does it for a
 * write. */
void imports_remember(const struct redis_flow *f, const struct redis_key *key, bool is_recorded);

/* `f` needs `key` at its owner; `done` is called later, once. True: `turn` leads this import, and
 * ends it with imports_end(). False: it follows another flow. */
bool imports_join(struct import_turn *turn, struct redis_flow *f, const struct redis_key *key,
		  import_done_fn done);
/* Does the leader or one of its followers do more than read? */
bool imports_has_writer(const struct import_turn *turn);
/* Call it after the source has deleted the flow's key, and before the client's command. A cache may
 * have lost the key's record since the restore, and another process may have dumped the key under
 * the new id of the records. This also releases the key. The reply is ignored. */
void imports_record_again(struct redis_flow *f);
/* The leader and its followers may be gone afterwards. */
void imports_end(struct import_turn *turn, const struct import_end *end);
/* End with an error of the proxy. */
void imports_fail(struct import_turn *turn, const struct answer *a);
/* End with "-TRYAGAIN", `why` and what the server said. `how`: IMPORT_STAYS or IMPORT_UNSURE. */
void imports_refuse(struct import_turn *turn, enum import_how how, const char *why,
		    const struct answer *a);
/* Like imports_refuse() with IMPORT_UNSURE, for an unexpected answer. If a cache has only evicted
 * one of our own keys, the flow retries. */
void imports_fail_by_server(struct import_turn *turn, const struct answer *a);
/* A flow that imports for long would hold up the next step of the transition. True: the import
 * was ended with IMPORT_UNFINISHED. */
bool imports_yield(struct import_turn *turn);

/* At the worker's end. */
/* The worker's digests of import scripts. Only after imports_join(). */
struct redis_digests *imports_digests(struct core *core);

/* Where import_record.c records the flow that is about to ask `owner`. Several servers may share
 * the place. Only after imports_join(). */
struct redis_flow **imports_open_question(struct core *core, const struct dest *owner);

/* Once a second: forget which keys have moved, if no ring changes any more. */
void imports_trim(struct core *core);
void imports_free(struct core *core);

#endif
