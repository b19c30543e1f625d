/* reader.h - read the tree, and keep the last good topology.
 *
 * A change in the tree starts a reading of the pools that it concerns; changes that come together
 * are read together. If the state of a pool is missing, invalid, older than the one in force or of
 * another lineage, the pool stays as it was, and the problem is reported. A pool ends only when
 * removed/P exists, and is not older than the pool. If a backup brings it back in an earlier state,
 * its last state is in force again. There is one watch for each pool, however many servers it has.
 *
 * Threads:   the loop's.
 * Ownership: borrows the store. A reader_pool lasts until the next turn of the loop.
 * Errors:    reader_problem() and reader_alarm().
 */
#ifndef TWINRING_AGENT_FOLLOW_READER_H
#define TWINRING_AGENT_FOLLOW_READER_H

#include "agent/follow/pool_list.h"
#include "agent/store/store.h"
#include "common/model/pool/pool_state.h"
#include "common/model/pool/topology.h"

struct reader_events {
	/* There is a new topology; `doc` is for the proxies. `t` shares the pools that have not
	 * changed with the one before. At the start it comes from the cache, with `confirmed`
	 * false. */
	void (*on_topology)(void *ctx, const json_t *doc, const struct topology *t, bool confirmed);
	/* The pools of the tree are valid one by one, but not together. */
	void (*on_refused)(void *ctx);
	/* A reading has ended, with or without changes. */
	void (*on_read)(void *ctx);
	void *ctx;
};

struct tree_reader;

/* `cache`: the file that keeps the last good tree, or NULL; its content is in force at once.
 * reread_ms: read everything at least this often, in case a watch was lost. */
struct tree_reader *reader_new(struct io_loop *l, struct store *s, const char *cache,
			       uint32_t reread_ms, const struct reader_events *events);
/* Read the whole tree soon. */
void reader_poke(struct tree_reader *r);
/* Read soon what has changed, and the state of each pool that is in a transition. */
void reader_poke_moving(struct tree_reader *r);
/* The store says that `path` changed: read soon if it matters. */
void reader_changed(struct tree_reader *r, const char *path);
void reader_free(struct tree_reader **r);

/* Does the node removed/P remove a pool that is in this epoch? Not if it is older than the pool, as
 * in a tree from a backup. A node that names no epoch does. */
bool removal_counts(struct slice tombstone, uint64_t epoch);

uint32_t reader_pool_count(const struct tree_reader *r);
const struct reader_pool *reader_pool(const struct tree_reader *r, uint32_t i);
/* NULL: no pool of this name is in force. */
const struct reader_pool *reader_pool_named(const struct tree_reader *r, const char *name);
uint64_t reader_version(const struct tree_reader *r);
/* Why the topology in force differs from the tree; NULL: it does not, as far as we know. */
const char *reader_problem(const struct tree_reader *r);
/* The same, but only for pools that are already in force. While the store is away, the last result.
 */
const char *reader_alarm(const struct tree_reader *r);
/* Why the topology in force is not saved for the next start; NULL: it is. */
const char *reader_cache_problem(const struct tree_reader *r);
/* Did the last reading find our own lineage, and no state older than the one in force? */
bool reader_current(const struct tree_reader *r);
/* Since when reader_current() was last true, also before a restart; in ms. */
uint64_t reader_age_ms(const struct tree_reader *r);
/* When the last complete reading began, clock_now_us(); 0: none yet. */
uint64_t reader_began_us(const struct tree_reader *r);
/* Monotonic us of the last complete reading; 0: none yet. */
uint64_t reader_confirmed_us(const struct tree_reader *r);

#endif
