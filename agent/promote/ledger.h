/* ledger.h - the coordinator's hold on pools/P/primaries.
 *
 * A coordinator first takes the node: it reads it, has its leadership confirmed, and writes it back
 * with its own token. A write that its predecessor had prepared then fails. From there on it writes
 * by compare-and-set, one write at a time, with all the changes that have come up meanwhile.
 *
 * If a write fails, or another writer shows, the ledger is lost, and takes the node again. If the
 * serial is lower than one that this agent has seen, the tree comes from a backup, and all records
 * become doubted.
 *
 * Threads:   the loop's. Callbacks never come from within a call.
 * Ownership: the store, the leadership and the memory are borrowed. Free the ledger after the
 * store. Errors:    ledger_problem() says why the node cannot be taken.
 */
#ifndef TWINRING_AGENT_PROMOTE_LEDGER_H
#define TWINRING_AGENT_PROMOTE_LEDGER_H

#include "agent/promote/copy_link.h"
#include "agent/promote/serial_memory.h"

struct ledger_events {
	void (*on_taken)(void *ctx);
	/* All changes so far are in the tree. */
	void (*on_written)(void *ctx);
	/* What was decided by the records counts no longer. Also when the problem changes. */
	void (*on_lost)(void *ctx);
	void *ctx;
};

struct ledger_home {
	struct io_loop *loop;
	struct store *store;
	const struct leadership *leadership;
	const struct serial_memory *serials;
	const char *cluster; /* the lineage; its text may change */
};

struct ledger;

struct ledger *ledger_new(const struct ledger_home *home, const char *pool,
			  const struct ledger_events *events);
/* Take the node, unless that is done or under way. */
void ledger_open(struct ledger *l);
/* Let go of the node, and of changes that are not written. No callback follows. */
void ledger_close(struct ledger *l);
/* The node has changed, perhaps by our own write. */
void ledger_check(struct ledger *l);
/* What is in the tree; NULL: the node is not taken. */
const struct primaries *ledger_records(const struct ledger *l);
/* Change the record of `server`; NULL deletes it. The node is taken. */
void ledger_change(struct ledger *l, const char *server, const struct primary_record *record);
/* True while a change is not in the tree yet. */
bool ledger_is_writing(const struct ledger *l);
/* NULL: there is none. */
const char *ledger_problem(const struct ledger *l);
/* Sets *l to NULL; does nothing for NULL. */
void ledger_free(struct ledger **l);

#endif
