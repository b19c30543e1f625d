#include "proxy/routes/types/rack_votes.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/memcached/codec_mc_racks.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/codec_resp_reply.h"
#include "common/proto/redis/resp_commands.h"
#include "common/proto/redis/resp_racks.h"

static uint32_t keys_to_judge(const struct rack_plan *plan, const struct request *req)
{
	const bool has_values = req->info->merge == MERGE_ARRAY || req->info->merge == MERGE_VALUES;
	return plan->compares && has_values && req->key_count > 1 ? req->key_count : 1;
}

size_t rack_votes_bytes(const struct rack_plan *plan, const struct request *req)
{
	return plan->replica_count *
	       (sizeof(struct rack_answer) + keys_to_judge(plan, req) * sizeof(struct rack_vote));
}

void rack_votes_init(struct rack_votes *v, const struct rack_plan *plan, const struct request *req,
		     void *memory)
{
	struct rack_answer *answers = memory;
	*v = (struct rack_votes){ .plan = plan,
				  .replica_count = plan->replica_count,
				  .key_count = keys_to_judge(plan, req),
				  .answers = answers,
				  .votes = (struct rack_vote *)(answers + plan->replica_count) };
}

static void drop_reply(struct rack_answer *answer)
{
	if (answer->buf) buf_unref(answer->buf);
	answer->buf = NULL;
	answer->bytes = (struct slice){ 0 };
}

void rack_votes_fini(struct rack_votes *v)
{
	for (uint32_t i = 0; i < v->replica_count; i++)
		if (v->answers[i].buf) buf_unref(v->answers[i].buf);
}

void rack_votes_drop_values(struct rack_votes *v)
{
	for (uint32_t i = 0; i < v->replica_count; i++)
		if (rack_votes_state(v, i) == VOTE_GOOD) drop_reply(&v->answers[i]);
}

void rack_votes_reopen(struct rack_votes *v, uint32_t replica)
{
	drop_reply(&v->answers[replica]);
	for (uint32_t key = 0; key < v->key_count; key++)
		rack_votes_of_key(v, key)[replica] = (struct rack_vote){ .state = VOTE_OPEN };
}

/* --- has the replica failed? ----------------------------------------------------------------- */

static bool has_text(struct slice reply, const char *text)
{
	return memmem(reply.p, reply.n, text, strlen(text)) != NULL;
}

/* True if an error reply says that the request may have run. The replica may be behind another
 * proxy. If that proxy times out or loses the connection to its server, we see only the text of its
 * error reply. */
static bool error_is_in_doubt(struct slice error)
{
	return slice_begins(error, SLICE("-UNCONFIRMED ")) ||
	       has_text(error, err_text(ERR_TIMEOUT)) || has_text(error, err_text(ERR_CLOSED)) ||
	       has_text(error, err_text(ERR_LATE));
}

static bool error_is_failure(const struct codec *codec, struct slice error)
{
	return codec->is_servers_fault(error) || answer_says_try_again(ERR_NONE, error) ||
	       slice_begins(error, SLICE("-UNCONFIRMED "));
}

static bool still_serves(const struct answer *a, struct slice result)
{
	if (a->err)
		return a->err == ERR_READONLY || a->err == ERR_NO_REPLICAS || a->err == ERR_NO_COPY;
	return resp_refuses_only_writes(result) || slice_begins(result, SLICE("-NOSCRIPT "));
}

/* --- a vote for each key --------------------------------------------------------------------- */

/* Set the replica's vote for each key from a Redis array. Returns false if the array does not have
 * one element for each key. */
static bool split_elements(struct rack_votes *v, const struct fan *f, uint32_t replica,
			   struct slice reply)
{
	struct resp_cursor rest;
	if (!resp_enter(reply, &rest) || rest.left != v->key_count) return false;
	for (uint32_t key = 0; key < v->key_count; key++) {
		struct rack_vote *vote = &rack_votes_of_key(v, key)[replica];
		const struct slice value = resp_next(&rest);
		vote->at = (uint32_t)(value.p - reply.p);
		vote->bytes = (uint32_t)value.n;
		vote->digest = resp_reply_digest(f->info, value, &vote->ms);
	}
	return true;
}

/* Set the replica's vote for each key from a memcached reply. The values come in the order of the
 * keys. For a key without a value, `bytes` and `digest` stay 0. */
static void split_values(struct rack_votes *v, const struct fan *f, uint32_t replica,
			 struct slice reply)
{
	struct slice *words = xcalloc(v->key_count + 2, sizeof(*words)), rest = reply;
	const struct slice *keys =
	    words + mc_split_keys(f->info, f->head, v->key_count, words) - v->key_count;
	struct mc_value value;
	for (uint32_t key = 0; key < v->key_count && mc_read_value(rest, &value); key++) {
		if (!slice_eq(value.key, keys[key])) continue;
		struct rack_vote *vote = &rack_votes_of_key(v, key)[replica];
		vote->at = (uint32_t)(rest.p - reply.p);
		vote->bytes = (uint32_t)(value.body.p + value.body.n - rest.p);
		vote->digest = mc_reply_digest(f->info, rest);
		rest = (struct slice){ rest.p + vote->bytes, rest.n - vote->bytes };
	}
	free(words);
}

static void digest_whole(const struct fan *f, const struct request *req, struct slice reply,
			 struct rack_vote *vote)
{
	if (!tree_is_redis(f->by)) {
		vote->digest = mc_reply_digest(f->info, reply);
	} else if (f->info->id == RESP_TRANSACTION) {
		struct parser p = { .learnt = f->core->parser.learnt };
		vote->digest = resp_result_digest(&p, &req->pool->limits, f->head, reply);
		parser_fini(&p);
	} else {
		vote->digest = resp_reply_digest(f->info, reply, &vote->ms);
	}
}

static enum vote_state state_of(const struct fan *f, const struct answer *a, struct slice result)
{
	if (a->err || (a->part_err && a->kind == REPLY_ERROR)) return VOTE_FAILED;
	if (!(tree_is_redis(f->by) ? resp_is_error(result) : a->kind == REPLY_ERROR))
		return VOTE_GOOD;
	/* This replica has answered NOSCRIPT, but others may have the script, and may have run it.
	 * So this replica counts as failed. Its NOSCRIPT must not reach the client, who would
	 * conclude that nothing has run. */
	if (f->info->access == OP_WRITE && slice_begins(result, SLICE("-NOSCRIPT ")))
		return VOTE_FAILED;
	return error_is_failure(f->by->base.pool->codec, result) ? VOTE_FAILED : VOTE_ERROR;
}

void rack_votes_take(struct rack_votes *v, const struct fan *f, uint32_t replica,
		     const struct request *req, const struct answer *a)
{
	struct rack_answer *answer = &v->answers[replica];
	const bool is_transaction = tree_is_redis(f->by) && f->info->id == RESP_TRANSACTION;
	const struct slice result =
	    is_transaction && !a->err ? resp_exec_result(f->head, a->bytes) : a->bytes;
	struct rack_vote vote = { .state = state_of(f, a, result) };
	vote.still_serves = vote.state == VOTE_FAILED && still_serves(a, result);
	const bool is_split = v->key_count > 1 && vote.state == VOTE_GOOD;
	answer->bytes = vote.state == VOTE_FAILED ? result : a->bytes;
	answer->kind = a->kind;
	answer->err = a->err;
	answer->tag = a->tag;
	answer->is_in_doubt = vote.state == VOTE_FAILED &&
			      (a->in_doubt || err_is_unconfirmed(a->err ? a->err : a->part_err) ||
			       (!a->err && error_is_in_doubt(result)));
	if (vote.state != VOTE_FAILED && !is_split && v->plan->replicas[replica].is_compared)
		digest_whole(f, req, result, &vote);
	for (uint32_t key = 0; key < v->key_count; key++) rack_votes_of_key(v, key)[replica] = vote;
	if (is_split && !tree_is_redis(f->by)) {
		split_values(v, f, replica, result);
	} else if (is_split && !split_elements(v, f, replica, result)) {
		answer->err = ERR_DESYNC;
		for (uint32_t key = 0; key < v->key_count; key++)
			rack_votes_of_key(v, key)[replica].state = VOTE_FAILED;
	}
	if (rack_votes_state(v, replica) != VOTE_GOOD) rack_votes_keep(v, f, replica, a);
}

void rack_votes_keep(struct rack_votes *v, const struct fan *f, uint32_t replica,
		     const struct answer *a)
{
	struct rack_answer *answer = &v->answers[replica];
	if (!answer->buf && answer->bytes.n > 0)
		answer->buf = buf_hold(&f->core->bufs, a->buf, answer->bytes, &answer->bytes);
}

bool rack_votes_differ(const struct rack_votes *v)
{
	for (uint32_t key = 0; key < v->key_count; key++) {
		const struct rack_vote *votes = rack_votes_of_key(v, key), *first = NULL;
		for (uint32_t i = 0; i < v->replica_count; i++) {
			if (!v->plan->replicas[i].is_compared || votes[i].state == VOTE_OPEN ||
			    votes[i].state == VOTE_FAILED)
				continue;
			if (!first) first = &votes[i];
			else if (votes[i].digest != first->digest) return true;
		}
	}
	return false;
}
