/* label.h - the label of a store's server: which pool it belongs to, and which ring was last in
 * force.
 *
 * The label is the string key REDIS_LABEL_KEY on every Redis server of a pool with `mode:
 * storage`:
 *
 *	{"cluster": LINEAGE, "pool": "store", "server": "s0", "epoch": 17, "step": 4,
 *	 "ring": "9f3c..."}
 *
 * The coordinator writes it before the first key moves, and again when the new ring is in force.
 * Proxies read it when they connect: a proxy with an old topology notices before it serves a key.
 * A replica has the label of its master, which proves whose data it has.
 *
 * The label of a server with replicas also has "term" and "process". The primary is the master
 * whose label has the highest term, and its own run_id as process.
 *
 * Threads:   none shared; the functions are pure.
 * Ownership: all texts are inside struct label.
 * Errors:    a text that is no label returns false.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_LABEL_H
#define TWINRING_COMMON_MODEL_POOL_LABEL_H

#include "common/base/list.h"
#include "common/base/scratch.h"
#include "common/base/slice.h"
#include "common/model/pool/own_names.h"
#include "common/model/pool/topology.h"

enum { LABEL_RING_CHARS = 16, LABEL_NAME_MAX = 256, LABEL_PROCESS_MAX = 64 };

/* A coordinator makes proxies read a new label by closing their connections. Where a server refuses
 * CLIENT KILL, proxies read the label again before a request if they have not for this long, and
 * the coordinator waits for longer than this. */
enum { LABEL_REREAD_MS = 50 };

struct label {
	char cluster[LABEL_NAME_MAX]; /* lineage of the tree                                   */
	char pool[LABEL_NAME_MAX];
	char server[LABEL_NAME_MAX];	 /* name in the ring                                   */
	uint64_t epoch;			 /* the pool's ring_epoch: see pool_state.h ...        */
	uint32_t step;			 /* ... and ring_step, when the label was written      */
	char ring[LABEL_RING_CHARS + 1]; /* label_ring() of the ring in force; "": keys move   */
	/* Only for a server with replicas; else 0 and "". */
	uint64_t term;			 /* grows with each promotion */
	char process[LABEL_PROCESS_MAX]; /* run_id of the Redis that is the primary in this term */
	/* The last term that may have begun without acknowledged writes: after a forced promotion,
	 * or a restart of the primary. A transition pauses when this changes. */
	uint64_t intact_since;
	/* After a planned promotion: this primary has every write that the process `heir_of` ran
	 * from term `heir_since` until this term, also the unconfirmed ones. Else "" and 0. */
	char heir_of[LABEL_PROCESS_MAX];
	uint64_t heir_since;
};

/* The identity of a ring. Two pools have the same one if every key has the same server, address and
 * database in both. The addresses of a server with replicas do not count. `ring` is built from
 * `pool`. */
void label_ring(const struct pool_spec *pool, const struct ring *ring,
		char out[LABEL_RING_CHARS + 1]);
/* The same, with the ring that pool_ring_build() makes; "": none can be made of this pool. */
void pool_label_ring(const struct pool_spec *pool, char out[LABEL_RING_CHARS + 1]);

/* False: not a label. Unknown members are ignored. */
bool label_parse(struct slice text, struct label *out);
void label_print(const struct label *l, struct scratch *out);

/* <0, 0, >0: compare the label's (epoch, step) with these. */
int label_compare(const struct label *l, uint64_t epoch, uint32_t step);

/* One server of the pool has this label: may the proxy still serve the pool by its topology? False:
 * the label names a later ring, or a later step of its change. The proxy must then serve no key of
 * the pool, on no server, because a server that was away still has an old label. `cluster`: the
 * topology's lineage, "" for pools from a file. `ring`: from label_ring(). tests/model shows that
 * each condition is needed. */
bool label_allows(const struct label *l, const char *cluster, const struct pool_spec *pool,
		  const char *ring);

/* --- what a pool's servers have said ------------------------------------------------------- */

/* One server whose label is newer than our topology stops the whole pool: other servers may have
 * been away when the ring changed, and still have an old label or none. A newer topology ends this,
 * or another label of that server. A label that is gone does not: the server has lost its data.
 *
 * One thread. labels_clear() frees what is remembered. */

struct told_label {
	LIST_ENTRY(told_label) list;
	char pool[LABEL_NAME_MAX], server[LABEL_NAME_MAX]; /* by our topology */
	struct label label;
};

struct told_labels {
	LIST_HEAD(, told_label) list;
};

/* Remember `t`, which is malloc()ed and taken, in place of what that server said before. true: it
 * says something else now. */
bool labels_take(struct told_labels *l, struct told_label *t);
/* May the pool be served, by all that its servers have said? See label_allows(). */
bool labels_allow(const struct told_labels *l, const char *cluster, const struct pool_spec *pool,
		  const char *ring);
/* Forget all. */
void labels_clear(struct told_labels *l);

#endif
