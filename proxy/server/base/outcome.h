/* outcome.h - what a Redis request can change, and whether a request that failed has run.
 *
 * In a pool with replicas, an error tells the client one of two things. -TRYAGAIN: the request has
 * changed nothing, and may be sent again. -UNCONFIRMED: it has run, or may have. If the proxy is
 * not sure, it answers -UNCONFIRMED. err.h has both kinds of errors.
 *
 * Threads:   any; the functions are pure.
 * Ownership: nothing is kept.
 * Errors:    they are the results.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_OUTCOME_H
#define TWINRING_PROXY_SERVER_BASE_OUTCOME_H

#include "proxy/core/request.h"

struct scripts;

enum effect {
	EFFECT_NONE,  /* it only reads */
	EFFECT_OTHER, /* it may change something, but no data: PUBLISH, CONFIG SET */
	EFFECT_WRITE, /* it may change data */
};

/* A transaction has the strongest effect of its commands. The request must be about to be queued on
 * a connection, or have been queued. */
enum effect outcome_effect(const struct request *req);

/* True if the time and memory that the request needs are roughly bounded by its own size. Unlike a
 * script, a module's command or SETBIT, such a request cannot have crashed a server. */
bool outcome_is_simple(const struct request *req);

/* True for a command that removes elements from a key, and returns them in its reply. */
bool outcome_is_pop(const struct op_info *info);

/* The error for a request that failed with `cause` before any server got it. */
enum err outcome_of_unsent(enum err cause);
/* The error for a request that failed with `cause`, and that the server may have got. */
enum err outcome_of_unanswered(const struct request *req, enum err cause);

/* A cheap test. If it returns false, outcome_of_refusal() would return ERR_NONE. */
bool outcome_may_be_refusal(const struct request *req, struct slice reply, enum reply_kind kind);
/* The error that replaces `reply` if the server refused the request because of its role or its
 * replicas. ERR_NONE: `reply` is something else. */
enum err outcome_of_refusal(const struct request *req, struct slice reply, struct scripts *scripts);
/* Like outcome_of_refusal(), for an error of a Cluster's node that is not a redirection. */
enum err outcome_of_node_refusal(const struct request *req, struct slice reply);
/* True if `reply` proves that the request has changed nothing: the error of a plain command, or a
 * transaction that was discarded. A script can write first and fail later. */
bool outcome_is_unchanged(const struct request *req, struct slice reply, enum reply_kind kind);

#endif
