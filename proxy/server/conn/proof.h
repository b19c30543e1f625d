/* proof.h - proves that a replica has all that a primary has run up to some point.
 *
 * There are two ways:
 *
 * - By *message*. Redis replicates PUBLISH and SPUBLISH in order with the writes. The worker
 * subscribes to a private channel at each listed instance, and a connection publishes the proof's
 * number after its writes. A message from a replica then shows that the replica has applied those
 * writes. Nothing blocks, and it takes half a round trip longer than the writes themselves.
 * - By WAIT, on a *side* connection to the primary. That is the slow path, for when no subscription
 *   is ready or messages are late. A WAIT proves only what had been answered before it was sent.
 *   The side connection is open only while it is used. While the first subscriptions are on their
 *   way, or the primary refuses a further connection, the caller's connection sends the WAIT.
 *
 * A message proves only its own number. Connections survive REPLICAOF, so a later message may come
 * from a history in which the earlier writes are gone. For the same reason each WAIT is followed by
 * INFO replication. A primary delivers a PUBLISH to its own subscribers at once, so a message
 * counts only if it comes from another process.
 *
 * A worker has one *prover* for each primary, which all its connections to that primary share.
 *
 * Threads:   the worker's own.
 * Ownership: the prover lives while it has references. A proof belongs to its caller.
 * Errors:    a proof that is never given has no end; the caller keeps the time.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_PROOF_H
#define TWINRING_PROXY_SERVER_CONN_PROOF_H

#include "proxy/server/conn/conn_state.h"

/* Later proofs cannot use a WAIT that is already in flight, so each WAIT is short. */
#define PROOF_WAIT "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$2\r\n50\r\n"

enum proof_state { PROOF_OPEN, PROOF_GIVEN, PROOF_REFUSED };

struct proof {
	struct conn *conn; /* it is marked dirty when `state` changes */
	enum proof_state state;

	/* Private to proof.c. */
	TAILQ_ENTRY(proof) link;
	uint64_t number; /* 0: the prover does not have it */
	bool is_published, is_answered, is_in_wait;
};

/* Returns the prover of c->dest. The first reference opens its subscriptions. */
struct prover *prover_ref(const struct conn *c);
void prover_unref(struct prover *p);
/* Call it when the destination has a new pool, which may have other replicas or another login. */
void prover_follow_pool(struct prover *p);
/* Call it when a proof is late. Proofs then also take the slow path, until a message comes. */
void prover_on_late(struct prover *p, const struct conn *c);

void proof_begin(struct prover *p, struct proof *proof, struct conn *c);
/* Appends the PUBLISH for `proof` to `out`. Returns false if no replica could deliver it. */
bool proof_put_publish(struct prover *p, struct proof *proof, struct scratch *out);
/* Call it if the primary refuses that PUBLISH. */
void proof_on_refused_publish(struct prover *p, struct proof *proof, struct slice error);
/* Call it when the primary has answered all that the proof is to cover. */
void proof_on_answered(struct prover *p, struct proof *proof);
/* True if neither a message nor the side connection will give the proof. */
bool proof_needs_own_wait(const struct prover *p, const struct proof *proof);
/* Call it when a WAIT has given the proof. */
void proof_on_wait(struct prover *p, struct proof *proof);
/* Does nothing if the proof has already ended, or was never begun. */
void proof_end(struct prover *p, struct proof *proof);

/* Logs, at most once in 10 s, that the server's `reply` to `command` prevents confirmations. */
void proof_log_refusal(struct dest *d, const char *command, struct slice reply);

#endif
