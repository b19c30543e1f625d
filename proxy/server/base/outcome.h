/* outcome.h - what a Redis request can change, and whether a request that failed has run.
 *
 * In a pool with replicas, an error tells the client one of two things:
 * - -TRYAGAIN: the request has changed nothing, and may be sent again.
 * - -UNCONFIRMED: the request has run, or may have.
 * If the proxy is not sure, it answers -UNCONFIRMED. err.h defines the errors of both kinds.
 *
 * Threads:   any; the functions are pure.
 * Ownership: nothing is kept.
 * Errors:    the functions cannot fail. The `enum err` that they return is meant for the client.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_OUTCOME_H
#define TWINRING_PROXY_SERVER_BASE_OUTCOME_H

#include "common/proto/redis/resp_commands.h"
#include "proxy/core/request.h"

struct scripts;

enum effect {
	EFFECT_NONE,  /* it only reads */
	EFFECT_OTHER, /* it may change something other than data: PUBLISH, CONFIG SET */
	EFFECT_WRITE, /* it may change data */
};

/* Only for the inline functions below. */
enum effect outcome_effect_in_full(const struct request *req);
bool outcome_has_error(struct slice reply);

/* Returns what the request can change. A transaction has the strongest effect of its commands. This
 * function reads the request's bytes, so call it only while they are valid. They are valid just
 * before and just after the request is queued on a connection. */
static inline enum effect outcome_effect(const struct request *req)
{
	const bool is_write = req->info->access == OP_WRITE && req->info->shape != REPLY_T_EXEC;
	return is_write ? EFFECT_WRITE : outcome_effect_in_full(req);
}

/* True for a command that removes elements from a key, and returns them in its reply. */
static inline bool outcome_is_pop(const struct op_info *info)
{
	switch (info->id) {
	case RESP_LPOP:
	case RESP_RPOP:
	case RESP_LMPOP:
	case RESP_SPOP:
	case RESP_ZPOPMIN:
	case RESP_ZPOPMAX:
	case RESP_ZMPOP:
	case RESP_LMOVE:
	case RESP_RPOPLPUSH: return true;
	default: return false;
	}
}

/* True if outcome_is_pop() is true for the request's command, or for any command in its
 * transaction. */
bool outcome_has_pop(const struct request *req);
/* True for SELECT, MOVE and COPY, and for a transaction that contains one of them. */
bool outcome_may_change_database(const struct request *req);

/* Returns the client's error for a request that failed with `cause` before any server got it. */
enum err outcome_of_unsent(enum err cause);
/* Returns the client's error for a request that failed with `cause` after the server may already
 * have received it. */
enum err outcome_of_unanswered(const struct request *req, enum err cause);

/* A cheap test to make before outcome_of_refusal(). If it returns false, outcome_of_refusal() would
 * return ERR_NONE. */
static inline bool outcome_may_be_refusal(const struct request *req, struct slice reply,
					  enum reply_kind kind)
{
	return kind == REPLY_ERROR ||
	       (req->info->shape == REPLY_T_EXEC && outcome_has_error(reply));
}

/* If the server has refused the request because of its role or state (READONLY, NOREPLICAS,
 * LOADING, MASTERDOWN), returns the error that replaces `reply`. Returns ERR_NONE for any other
 * reply. */
enum err outcome_of_refusal(const struct request *req, struct slice reply, struct scripts *scripts);
/* Like outcome_of_refusal(), for a node of a Redis Cluster. Redirections are not handled here: see
 * redirection.h. */
enum err outcome_of_node_refusal(const struct request *req, struct slice reply);
/* True if `reply` proves that the request has changed nothing. That is so if a command other than a
 * script has got an error, or if a transaction was discarded. The error of a script proves nothing,
 * because a script can write first and fail later. */
bool outcome_is_unchanged(const struct request *req, struct slice reply, enum reply_kind kind);

#endif
