/* queued.h - the commands that a client has queued since MULTI.
 *
 * Threads:   the worker's own.
 * Ownership: the client owns its transaction until client_end_transaction().
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_QUEUED_H
#define TWINRING_PROXY_REDIS_TRANSACTION_QUEUED_H

#include "proxy/session/client_state.h"

/* The commands wait here until EXEC, and are then sent as one request: MULTI, all commands, EXEC.
 * So the connection to the server can be shared, and nothing is sent for a transaction that is
 * discarded. */

struct transaction {
	struct buf *text; /* MULTI, and the commands as the client has sent them */
	uint32_t commands, keys;
	bool spoiled;	/* a command was refused, so the transaction must not run */
	bool for_all;	/* some command is for all servers of the pool */
	bool splits;	/* some command, such as MSET, can be split into one command per key */
	bool announces; /* some command, such as LPUSH, can wake other clients (late_parts.h) */
	bool has_forms; /* some command needs rewriting, or runs in the proxy (queued_forms.h) */
	bool selects;	/* some command is SELECT (server_database.h) */
	bool names_databases; /* command_names_database() is true for some command */
	/* The next fields are for a Redis Cluster, in which the channel of SPUBLISH counts as a
	 * key. */
	uint16_t slot; /* 1 + the slot of the first key, or 0 if there is no key */
	bool has_other_slot, has_shard_channel;
	/* The commands after rewriting (queued_forms.h). It is set at EXEC, if some command needs
	 * rewriting. */
	struct scratch edited;
	/* The commands after MSET and similar ones were split into one command per key
	 * (client_spread_transaction()). It is set at EXEC, if that split is needed. */
	struct scratch spread;
};

/* Returns the client's transaction. Begins one if there is none. */
struct transaction *transaction_of(struct client_conn *c);
void transaction_add_text(struct transaction *t, struct slice s);
/* Make the client's open transaction, if any, fail at EXEC. Call it when one of the client's
 * requests is refused, or cannot be parsed. */
void client_spoil_transaction(struct client_conn *c);
/* Forget all that was queued. */
void client_end_transaction(struct client_conn *c);

/* True if a queued command names this database, which must not be the client's own. */
bool transaction_names_database(struct client_conn *c, const struct route *entry, uint64_t number);

/* True if each server runs its own part of a transaction without WATCH. */
bool transaction_splits_unwatched(const struct route *entry);
/* The same for this client's transaction, which may have watched keys. */
bool transaction_runs_per_server(const struct client_conn *c, const struct route *entry);
/* True if the transaction `text` can be split between servers. For that, the keys of each command
 * must all be on one server. During a transition (a ring change), a command also qualifies if all
 * its keys are moving to the same server. */
bool transaction_may_part(struct core *core, const struct route *entry, struct slice text);
/* Returns the client's commands in the form in which servers get them. The result is valid as long
 * as the transaction. */
struct slice transaction_text_to_run(struct client_conn *c, const struct route *entry);
/* Call it before EXEC is sent as `req`. It prepares the translation of the results for the client
 * (results.h). */
void transaction_expect_results(struct request *req, const struct route *entry,
				const struct transaction *t);
/* Returns the error reply for a transaction whose keys are on different servers. */
struct slice transaction_cross_slot(const struct server_pool *pool);
/* The same after WATCH. */
struct slice transaction_watched_cross_slot(const struct server_pool *pool);

#endif
