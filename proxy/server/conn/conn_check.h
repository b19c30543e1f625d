/* conn_check.h - the commands that a connection sends in order to confirm replies, and what their
 * answers mean. conn_confirm.h decides when a check is sent, and holds the replies.
 *
 * A *check* has these commands, as far as it needs them:
 *
 * - GET twinring:copies reads how many instances, 1 or 2, must have a write. The coordinator sets
 *   that key. If it reads 1, the check needs no proof.
 * - INCR twinring:progress, the *count*. In a failover, the counter shows which instance has the
 *   newest data (../base/progress.h). A write is confirmed only by a check whose count succeeds.
 * - PUBLISH asks a replica for the proof (proof.h).
 * - INFO replication shows that the primary has kept its data.
 *
 * An ordinary check directly follows a *batch*, the requests of one loop iteration, and covers only
 * that batch. While twinring:copies is 2, it has only the count and PUBLISH.
 *
 * A *recheck* covers all replies that have arrived before it. The primary may have been demoted and
 * promoted again since those requests ran, so a recheck always has INFO. It has a WAIT if its proof
 * needs one there.
 *
 * The twinring:* keys are in database 0, so a connection in another database reaches them through
 * scripts.
 *
 * Threads:   the worker's own.
 * Ownership: the caller keeps a check until it is answered, or the connection is closed.
 * Errors:    see enum check_result.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_CHECK_H
#define TWINRING_PROXY_SERVER_CONN_CONN_CHECK_H

#include "proxy/server/conn/proof.h"

enum check_result {
	CHECK_OPEN,
	CHECK_PASSED,
	CHECK_VOID,    /* it proves nothing, but a recheck may pass */
	CHECK_REFUSED, /* the server cannot confirm writes now */
};

struct conn_check {
	/* The caller sets these three. If `counts` is set, the check has a count where the server
	 * allows one. `has_writes` means that a reply which it covers needs that count. */
	bool is_recheck, counts, has_writes;
	uint32_t replies_left; /* 0: it is answered */
	bool is_uncounted;     /* the count has failed */
	bool has_changed;      /* the server has run a command of the check that it replicates */
	bool is_refused;
	bool is_waived; /* twinring:copies is 1 */
	struct proof proof;
	struct redis_offset offset; /* from its INFO */
};

void check_send(struct conn *c, struct prover *p, struct conn_check *check);
/* Sends a *loose* count, for writes that need no confirmation. No reply waits for it. */
void check_send_loose_count(struct conn *c);

/* The callbacks of the requests that the functions above send. They only drop the request, and
 * serve to recognize it. */
void check_on_answer(struct frame *f, struct request *req, const struct answer *a);
void check_on_loose_answer(struct frame *f, struct request *req, const struct answer *a);

/* Handles the reply to the check's next command, whose id is `id`. */
void check_on_reply(struct conn *c, struct prover *p, struct conn_check *check, enum resp_id id,
		    struct slice reply);
/* Returns true if the count must be sent again, in another way. */
bool check_on_loose_reply(struct conn *c, enum resp_id id, struct slice reply);

/* For a check that is answered. */
enum check_result check_result(const struct conn_check *check);

#endif
