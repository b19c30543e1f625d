/* transition.h - a pool between two rings: what its coordinator does next.
 *
 * Pure: no I/O, no clock. All facts go in, one choice comes out: wait, and for what; the next step;
 * or the end. The facts are in the state, or any agent can find them out again, so that a successor
 * goes on where a coordinator died.
 *
 * Rules (tests/model has the proofs). Each slice of the moving keys makes one legal move per step:
 *
 *	prepare>hold  hold>dual  dual>drain                         towards the new ring
 *	drain>dual  dual>hold  hold>hold-r  hold-r>dual-r  dual-r>drain-r      and back
 *	hold>prepare  only while the slice has never been in dual
 *
 * and only when all agents that count have acknowledged the step before, with one exception: a step
 * back to the phase just left needs no acknowledgement, as all proxies are in one of the two. So
 * HOLD, in which no proxy writes, ends by itself when an agent does not follow in time; and an
 * operator can abort in PREPARE, which routes as STABLE does, while a host is silent.
 *
 * A cache stays in DUAL until its keys are moved, and in DRAIN until the old copies are swept from
 * the sources. It goes on sooner only when the job has made no progress for dual_max_ms, or when an
 * operator skips the job. That costs misses, never old values: see sweeper.h.
 *
 * Slices roll when there are many agents: at most one of them is in HOLD, and one in HOLD-R. On the
 * way forward, a slice in HOLD is one that never was in DUAL unless all that were are in HOLD.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_TRANSITION_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_TRANSITION_H

#include <stdint.h>

#include "common/model/pool/pool_state.h"
#include "common/model/pool/spec.h"
#include "common/model/pool/transition.h"

/* --- how a ring is changed, and how that begins -------------------------------------------- */

enum change_way {
	CHANGE_AT_ONCE,
	CHANGE_BY_STEPS, /* by a transition */
	CHANGE_REFUSED,
};

/* How does a pool get from the ring in force to the one that `wanted` asks for? `current`: NULL
 * when there is no ring yet. Never CHANGE_REFUSED. */
enum change_way transition_plan_change(const struct pool_spec *current, const struct spec *wanted);
/* Does any key belong to a server of another name in `to`? */
bool transition_gives_keys_away(const struct pool_spec *from, const struct pool_spec *to);
/* Does any key have another server in `to`? */
bool transition_moves_keys(const struct pool_spec *from, const struct pool_spec *to);
/* Put the first step, PREPARE, into `next`. `ring`: the one in force; `hex`: the name of the next
 * ring's body. */
void transition_begin(const struct spec *spec, const struct pool_spec *ring, const char *hex,
		      struct pool_state *next);
/* Do ejected servers of this pool come back by a transition? Then no old copy at a neighbour stays
 * in use. */
bool transition_returns_by_steps(const struct spec *options, const struct pool_spec *ring);
/* No key moves yet: requests are routed as in a stable pool. */
bool transition_is_prepared(const struct state_transition *t);
/* There is a transition, and it is past that. `t` may be NULL. */
bool transition_is_under_way(const struct state_transition *t);
/* Redis: lead from DUAL or DUAL-R through HOLD, so that the servers get a new mark. Other phases
 * stay: a new mark follows them anyway. */
void transition_renew_mark(enum phase p[TRANSITION_SLICES], bool back);

/* Add a server to `lost`, unless it is there. */
void transition_add_lost(struct transition_rules *r, const char *server);

/* --- how many moving keys do the new servers of a cache have? ------------------------------ */

/* Of the latest reads of moving keys that found something, how many did at the new server, and how
 * many only at the old one?
 *
 * Proxies report their counters about once a second. Their growth is summed up in two halves of a
 * window; the older half is dropped when the newer one is full. Times must not go back. */

enum {
	WARMTH_HALF_MS = 2500,
	WARMTH_GAP_MS = 2500, /* a proxy that was silent for longer begins anew */
	/* No read that counts is older than this. (A report does not say when in the gap before it
	 * the reads were.) */
	WARMTH_MS = 2 * WARMTH_HALF_MS + WARMTH_GAP_MS,
	WARMTH_READS_MIN = 100,
};

struct warmth;

struct warmth *warmth_new(void);
void warmth_free(struct warmth **w);
/* A proxy reports its counters of a pool. Counting begins at its first report, and again after a
 * gap, or when the counters are lower than before, as after a restart. */
void warmth_note(struct warmth *w, const char *pool, const char *proxy, uint64_t hits,
		 uint64_t misses, uint64_t now_ms);
/* So many percent of these reads found something at the new servers, rounded down; -1: there were
 * fewer than WARMTH_READS_MIN. */
int warmth_percent(struct warmth *w, const char *pool, uint64_t now_ms);

/* --- how far is it, and does it get any further? ------------------------------------------- */

struct progress_facts {
	uint64_t epoch;
	uint32_t step;
	bool back;
	unsigned jobs_done; /* bits                                                         */
	uint64_t worked;    /* keys that the jobs under way have moved or deleted           */
	uint64_t checked;   /* see struct mover_progress                                    */
	double share;	    /* of the moving keys that are where they are to go, 0..1       */
};

struct progress {
	struct progress_facts best; /* of this step; `worked`, `checked`: the last ones */
	uint32_t restarts;	    /* of a job, since a key was moved or deleted */
	uint64_t at_us;		    /* of the latest progress               */
};

/* A job that fails and begins again and again makes no progress, though it is busy: it lists the
 * same keys each time. But it may check once more what it has done before. The share never falls on
 * the way to one goal. */
void progress_note(struct progress *p, const struct progress_facts *f, uint64_t now_us);

/* What has to be done at the servers. Each job belongs to one step; a successor begins it again. */
enum transition_job {
	JOB_CHECK, /* can the targets be used, and how?                            */
	JOB_FENCE, /* a store's server is lost: stop the proxies that may not know */
	JOB_SCRUB, /* delete old copies of moving keys at the targets              */
	JOB_MARK,  /* Redis: write a new mark; close connections of dead proxies   */
	JOB_MOVE,  /* carry keys from source to target                             */
	JOB_SWEEP, /* a cache: delete what has been left at the sources            */
	TRANSITION_JOB_MAX
};

enum job_state { JOB_IDLE, JOB_RUNS, JOB_DONE, JOB_FAILED };

enum transition_wish {
	WISH_NONE,
	WISH_PAUSE,
	WISH_RESUME,
	WISH_ABORT,
	WISH_LOSE,	 /* give a server up: `newly_lost`, unless it is lost already     */
	WISH_DISCARD,	 /* what targets hold may be deleted; counts until the first HOLD */
	WISH_SKIP_MOVE,	 /* a cache in DUAL or DUAL-R: give up the keys that are not moved */
	WISH_SKIP_SWEEP, /* a cache in DRAIN or DRAIN-R: do not wait for the sweep */
	WISH_MAX
};

struct transition_facts {
	/* What the state says. */
	enum phase phases[TRANSITION_SLICES];
	bool dirty; /* some slice has been in DUAL                               */
	bool back;  /* on the way back to the old ring                           */
	bool paused;
	bool storage;	    /* no key may be lost                                        */
	bool redis;	    /* imports need a mark                                       */
	bool roll;	    /* keys change hands slice by slice                          */
	bool lost;	    /* some servers are lost                                     */
	bool one_way;	    /* see pool_change_is_one_way(); known if the old ring is wanted */
	bool first_replica; /* a server has got one, and not all agents have followed since */
	bool sweeps;	    /* the sweeper deletes what a return has left */
	bool lists_tags;    /* the keys are being listed by hash tag: see tag_list_is_behind() */
	/* What has happened. */
	bool acked;	 /* all agents that count have acknowledged this step           */
	bool was_acked;	 /* ... or had, before a host came or went */
	bool restarted;	 /* a server was restarted and may have lost keys: an operator must look */
	bool newly_lost; /* servers are to be added to `lost`: given up by an
			  * operator, or their data are at the new address already          */
	bool restored;	 /* the old ring is wanted again                             */
	enum transition_wish wish;
	enum job_state jobs[TRANSITION_JOB_MAX];
	bool cold;	 /* a memcached lacks meta commands or cas: nothing is copied */
	bool lacks_room; /* see jobs_lack_room() */
	bool keys_left;	 /* JOB_MOVE is done, but some keys had to stay at their sources */
	bool emptied;	 /* each source is swept, or was emptied: see `empty_sources` */
	bool marking; /* JOB_MARK has begun in this step: some servers may have its mark already */
	/* Time, all in ms. */
	uint64_t step_ms;    /* since this step was first seen                        */
	uint64_t acked_ms;   /* since it was acknowledged; 0: it is not               */
	uint64_t retry_ms;   /* until HOLD may be tried again                         */
	uint64_t late_ms;    /* agents need no longer than this to follow a step      */
	uint64_t stalled_ms; /* since the jobs of this step have made progress */
	uint64_t hold_max_ms, dual_max_ms, drain_min_ms;
};

enum transition_move {
	MOVE_NONE,   /* wait                                             */
	MOVE_STEP,   /* publish phases, flags                            */
	MOVE_FINISH, /* the new ring is the ring                         */
	MOVE_RETURN, /* the old ring stays                               */
};

enum transition_wait {
	WAIT_NOTHING,
	WAIT_AGENTS,
	WAIT_PAUSED,
	WAIT_CHECK,
	WAIT_SCRUB,
	WAIT_RETRY,
	WAIT_MARK,
	WAIT_MOVE,
	WAIT_DRAIN,
	WAIT_SWEEP,
	WAIT_TAGS,
	TRANSITION_WAIT_MAX
};

struct transition_choice {
	enum transition_move move;
	enum transition_wait wait; /* with MOVE_NONE */
	const char *why;	   /* with a move: static, for the log */
	bool is_usual;		   /* `why` only says that all goes as planned */
	enum phase phases[TRANSITION_SLICES];
	bool dirty, back, paused;
	bool new_mark;	    /* the mark that JOB_MARK writes comes into force    */
	bool take_lost;	    /* the newly lost servers are added to `lost`        */
	bool hold_failed;   /* HOLD took too long: try again later, not at once  */
	bool empty_sources; /* empty the sources that are not swept */
	bool wish_done;	    /* the wish is granted, or has no meaning now        */
	unsigned jobs;	    /* bits of the jobs that are to run now              */
	uint64_t again_ms;  /* decide again after so long; 0: when a fact changes */
};

void transition_decide(const struct transition_facts *f, struct transition_choice *out);

/* Is the mark that JOB_MARK writes in these phases a new one? Not for a slice that enters DUAL (or
 * DUAL-R) while others are there already: they keep theirs. */
bool transition_needs_new_mark(const enum phase phases[TRANSITION_SLICES]);

/* May a slice go from `from` to `to`? dirty: it has been in DUAL. */
bool transition_legal(enum phase from, enum phase to, bool dirty);

/* What is waited for, as in "waits for: keys to be moved": static. */
const char *transition_wait_text(enum transition_wait w);
const char *transition_job_name(enum transition_job j);
/* The phase to show for the whole pool: of those that its slices are in, the one that most needs
 * attention. */
enum phase transition_lead(const enum phase phases[TRANSITION_SLICES]);

#endif
