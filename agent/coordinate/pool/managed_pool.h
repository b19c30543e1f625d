/* managed_pool.h - one pool as the coordinator reads it from the tree, and the one way to write its
 * state.
 *
 * The parts of the coordinator (options, barrier, ejector, walker) each keep what they know of a
 * pool in a struct that only their own file defines. The managed pool carries the pointers, so that
 * a part is called with the pool alone. A part calls only those before it in this list, and none
 * calls the coordinator.
 *
 * Threads:   the agent's loop.
 * Ownership: the coordinator owns all pools. Only managed_pool.c writes their fields, but for those
 *            that say otherwise.
 * Errors:    a state that cannot be followed becomes the pool's `problem`, which an operator has to
 *            solve. A write that fails is undone by forgetting: the next pass decides anew.
 */
#ifndef TWINRING_AGENT_COORDINATE_POOL_MANAGED_POOL_H
#define TWINRING_AGENT_COORDINATE_POOL_MANAGED_POOL_H

#include "agent/view/older_host.h"
#include "agent/coordinate/pool/address_set.h"
#include "agent/health/members.h"
#include "agent/promote/replica_link.h"
#include "agent/promote/serial_memory.h"
#include "agent/store/chain.h"
#include "agent/store/mirror.h"
#include "common/base/err.h"
#include "common/model/pool/diagnosis.h"
#include "common/model/pool/label.h"
#include "common/model/pool/pool_state.h"
#include "common/net/io.h"

struct managed_pool;

/* A pool as this agent itself has it in force, from the tree or from its disk. */
struct coordinator_view {
	const char *lineage;
	uint64_t epoch;	     /* a tree with a lower one was restored from a backup, or made anew */
	const char *problem; /* why the agent does not follow the tree's state; NULL: it does */
	uint32_t step;
};

struct coordinator_events {
	/* A decision was written: for webhooks and counters. `server` may be NULL. */
	void (*on_decision)(void *ctx, const char *what, const char *pool, const char *server,
			    const char *why);
	/* What this agent itself has in force; false: it does not know the pool. May be NULL. */
	bool (*in_force)(void *ctx, const char *pool, struct coordinator_view *out);
	/* See warmth_percent(). The proxies of this agent are a sample of all: a key moves for all
	 * of them at once, and so no other agent has to write counters to the store. May be NULL.
	 */
	int (*hit_percent)(void *ctx, const char *pool);
	/* Some state may only be written by a newer program, or the store refuses this agent: let
	 * another agent be elected. May be NULL. */
	void (*stand_back)(void *ctx);
	void *ctx;
	const struct serial_memory *serials; /* may be NULL */
};

/* --- what all pools of a coordinator share ------------------------------------------------- */

struct coordinator_times {
	uint32_t ring_grace_ms; /* a ring body is deleted when no state has named it for so long */
	uint32_t deregister_after_ms; /* and an agent is deregistered after so long a silence; 0:
				       * never */
	uint32_t lease_ms;	      /* the longest lease that agents give while no keys move */
};

struct coordination {
	struct io_loop *loop;
	struct store *store;
	struct mirror *mirror;
	char *agent_id; /* ours */
	struct coordinator_events events;
	struct coordinator_times times;
	struct managed_pool *pools; /* a list */
	void (*on_write_failed)(struct managed_pool *mp);
	struct silent_agent *silent; /* barrier.c: registered agents without a session */
	bool deregistering;	     /* barrier.c: one of them is being deregistered   */
	bool is_wish_stuck;	     /* the store has refused the last delete of a wish */
	/* Written by the coordinator. */
	bool elected, connected;
	char lineage[64];
	uint64_t epoch_floor; /* an operator says that there have been epochs up to this one */
	bool outdated;	      /* some state may only be written by a newer program           */
	struct older_host older_host; /* among the registered hosts; valid with knows_releases */
	bool knows_releases;
	json_t *route_uses;    /* routes_find_uses() of the tree's routes; spec_defaults.c alone */
	int64_t route_uses_id; /* the modification id of those routes */
	uint64_t pass_count;
	struct managed_pool *passing; /* whose turn it is in this pass; or NULL */
	/* managed_pool.c alone. */
	uint64_t refused_us, last_refused_us; /* the first and last of a row of refused states */
	uint64_t all_due_us; /* every pool gets a turn then; 0: nobody has asked for that */
	void (*pass)(void *ctx);
	void *pass_ctx;
	struct io_timer pass_timer;
	uint64_t pass_due_us;
	uint64_t log_count; /* decisions written to the log */
	struct io_timer confirm_timer;
	bool confirming; /* a sync is under way; times by clock_boot_us() */
	uint64_t asked_us, confirmed_us, confirm_until_us;
	struct leadership leadership; /* for the promoters */
};

/* `pass` is called when a pass is due. The fields down to on_write_failed are set before. */
void coordination_init(struct coordination *c, void (*pass)(void *ctx), void *ctx);
void coordination_fini(struct coordination *c);
void coordination_elect(struct coordination *c, bool elected);
/* Run a pass in so many milliseconds, or sooner. During a pool's turn that is for this pool, else
 * for all: managed_pool_run_in() costs less. */
void coordination_run_in(struct coordination *c, uint64_t in_ms);
/* Like coordination_run_in(), but pools at rest stay at rest. Any pass cancels the request. */
void coordination_pass_in(struct coordination *c, uint64_t in_ms);
/* At the start of a pass: hand the wishes for all pools that are due to each pool. */
void coordination_begin_pass(struct coordination *c);
/* At its end: set the timer for the next pool that wants a turn. */
void coordination_end_pass(struct coordination *c);
/* For how long the store has refused to write states, for lack of permission; 0: it has not. */
uint64_t coordination_refused_ms(const struct coordination *c);
/* Does this agent certainly still lead? False also when that has not been confirmed of late, so
 * call coordination_confirm_leadership() first, and come back. */
bool coordination_leads(const struct coordination *c);
/* Ask the store again and again, for the next minute. */
void coordination_confirm_leadership(struct coordination *c);

/* --- one pool ------------------------------------------------------------------------------ */

struct spec_loss {
	uint64_t missing_us; /* since when the spec is missing; monotonic. 0: it is not */
	bool had_spec;
	bool is_told;
};

struct managed_pool {
	struct managed_pool *next;
	struct coordination *c;
	char *name;

	/* Written by the coordinator in each pass. */
	bool has_spec;
	bool known; /* its rings, if it has any, have been read since we were elected */

	/* As read in this pass. */
	struct pool_state state;
	bool has_state;
	struct err_at problem; /* why the state cannot be followed; why[0] == 0: it can */
	bool behind;	       /* our own agent has a later state in force              */
	uint64_t epoch_floor;  /* the highest epoch that there has been: agents never go back */
	struct topology *body; /* of the ring in force: one pool; NULL: not read            */
	struct topology *next_body; /* of the transition's other ring                       */
	char next_hex[65];	    /* its name, also after the transition                  */

	struct address_set body_addresses, next_addresses; /* of these two */

	/* Written by pool_pass.c. A pool at rest gets a turn only when it has news. */
	bool is_at_rest;
	struct mirror_notes notes; /* what its last turn has read */
	bool is_heard;		   /* all agents with a session have acknowledged its state */
	uint64_t due_us;	   /* it wants a turn then; 0: it does not */

	bool put_back; /* written by newer.c: the state is one that the tree had lost, and not every
			* agent has been heard since */
	uint64_t write_count; /* calls of managed_pool_commit() */
	bool writing;	      /* nothing else may be written until this ends */
	/* What follows a write that succeeds. Set it before managed_pool_commit(). */
	const char *failpoint_after;
	bool delete_wish_after;
	int32_t wish_version; /* of pools/P/wish as read last; below 0: there is none */

	/* Each defined in one file only; set when the coordinator adds the pool. */
	struct pool_options *options;  /* options.c */
	struct apply_spec *apply;      /* apply_spec.c */
	struct shared_servers *shared; /* shared_servers.c */
	struct barrier *barrier;       /* barrier.c */
	struct ejector *ejector;       /* ejector.c */
	struct flushing *emptyings;    /* flushing.c; a list */
	struct walker *walker;	       /* walker.c */
	struct replicas *replicas;     /* replicas.c */
	struct split *split;	       /* split/ */
	struct status_node *status;    /* pool_status.c */
	struct dns_spec *dns;	       /* dns_spec.c; NULL unless the spec has `dns` */

	json_t *notices; /* see managed_pool_notice(); ejector.c clears them. NULL: none */
	struct spec_loss spec_loss; /* written by spec_loss.c */

	/* Written by walker.c: where the other parts reach servers with replicas. May be NULL. */
	struct primary_watch *primary_watch;

	/* Written by splitter.c: this database is fenced, and its new pool has all of it. Or 0. */
	uint32_t handed_database;

	/* managed_pool.c alone. */
	char body_hex[65];    /* the name of `body` */
	char ring_id_hex[65]; /* the body that ring_id was made of */
	char ring_id[LABEL_RING_CHARS + 1];
	bool problem_told;
	uint64_t unfollowed_us; /* since when our own agent does not follow the state; 0: it does */
	uint64_t missing_us;	/* since when the state is missing; 0: it is not                  */
	struct decision *decisions;
	struct unused_body *unused_bodies;
};

/* Added to c->pools. */
struct managed_pool *managed_pool_new(struct coordination *c, const char *name);
/* NULL: no pass has seen it yet. */
struct managed_pool *managed_pool_find(const struct coordination *c, const char *name);
/* Forget what was derived from the tree, so that a successor and we start alike. */
void managed_pool_forget(struct managed_pool *mp);
/* Its parts are gone already; the list is the caller's. */
void managed_pool_free(struct managed_pool *mp);

/* Give this pool a turn in so many milliseconds, or sooner. */
void managed_pool_run_in(struct managed_pool *mp, uint64_t in_ms);
/* True if this agent has the pool's state in force, as the last turn has read it. */
bool managed_pool_is_followed(const struct managed_pool *mp);

/* --- reading ------------------------------------------------------------------------------- */

/* Read mp->state. False: it has not arrived yet, or mp->problem says what is wrong with it. */
bool managed_pool_read_state(struct managed_pool *mp, const struct mirror_node *node);
/* Learn the highest epoch that there has been, and whether our own agent follows the state. False:
 * something has not arrived yet. */
bool managed_pool_read_epoch(struct managed_pool *mp);
/* The pool by the ring in force; NULL: there is none, or it has not arrived yet. */
const struct pool_spec *managed_pool_ring(struct managed_pool *mp, bool *pending_out);
/* In a transition: read both rings. False: one has not arrived yet. */
bool managed_pool_read_rings(struct managed_pool *mp);
/* A cache has the new servers, too, once they may have keys. The rings have been read. */
struct members managed_pool_members(const struct managed_pool *mp);
/* Each of its rings has been read, or cannot be. */
bool managed_pool_knows_rings(struct managed_pool *mp);
/* pool_label_ring() of the ring in force; "": not known. */
const char *managed_pool_ring_id(struct managed_pool *mp);
/* The pool as the diagnosis of a fault needs it. It borrows `shards` and the rings. */
struct diagnosis_context managed_pool_scene(const struct managed_pool *mp,
					    struct shard_statuses shards);
/* There should be a state, or not. True once it has been missing for a while without a break. */
bool managed_pool_stays_missing(struct managed_pool *mp, bool missing);
/* Something is wrong with what is in force. It counts until the state is read again. */
void managed_pool_set_problem(struct managed_pool *mp, const char *where, const char *why);
/* Tell operators why a server stays out, or what its ejection waits for. */
void managed_pool_notice(struct managed_pool *mp, const char *server, const char *text);
/* Log and report when a problem begins or ends. */
void managed_pool_tell_problem(struct managed_pool *mp);

/* --- writing ------------------------------------------------------------------------------- */

/* Note a decision. It is logged and reported once the state is written, and dropped if that fails.
 * `server` may be NULL. */
void managed_pool_decide(struct managed_pool *mp, const char *what, const char *server,
			 const char *why);
/* Log and report now: for what is not a write of ours. */
void managed_pool_announce(struct managed_pool *mp, const char *what, const char *why);
/* The same for one server of the pool. */
void managed_pool_announce_server(struct managed_pool *mp, const char *what, const char *server,
				  const char *why);
/* The same for what concerns an agent and no pool. */
void coordination_announce(struct coordination *c, const char *what, const char *agent,
			   const char *why);
/* As managed_pool_decide(), with what it changes (spec_summary.h). Takes `change`, which may be
 * NULL.
 */
void managed_pool_decide_change(struct managed_pool *mp, const char *what, const char *why,
				char *change);
/* What the screens show of the last decision's `why`: see the manual's zookeeper-tree.md. Takes
 * `parts`. */
void managed_pool_add_parts(struct managed_pool *mp, json_t *parts);
/* Tell at once of a change that belongs to no pool. `change` is borrowed. */
void coordination_announce_change(struct coordination *c, const char *what, const char *why,
				  char *change);
/* Write into the log of decisions that the pool's spec is refused. Both texts are valid UTF-8. */
void managed_pool_log_refusal(struct managed_pool *mp, const struct err_at *at);
/* For the writes that prepare a state; end it with managed_pool_commit(). */
struct chain *managed_pool_chain(struct managed_pool *mp);
/* Write what the chain has, then the state by compare-and-set; version below 0: there is none yet.
 * The next pass sees at least this write. */
void managed_pool_commit(struct managed_pool *mp, struct chain *chain,
			 const struct pool_state *state, int32_t version);
/* Delete pools/P/wish if it still has mp->wish_version. */
void managed_pool_delete_wish(struct managed_pool *mp);
/* Delete ring bodies and policies that no state has named for ring_grace_ms. Not while a state
 * is being written. */
void managed_pool_delete_unused(struct managed_pool *mp, const struct mirror_node *state);

#endif
