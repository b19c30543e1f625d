/* results.h - builds the reply to EXEC where the servers have not run exactly what the client
 * queued.
 *
 * In a database that is a key prefix, the prefix is removed from the keys in the results.
 *
 * A transaction may be *spread*: MSET, MGET, DEL and similar commands become one command for each
 * key, so that each can run on its own server. Their results are joined again.
 *
 * Some commands are rewritten, and the proxy runs its own commands only after EXEC has succeeded:
 * queued_forms.h.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_RESULTS_H
#define TWINRING_PROXY_REDIS_TRANSACTION_RESULTS_H

#include "proxy/session/client_state.h"

/* Write the transaction `text` with one command for each key of MSET and similar commands. `out`
 * stays empty if the pool no longer allows one of the commands. */
void client_spread_transaction(struct core *core, const struct codec_limits *limits,
			       struct slice text, struct scratch *out);
/* Call it before EXEC is sent. `text` has MULTI and the commands, as they were queued. */
void client_expect_results(struct request *req, const struct route *entry, struct slice text,
			   bool is_spread);
/* Give the client the answer to EXEC. */
void client_tell_results(struct request *req, const struct answer *a);

#endif
