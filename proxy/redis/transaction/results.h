/* results.h - builds the reply to EXEC when the commands that the servers ran differ from those
 * that the client queued.
 *
 * There are three such cases:
 * - The proxy emulates the client's database by a key prefix. The prefix is removed from the keys
 *   in the results.
 * - The transaction is "spread": MSET, MGET, DEL and similar commands have become one command for
 *   each key, so that each can run on its own server. Their results are joined again.
 * - Some commands were rewritten, or are run by the proxy itself (queued_forms.h). The proxy runs
 *   its commands only after EXEC has succeeded on the servers.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_RESULTS_H
#define TWINRING_PROXY_REDIS_TRANSACTION_RESULTS_H

#include "proxy/session/client_state.h"

/* Append the transaction `text` to `out`, with MSET and similar commands split into one command for
 * each key. `out` stays empty if the pool no longer allows one of the commands. */
void client_spread_transaction(struct core *core, const struct codec_limits *limits,
			       struct slice text, struct scratch *out);
/* Call it before EXEC is sent. `text` has MULTI and the commands, as they were queued. */
void client_expect_results(struct request *req, const struct route *entry, struct slice text,
			   bool is_spread);
/* Give the client the answer to EXEC. */
void client_tell_results(struct request *req, const struct answer *a);

#endif
