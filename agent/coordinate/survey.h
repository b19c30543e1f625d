/* survey.h - facts about the servers of a transition: which ones answer, whose data each has, how
 * well it keeps them, and whether it was restarted since.
 *
 * For Redis. A server is an address: one that is in both rings is asked once. Then each server that
 * only the next ring has is tested: can it read what the others write?
 *
 * Threads:   the loop's; nothing blocks. `done` is called once, later, and may free the survey.
 * Ownership: the pools are borrowed for the call. The facts are the survey's.
 * Errors:    a server that does not answer is a fact like others.
 */
#ifndef TWINRING_AGENT_COORDINATE_SURVEY_H
#define TWINRING_AGENT_COORDINATE_SURVEY_H

#include <jansson.h>

#include "agent/server/probe.h"
#include "agent/server/server_label.h"
#include "common/model/label.h"
#include "common/model/pool_state.h"
#include "common/model/topology.h"
#include "common/net/io.h"

enum persistence { PERSISTENCE_UNKNOWN, PERSISTENCE_NONE, PERSISTENCE_SOME };

struct surveyed {
	char *name; /* in the next ring if it is there, else in the ring in force */
	char *host;
	uint16_t port;
	bool is_source, is_target; /* in the ring in force; in the next one */
	bool answers;
	char why[200]; /* why it does not answer, or cannot read what others write */
	char run_id[48], version[24], policy[32];
	char master[100];		     /* host:port; "": it is a master */
	struct replication_position copied;  /* from its former master, when it was promoted */
	struct replication_position written; /* when the restart watch last reached it       */
	enum persistence persistence;
	int64_t clock_ms; /* its clock is so much ahead of ours */
	uint64_t keys;	  /* without those that begin with "twinring:" */
	bool reads_dumps; /* also when that was not tested */
	bool has_label;
	struct label label;
};

struct restart_watch;
struct survey;

typedef void (*survey_fn)(void *ctx, const struct surveyed *servers, uint32_t count);

/* Lost servers (see `rules`) are not asked, and not in the result. */
struct survey *survey_new(struct io_loop *l, const struct pool_spec *ring,
			  const struct pool_spec *next, const struct transition_rules *rules,
			  const struct restart_watch *watch, survey_fn done, void *ctx);
/* Sets *s to NULL; NULL is a no-op. */
void survey_free(struct survey **s);

/* --- may the keys of a store move to the servers of its next ring? ------------------------- */

/* A target must keep keys as well as their source did: write to disk, evict nothing, be a master,
 * read what the source writes. Every source must answer, or be given up by an operator, or have its
 * data at the new address of its name already, as a promoted replica has. The last is true when an
 * operator says so, unless the new server is empty or a copy of another one. It is also true when
 * the old server does not answer, and the new one has its label and every write that the old one
 * had when it last answered.
 *
 * Pure. Ownership: all is borrowed for the call; has_data of the answer is the caller's. */

struct target_question {
	const struct surveyed *servers;
	uint32_t count;
	const struct pool_spec *ring, *next;
	const struct pool_state *state;	 /* in transition, no key has moved yet */
	const struct label_order *order; /* the labels that the servers are to get */
	/* What operators say. has_data: names of servers that have their data at the new address
	 * already. had_data: the same, but said before the latest transition ended: the old server
	 * may have taken writes since. discard: see struct mover_plan. accept_worse: targets need
	 * not keep keys as well. */
	const json_t *has_data, *had_data, *discard;
	bool accept_worse;
};

struct target_answer {
	bool ok;
	char why[400];	  /* the first reason against it */
	bool by_label;	  /* some of `has_data` is known from labels, not from an operator */
	json_t *has_data; /* names of servers whose data are at the new address, so that the old
			   * ones count as lost for this transition */
	char notes[400];  /* good to know, but no reason against it; "": none */
};

void target_check(const struct target_question *q, struct target_answer *out);

/* --- was a server restarted while keys move? ----------------------------------------------- */

/* Each server is asked every few seconds which process it is. The first answer is what later ones
 * are compared with: a successor of a dead coordinator begins anew, which is why Redis also keeps a
 * mark of its own. The servers of a store are also asked how far they have written, even while no
 * keys move: that shows later whether a promoted replica is up to date.
 *
 * Threads: the loop's; on_restart comes from the loop. Ownership: pools are borrowed for the call.
 */

struct restart_watch *
restart_watch_new(struct io_loop *l,
		  void (*on_restart)(void *ctx, const char *server, const char *why), void *ctx);
/* Watch the servers of both rings, but for those that are out or lost, and no others. Cheap when
 * they are the same as before. Without a transition `next` is `ring`. */
void restart_watch_set(struct restart_watch *w, const struct pool_state *state,
		       const struct pool_spec *ring, const struct pool_spec *next);
/* Has each server answered or failed to, when asked since then (clock_now_us())? False: they are
 * asked now, come back soon. */
bool restart_watch_asked_since(struct restart_watch *w, uint64_t since_us);
/* An operator has accepted all restarts so far. */
void restart_watch_forget(struct restart_watch *w);
/* Sets *w to NULL; NULL is a no-op. */
void restart_watch_free(struct restart_watch **w);

#endif
