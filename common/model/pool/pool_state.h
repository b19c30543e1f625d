/* pool_state.h - the current state of a pool: ring, ejected servers, transition (pools/P/state).
 *
 * The coordinator writes the state with compare-and-set, and every agent follows it. Of two states
 * of one lineage the one with the higher (epoch, step) is the later one; the order in which they
 * were read does not matter.
 *
 * Threads:   none shared; the functions are pure.
 * Ownership: a state owns its texts until pool_state_fini().
 * Errors:    ERR_INVALID, with a JSON path and a reason.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_POOL_STATE_H
#define TWINRING_COMMON_MODEL_POOL_POOL_STATE_H

#include <jansson.h>

#include "common/base/err.h"
#include "common/base/scratch.h"
#include "common/model/pool/topology.h"
#include "common/model/pool/transition.h"
#define POOL_STATE_BYTES_MAX 2048

/* The highest format that this program knows. A coordinator must not write a state that has a
 * higher format: it would drop fields that it does not know. Agents may follow such a state. */
enum { POOL_STATE_FORMAT = 5 };

enum { STALE_DATA_MAX = 128, UNSWEPT_MAX = 256 };

/* One ejected server. */
struct ejection {
	char *server;	   /* its name in the ring: see lost_entry()         */
	uint64_t since_ms; /* Unix time, for people only; 0: not said        */
	char *why;	   /* for people; NULL: not said                     */
	bool held;	   /* no other server may take its keys yet          */
	bool returning;	   /* the transition leads to a ring that has it     */
};

/* A transition that has not ended. pool_state.ring is the old ring until then. */
struct state_transition {
	struct transition_rules rules;
	char next[65]; /* name of the other ring's body; `ring` itself when servers return   */
	bool dirty;    /* the phase dual has begun: new owners may have new values       */
	bool back;     /* it goes back to the old ring                                */
	bool paused;   /* by an operator                                              */
};

struct pool_state {
	char *lineage;	/* of the cluster that the numbers belong to, not empty */
	uint64_t epoch; /* of the latest transition                             */
	uint32_t step;	/* within the epoch                                     */
	char ring[65];	/* name of the ring's body                              */
	struct ejection *ejected;
	uint32_t ejected_count;
	uint64_t spec_version; /* modification id of the spec that was taken up last; 0: none  */
	uint32_t lease_ms;     /* 0: strict                                     */
	struct state_transition *transition; /* owned; NULL: stable              */
	/* Since format 2; the defaults stand for states that older programs wrote. */
	uint32_t format;
	uint64_t ring_epoch; /* epoch of the latest transition that was begun, or of the latest
			      * change at once that gave keys to other servers. Servers of a store
			      * carry it in their label. Default: epoch                          */
	char policy[65];     /* name of the node below pools/P/policies that holds the whole spec
			      * as it was taken up; "": not known                                */
	char undone[17];     /* label_ring() of a ring that was wanted and aborted, or that comes
			      * from a tree older than what is in force; "": none                */
	char spec_sum[17];   /* of the text of the spec that was taken up last: in a copied tree
			      * modification ids mean nothing; "": not known                     */
	char stale_data[STALE_DATA_MAX + 1]; /* see pool_state_doubt(); "": nothing  */
	/* A store whose servers have all been given their label. */
	bool labelled;
	/* Since format 3. */
	char unswept[UNSWEPT_MAX + 1]; /* see pool_state_add_unswept(); "": no server */
	/* All old copies are of keys of the servers in verdict_regained(). */
	bool unswept_by_returns;
	/* Since format 4. */
	bool replicas; /* one of its rings has settings for replicas */
	/* Since format 8. */
	uint32_t fenced_database; /* no proxy may use it, as it is being split off; 0: none */
};

/* ERR_INVALID with a JSON path in *where_out (may be NULL) for anything that is not a whole state
 * of at most POOL_STATE_BYTES_MAX bytes; *out is then empty. Unknown keys are ignored. */
enum err pool_state_parse(struct slice text, struct pool_state *out, struct err_at *where_out);

/* Write the state over *out. If it is longer than POOL_STATE_BYTES_MAX, the reasons of the
 * ejections are left out, then their times, and then all servers count as unswept if any is.
 * ERR_INVALID: it is still too long, so the pool cannot eject one more server. */
enum err pool_state_print(const struct pool_state *s, struct scratch *out);
/* By how many bytes the shortest form of the state may still grow. */
size_t pool_state_room(const struct pool_state *s);

enum pool_state_order {
	POOL_STATE_FOREIGN, /* another lineage: neither is later           */
	POOL_STATE_LOWER,   /* `a` is earlier than `b`                     */
	POOL_STATE_EQUAL,   /* same epoch and step, whatever else differs  */
	POOL_STATE_HIGHER,
};

enum pool_state_order pool_state_compare(const struct pool_state *a, const struct pool_state *b);

/* The step of the latest change of the ring. Labels and proxies compare it after ring_epoch.
 * UINT32_MAX: the change is over, because a later epoch has begun. */
uint32_t pool_state_ring_step(const struct pool_state *s);

/* NULL when the server is not ejected. */
const struct ejection *pool_state_ejection(const struct pool_state *s, const char *server);

void pool_state_set_lineage(struct pool_state *s, const char *lineage);
/* `why` may be NULL. A server that is ejected already keeps its entry. */
void pool_state_eject(struct pool_state *s, const char *server, uint64_t since_ms, const char *why);
/* Begin a transition to the ring `next`, with all slices in `phase`. */
void pool_state_begin_transition(struct pool_state *s, const char *next, enum phase phase);
/* Does nothing when there is no transition. */
void pool_state_end_transition(struct pool_state *s);
/* Does the transition bring ejected servers back into the ring? */
bool pool_state_is_returning(const struct pool_state *s);
/* Is the server not ejected, or on its way back? */
bool pool_state_serves(const struct pool_state *s, const char *server);
/* Do the keys of some ejected server fail for now? */
bool pool_state_holds_keys(const struct pool_state *s);
/* End the ejection of this server, if there is one. */
void pool_state_restore(struct pool_state *s, const char *server);

/* An operator said that this server, at this address, has its data already (has_data in the spec).
 * Since then other servers may have taken writes that this one does not have. pool_state_doubt()
 * notes that the operator's word is no longer true; pool_state_doubts() asks for it. If there are
 * too many notes for the state, all such words count as no longer true. */
void pool_state_doubt(struct pool_state *s, const struct server_spec *box);
bool pool_state_doubts(const struct pool_state *s, const struct server_spec *box);

/* A server of a cache is unswept while it may have old copies of keys that other servers own: a
 * transition has ended before its sweep, or a server has returned without one. Such a server must
 * not get keys back. The state knows it by its address. If there are too many for the state, all
 * servers count as unswept. */
void pool_state_add_unswept(struct pool_state *s, const struct server_spec *server);
bool pool_state_is_unswept(const struct pool_state *s, const struct server_spec *server);

/* A deep copy. What *to had is not freed. */
void pool_state_copy(struct pool_state *to, const struct pool_state *from);
/* Free what the state owns, and leave an empty one. */
void pool_state_fini(struct pool_state *s);

/* One pool as an agent has read it from the tree. */
struct tree_pool {
	const char *name;
	const struct pool_state *state;
	const struct pool_spec *pool; /* of the body that state->ring names                       */
	const struct pool_spec *next; /* of the body that state->transition names; NULL without   */
};

/* The ejection of server `s` of either ring, or NULL. `ring` is the ring in force. `in_next`: `s`
 * is in the next ring, where servers that return are no longer ejected. */
const struct ejection *tree_server_ejection(const struct pool_state *state,
					    const struct pool_spec *ring,
					    const struct server_spec *s, bool in_next);
/* A copy of `pool`, which is either ring, with its servers ejected and held as the state says. */
struct topology *tree_ring_copy(const struct pool_state *state, const struct pool_spec *ring,
				const struct pool_spec *pool, bool in_next);

/* What `spec_sum` is for a spec with this text. */
enum { SPEC_SUM_SIZE = 17 };
void pool_state_spec_sum(struct slice text, char sum_out[SPEC_SUM_SIZE]);

#endif
