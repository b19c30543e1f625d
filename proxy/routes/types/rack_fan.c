/* A request goes to all replicas at once. The "winner" of a key is the replica whose answer the
 * client gets.
 *
 * Each replica may divide the keys among its servers differently. So a multi-key request is first
 * split into groups. Within any one replica, all keys of a group are on the same server. The
 * failure of a server then affects either all keys of a group or none. The replicas' answers are
 * counted separately for each group.
 *
 * A cas token is valid in only one replica. So a memcached request with a token goes to one replica
 * after the other, until it reaches a replica that has the key. If the token matches there, the
 * other replicas get the request without the token. */
#include "proxy/routes/types/rack_fan.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/memcached/codec_mc_racks.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_commands.h"
#include "common/proto/redis/resp_racks.h"
#include "proxy/routes/heal/healers.h"
#include "proxy/routes/heal/heal_request.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/types/rack_errors.h"
#include "proxy/routes/types/rack_scripts.h"
#include "proxy/server/site_link.h"

/* We set this bit in a cas token to spoil it: the token then matches no value.
 * is_token_misleading() says when that is needed. */
enum { SPOILT_TOKEN_TAG = 0x8000 };

struct rack_fan_state {
	struct rack_plan plan;
	struct rack_scripts scripts;
	/* For each replica, the earliest time for its next log line; atomic. */
	uint64_t *log_after_us;
};

/* The state of one request. The memory for `votes` and `winners` follows this struct. */
struct rack_fan_request {
	struct rack_votes votes;
	/* A reference to the configuration snapshot, which keeps the handle and its plan alive. The
	 * requests to the replicas have their own references, but we cannot rely on those. A
	 * request to a replica may have to wait for a moving key, and then releases this snapshot
	 * and switches to a newer one. */
	struct snapshot_view *view;
	uint32_t *winners;   /* for each key, the replica whose answer counts */
	uint32_t judged;     /* how many keys have a winner so far */
	uint32_t open;	     /* how many replicas were asked, and have not answered yet */
	uint32_t yielding;   /* a bit for each replica that has missed a write of the keys */
	uint32_t stand_in;   /* the replica that answers in place of the `yielding` ones */
	uint32_t abstaining; /* a bit for each replica that has no vote in a majority */
	/* With AllInitialRoute, the client normally gets the answer of the route's first child. If
	 * that child fails, another replica may acknowledge a write. `stand_ins` has a bit for each
	 * replica that may do so. Despite its name, it is unrelated to `stand_in`. */
	uint32_t stand_ins;
	uint32_t adders; /* a bit for each replica that has stored an `add` */
	struct heal_write heal;
	/* Identifies this write. If several racks are in another site (data center), the request
	 * for each of them carries this number. server/site_link.h can then recognize the requests
	 * as one write, and send that write to the site only once. */
	uint16_t write_number;
	bool may_side; /* the `abstaining` replicas may break a tie */
	/* The reply has a cas token or a cursor, so the replicas' answers must be considered in the
	 * order of the plan. The reason is at rack_ballot.keeps_order in rack_plan.h. */
	bool keeps_order;
	/* True if the client would normally wait for a replica that is in `yielding`. The client
	 * must then wait for the stand-in's answer. */
	bool awaits_stand_in;
	/* The request has a cas token, and no replica has accepted or rejected it yet. */
	bool seeks_token_replica;
};

static const struct rack_plan *plan_of(const struct tree_route *t)
{
	const struct rack_fan_state *state = t->state;
	return &state->plan;
}

static struct rack_fan_request *request_of(struct fan *f)
{
	return fan_state(f);
}

/* --- which keys travel together -------------------------------------------------------------- */

/* Returns a hash of the key's servers in all replicas. It is equal for keys that have the same
 * server in each replica. */
static uint64_t owners_of(const struct rack_plan *plan, const struct ask *ask)
{
	uint64_t owners = 0;
	for (uint32_t i = 0; i < plan->replica_count; i++)
		owners = tree_add_owner(owners, plan->replicas[i].route, ask);
	return owners;
}

/* Returns a number for the key's group. Keys with the same number are sent together, and a key with
 * LEG_ALONE is sent by itself. */
static uint32_t rack_fan_leg_group(const struct tree_route *t, const struct ask *ask)
{
	/* A quorum compares the replicas' answers key by key. If DEL or EXISTS has several keys,
	 * its reply is only their sum. So send each key by itself. */
	if (plan_of(t)->compares && ask->info->merge == MERGE_SUM) return LEG_ALONE;
	/* A `gat` changes the TTL of its keys. If a replica misses the `gat`, its SpoolRoute must
	 * save a delete for each key. But a SpoolRoute can save only one delete for each request,
	 * so send each key by itself. */
	if (t->keeps && mc_reads_and_writes(ask->info, SLICE(""))) return LEG_ALONE;
	return tree_group_of(owners_of(plan_of(t), ask));
}

/* --- requests that are refused before they reach a replica ----------------------------------- */

static bool share_servers(const struct tree_route *t, const struct request *req)
{
	struct ask ask = {
		.info = req->info, .key = req->key, .head = req->head, .view = req->view
	};
	const uint64_t owners = owners_of(plan_of(t), &ask);
	struct parser p;
	struct command cmd;
	bool share = multi_read_again(req, req->head, &p, &cmd);
	for (uint32_t i = 0; share && i < cmd.key_count; i++) {
		ask.key = command_key(&cmd, i);
		share = owners_of(plan_of(t), &ask) == owners;
	}
	parser_fini(&p);
	return share;
}

/* Refuse a command that would have a different result in each replica, or a transaction with such a
 * command. Returns true if `req` has been answered with an error. */
static bool refuse_differing(struct request *req)
{
	struct parser p = { .learnt = req->view->core->parser.learnt };
	struct slice rest = req->head;
	struct command cmd;
	const char *why = NULL;
	while (!why && resp_next_command(&p, &req->pool->limits, &rest, &cmd))
		why = resp_why_racks_differ(&cmd);
	if (why) {
		char *text =
		    xasprintf("'%s' is not supported on several copies: %s", cmd.info->name, why);
		tree_say_error(req, text);
		free(text);
	}
	parser_fini(&p);
	return why != NULL;
}

static bool refuse_redis(const struct tree_route *t, struct request *req)
{
	if (req->info->route == OP_SAME && req->key_count > 1 && !share_servers(t, req)) {
		request_fail_later(req->view->core, req, ERR_CROSS_SLOT, NULL);
		return true;
	}
	if (req->info->id == RESP_EVALSHA)
		return rack_scripts_take(t, &((struct rack_fan_state *)t->state)->scripts,
					 plan_of(t), req);
	return (req->info->id == RESP_TRANSACTION || resp_may_make_racks_differ(req->info)) &&
	       refuse_differing(req);
}

/* --- sending --------------------------------------------------------------------------------- */

static void on_replica(struct frame *frame, struct request *req, const struct answer *a);

static void ask_replica(struct fan *f, uint32_t i, const struct op_info *info, struct slice head)
{
	struct rack_fan_request *r = request_of(f);
	const struct rack_plan_place *replica = &r->votes.plan->replicas[i];
	const bool is_awaited = replica->is_needed || r->seeks_token_replica ||
				(r->awaits_stand_in && i == r->stand_in);
	struct request *req =
	    fan_request(f, is_awaited ? FAN_AWAITED : FAN_IGNORED, info, head, f->body, f->in);
	struct frame *frame = &r->votes.answers[i].frame;
	*frame = (struct frame){ .next = req->top, .reply = on_replica, .owner = f };
	req->top = frame;
	/* Set `in` to the buffer that holds the request, so that the replicas' connections can
	 * share a long request instead of copying it. */
	if (!req->in) req->in = f->memory;
	req->retry_mode = RETRY_MODE_NONE; /* no retries: other replicas can answer */
	/* A write for another site (data center) normally goes to one proxy there, which forwards
	 * it to all racks of that site (server/site_link.h). If we need the reply of one of those
	 * racks, we must send the write to that rack directly. The remote proxy cannot leave out
	 * that rack when it forwards a write. So we send the write directly to the site's other
	 * racks too. */
	const bool stand_in_is_remote =
	    r->awaits_stand_in && r->votes.plan->replicas[r->stand_in].is_remote;
	if (replica->is_remote && (is_awaited || replica->is_compared || stand_in_is_remote))
		site_mark_straight(req);
	else if (replica->is_remote) site_mark_write(req, r->write_number);
	r->open++;
	request_trace(req, "ask_copy", "copy %u for %p", i, (const void *)f->parent);
	/* If the replica is behind a SpoolRoute, the SpoolRoute must see every write. It can then
	 * save a delete for each write that the replica misses, even if the client gets an error
	 * for that write. For most commands, fan_route() would skip the SpoolRoute, so call the
	 * SpoolRoute directly. */
	const struct tree_route *below = tree_of(replica->route);
	if (below && below->type->keeps &&
	    (info->access == OP_WRITE || mc_reads_and_writes(info, head)))
		fan_begin(below, req);
	else fan_route(replica->route, req);
}

static void answer_if_enough(struct fan *f, uint32_t latest, const struct answer *a);

static void on_silent_stand_in(struct fan *f)
{
	struct rack_fan_request *r = request_of(f);
	r->yielding = 0;
	if (f->parent) answer_if_enough(f, r->votes.replica_count, &(struct answer){ 0 });
}

static void begin_healing(struct fan *f, const struct heal_replicas *replicas)
{
	struct rack_fan_request *r = request_of(f);
	const struct rack_plan *plan = r->votes.plan;
	if (f->info->access == OP_WRITE) heal_write_begin(&r->heal, replicas, f);
	if (r->heal.replicas) r->stand_ins = UINT32_MAX;
	if (!f->core->heal.is_wary) return;
	if (r->heal.replicas) r->stand_ins = heal_complete_replicas(replicas, f);
	if (plan->compares) r->abstaining = heal_filling_replicas(replicas, f, &r->may_side);
	else r->yielding = heal_yielding_replicas(replicas, f, &r->stand_in);
	RACKS_FOREACH (i, r->yielding) r->awaits_stand_in |= plan->replicas[i].is_needed;
	if (r->awaits_stand_in && r->heal.replicas)
		heal_write_await(&r->heal, r->stand_in, on_silent_stand_in);
}

static void rack_fan_send(const struct tree_route *t, struct request *req)
{
	const struct rack_plan *plan = plan_of(t);
	const bool is_redis = tree_is_redis(t);
	if (is_redis && refuse_redis(t, req)) return;
	const size_t votes_bytes = rack_votes_bytes(plan, req);
	const size_t winners_bytes = (req->key_count + 1) * sizeof(uint32_t);
	struct fan *f =
	    fan_new_sized(t, req, sizeof(struct rack_fan_request) + votes_bytes + winners_bytes);
	struct rack_fan_request *r = request_of(f);
	f->is_copy = true;
	r->write_number = f->core->sites.writes++;
	r->view = req->view;
	r->view->refs++;
	rack_votes_init(&r->votes, plan, req, r + 1);
	r->winners = (uint32_t *)((char *)(r + 1) + votes_bytes);
	r->keeps_order =
	    is_redis ? resp_reply_has_cursor(f->info) : mc_asks_for_token(f->info, f->head);
	r->seeks_token_replica = !is_redis && mc_has_token(f->info, f->head);
	if (r->seeks_token_replica) fan_hold_client(f);
	const struct heal_replicas *replicas = f->info->access == OP_WRITE || f->core->heal.is_wary
						   ? heal_replicas_of(f->core, t)
						   : NULL;
	if (replicas) begin_healing(f, replicas);
	const uint32_t count = r->seeks_token_replica ? 1 : plan->replica_count;
	/* In a conditional read, the client sends a cas token, and memcached omits the value if the
	 * token still matches. The token can match in only one replica, whose reply would then
	 * differ from the others. So remove the token. */
	struct scratch plain = { 0 };
	if (!is_redis && mc_reads_if_changed(f->info, f->head))
		mc_put_without_token(f->info, f->head, &plain);
	const struct slice head = plain.n > 0 ? scratch_slice(&plain) : f->head;
	for (uint32_t i = 0; i < count; i++) ask_replica(f, i, f->info, head);
	scratch_fini(&plain);
}

static void rack_fan_send_leg(const struct tree_route *t, struct request *req, uint32_t group,
			      const struct route *to)
{
	(void)group, (void)to;
	rack_fan_send(t, req);
}

/* --- the client's answer --------------------------------------------------------------------- */

/* True if a replica that comes before the winner in the plan also has this key. That replica has
 * not won, so its value must be a different one. The client gets the winner's cas token. But the
 * client's later `cas` goes to the first replica that has the key, and not to the winner. The token
 * could match in that replica by chance, and the `cas` would overwrite a value that the client has
 * never seen. */
static bool is_token_misleading(const struct rack_votes *v, uint32_t key, uint32_t winner)
{
	for (uint32_t i = 0; i < winner; i++) {
		const struct rack_vote *vote = &rack_votes_of_key(v, key)[i];
		const bool has_key =
		    v->key_count > 1 ? vote->bytes > 0 : v->answers[i].kind == REPLY_HIT;
		if (vote->state == VOTE_GOOD && has_key) return true;
	}
	return false;
}

static bool spoils_token(struct fan *f, uint32_t key)
{
	const struct rack_fan_request *r = request_of(f);
	return r->keeps_order && !tree_is_redis(f->by) && f->info->access == OP_READ &&
	       is_token_misleading(&r->votes, key, r->winners[key]);
}

static void answer_as_replica(struct fan *f, uint32_t replica, bool spoils)
{
	const struct rack_answer *kept = &request_of(f)->votes.answers[replica];
	struct answer a = { .bytes = kept->bytes,
			    .buf = kept->buf,
			    .kind = kept->kind,
			    .hits = kept->kind == REPLY_HIT,
			    .tag = kept->tag };
	struct scratch text = { 0 };
	if (spoils) {
		mc_tag_reply(f->info, kept->bytes, SPOILT_TOKEN_TAG, &text);
		a.bytes = scratch_slice(&text);
		a.buf = NULL;
	}
	fan_answer(f, &a);
	scratch_fini(&text);
}

/* Build the reply to a multi-key read. Each key's value comes from the winner of that key. */
static void answer_by_keys(struct fan *f)
{
	const struct rack_fan_request *r = request_of(f);
	const struct rack_votes *v = &r->votes;
	const bool is_redis = tree_is_redis(f->by);
	struct scratch text = { 0 };
	struct answer a = { 0 };
	if (is_redis) resp_put_head(&text, '*', v->key_count);
	for (uint32_t key = 0; key < v->key_count; key++) {
		const struct rack_vote *vote = &rack_votes_of_key(v, key)[r->winners[key]];
		const struct slice value = { v->answers[r->winners[key]].bytes.p + vote->at,
					     vote->bytes };
		if (value.n == 0) continue;
		a.hits += !is_redis || !resp_is_nil(value);
		if (spoils_token(f, key)) mc_tag_reply(f->info, value, SPOILT_TOKEN_TAG, &text);
		else scratch_puts(&text, value);
	}
	if (!is_redis) scratch_puts(&text, SLICE("END\r\n"));
	a.bytes = scratch_slice(&text);
	a.kind = a.hits > 0 ? REPLY_HIT : REPLY_MISS;
	fan_answer(f, &a);
	scratch_fini(&text);
}

/* Call it when all keys have a winner. `latest` is the replica that has just answered, and `a` is
 * its answer. */
static void answer_client(struct fan *f, uint32_t latest, const struct answer *a)
{
	const struct rack_fan_request *r = request_of(f);
	for (uint32_t key = 0; key < r->votes.key_count; key++) {
		if (rack_votes_state(&r->votes, r->winners[key]) != VOTE_ERROR) continue;
		answer_as_replica(f, r->winners[key], false);
		return;
	}
	if (r->votes.key_count > 1) answer_by_keys(f);
	else if (spoils_token(f, 0)) answer_as_replica(f, r->winners[0], true);
	else if (r->winners[0] == latest) fan_answer(f, a);
	else answer_as_replica(f, r->winners[0], false);
}

/* Like rack_plan_judge(), but for a key whose write some replicas have missed (`yielding`). The
 * stand-in's vote replaces the votes of those replicas. If the stand-in is down, the votes are not
 * replaced. */
static __attribute__((noinline)) struct rack_verdict
judge_yielding(const struct rack_fan_request *r, struct rack_ballot ballot)
{
	struct rack_vote votes[HEAL_RACKS_MAX];
	const struct rack_vote given = ballot.votes[r->stand_in];
	if (given.state == VOTE_FAILED && !given.still_serves)
		return rack_plan_judge(r->votes.plan, &ballot);
	memcpy(votes, ballot.votes, r->votes.replica_count * sizeof(*votes));
	RACKS_FOREACH (i, r->yielding)
		if (votes[i].state == VOTE_GOOD || votes[i].state == VOTE_ERROR) votes[i] = given;
	ballot.votes = votes;
	struct rack_verdict verdict = rack_plan_judge(r->votes.plan, &ballot);
	if (verdict.outcome == RACK_ANSWERS && (r->yielding & rack_bit(verdict.replica)))
		verdict.replica = r->stand_in;
	return verdict;
}

/* Find the winners of the remaining keys, and stop at the first key that has none yet. */
static enum rack_outcome judge_keys(struct fan *f)
{
	struct rack_fan_request *r = request_of(f);
	for (; r->judged < r->votes.key_count; r->judged++) {
		const struct rack_ballot ballot = { .votes =
							rack_votes_of_key(&r->votes, r->judged),
						    .is_read = f->info->access == OP_READ,
						    .stand_ins = r->stand_ins,
						    .abstaining = r->abstaining,
						    .may_side = r->may_side,
						    .keeps_order = r->keeps_order };
		const struct rack_verdict verdict = r->yielding != 0
							? judge_yielding(r, ballot)
							: rack_plan_judge(r->votes.plan, &ballot);
		if (verdict.outcome != RACK_ANSWERS) return verdict.outcome;
		r->winners[r->judged] = verdict.replica;
	}
	return RACK_ANSWERS;
}

static void answer_if_enough(struct fan *f, uint32_t latest, const struct answer *a)
{
	struct rack_fan_request *r = request_of(f);
	const enum rack_outcome outcome = judge_keys(f);
	if (outcome == RACK_ANSWERS && r->heal.replicas)
		heal_write_acknowledge(&r->heal, r->winners[0] == latest
						     ? a->bytes
						     : r->votes.answers[r->winners[0]].bytes);
	if (outcome == RACK_ANSWERS) answer_client(f, latest, a);
	/* The error for a write says how many replicas have the write. So it is sent only when all
	 * replicas have answered. */
	else if (outcome != RACK_OPEN && (f->info->access == OP_READ || r->open == 0))
		rack_errors_answer(f, &r->votes, outcome);
}

/* --- cas tokens ------------------------------------------------------------------------------ */

static void ask_others_without_token(struct fan *f, uint32_t fitting)
{
	struct rack_fan_request *r = request_of(f);
	struct scratch head = { 0 };
	const struct op_info *info = mc_put_without_token(f->info, f->head, &head);
	r->seeks_token_replica = false;
	for (uint32_t i = 0; i < r->votes.replica_count; i++) {
		if (i == fitting) continue;
		rack_votes_reopen(&r->votes, i);
		ask_replica(f, i, info, scratch_slice(&head));
	}
	scratch_fini(&head);
}

/* Fail a request whose cas token no replica has accepted or rejected. Some replicas may have
 * answered that they do not have the key. Such an answer is recorded as VOTE_GOOD, so the error
 * text would claim that these replicas have the write. To prevent that, discard their answers
 * first. */
static void fail_token(struct fan *f)
{
	struct rack_votes *v = &request_of(f)->votes;
	for (uint32_t i = 0; i < v->replica_count; i++)
		if (rack_votes_state(v, i) == VOTE_GOOD) rack_votes_reopen(v, i);
	rack_errors_answer(f, v, RACK_TOO_FEW);
}

static void on_token_answer(struct fan *f, uint32_t replica, const struct answer *a)
{
	const struct rack_votes *v = &request_of(f)->votes;
	const bool has_failed = rack_votes_state(v, replica) == VOTE_FAILED;
	const enum mc_token_result result =
	    has_failed ? MC_TOKEN_NO_KEY : mc_token_result_of(a->bytes);
	if (result == MC_TOKEN_REFUSED) {
		fan_answer(f, a);
		return;
	}
	if (result == MC_TOKEN_FITS) {
		ask_others_without_token(f, replica);
		answer_if_enough(f, replica, a);
		return;
	}
	const enum rack_outcome outcome = judge_keys(f);
	/* A replica that has failed may still have run the write (`is_in_doubt`). In that case do
	 * not try the next replica, where the write could run a second time. */
	const bool may_go_on = !v->answers[replica].is_in_doubt && replica + 1 < v->replica_count &&
			       a->err != ERR_SHUTDOWN;
	if (outcome == RACK_ANSWERS) answer_client(f, replica, a);
	else if (outcome == RACK_OPEN && may_go_on) ask_replica(f, replica + 1, f->info, f->head);
	else fail_token(f);
}

/* --- the replicas' answers ------------------------------------------------------------------- */

/* Find the first key for which some replicas disagree with the majority, and report that key to the
 * healing code. */
static __attribute__((noinline)) void tell_outvoted(struct fan *f)
{
	const struct rack_fan_request *r = request_of(f);
	const struct heal_replicas *replicas = heal_replicas_of(f->core, f->by);
	if (!replicas || f->info->access != OP_READ) return;
	/* If the reply is compared as a whole, it does not show which key differs. */
	if (r->votes.key_count != f->key_count) return;
	for (uint32_t key = 0; key < r->judged; key++) {
		const struct rack_vote *votes = rack_votes_of_key(&r->votes, key);
		uint32_t winners = 0, outvoted = 0;
		for (uint32_t i = 0; i < r->votes.replica_count; i++) {
			if (votes[i].state == VOTE_FAILED) continue;
			if (votes[i].digest == votes[r->winners[key]].digest)
				winners |= rack_bit(i);
			else outvoted |= rack_bit(i);
		}
		if (outvoted == 0 || 2 * (uint32_t)__builtin_popcount(winners) <= replicas->count)
			continue;
		heal_outvoted(replicas, f, key, outvoted);
		return;
	}
}

/* Update the metrics when all replicas have answered. `last` is the request that was answered
 * last. */
static void count_outcome(struct fan *f, const struct request *last)
{
	const struct rack_fan_request *r = request_of(f);
	const struct rack_fan_state *state = f->by->state;
	/* No replica has accepted the cas token, so there is no write that the others could have
	 * missed. */
	if (r->seeks_token_replica) return;
	if (state->plan.compares && rack_votes_differ(&r->votes)) {
		metric_add(&last->pool->stats->slots[f->core->index].m[POOL_quorum_mismatches], 1);
		tell_outvoted(f);
	}
	if (f->info->access != OP_READ)
		rack_errors_count_missed(f, &r->votes, r->view, state->log_after_us);
}

/* A memcached `add` may be stored in some replicas and refused in others, which already have the
 * key. The replicas then hold different values. The client got the winner's answer, so the winner's
 * value stays. If the winner stored the `add`, delete the key in the replicas that refused it. If
 * the winner refused it, delete the key in those that stored it. */
static __attribute__((noinline)) void undo_other_adds(struct fan *f, const struct request *last)
{
	const struct rack_fan_request *r = request_of(f);
	const struct request like = {
		.pool = f->by->base.pool, .view = r->view, .lane = last->lane, .via = last->via
	};
	struct scratch head = { 0 };
	if (r->judged == 0 || r->votes.replica_count > HEAL_RACKS_MAX ||
	    rack_votes_state(&r->votes, r->winners[0]) != VOTE_GOOD)
		return;
	const uint32_t others = r->adders & rack_bit(r->winners[0]) ? ~r->adders : r->adders;
	for (uint32_t i = 0; i < r->votes.replica_count; i++) {
		if (!(others & rack_bit(i)) || rack_votes_state(&r->votes, i) != VOTE_GOOD)
			continue;
		if (head.n == 0) scratch_printf(&head, "delete %.*s\r\n", (int)f->key.n, f->key.p);
		fan_route(r->votes.plan->replicas[i].route,
			  fan_afterthought(f, &like, &mc_ops[MC_DELETE], scratch_slice(&head)));
	}
	scratch_fini(&head);
}

static void tell_healing(struct rack_fan_request *r, uint32_t replica, struct slice reply)
{
	const enum vote_state state = rack_votes_state(&r->votes, replica);
	if (state == VOTE_GOOD) heal_write_confirm(&r->heal, replica, reply);
	/* An error reply such as WRONGTYPE suggests that this replica holds a different value. But
	 * -NOPERM says nothing about the value, so that error counts as a failure of the
	 * replica. */
	else if (state == VOTE_ERROR && !slice_begins(reply, SLICE("-NOPERM ")))
		heal_write_miss(&r->heal, replica, HEAL_REFUSED);
	else
		heal_write_miss(&r->heal, replica,
				r->votes.answers[replica].is_in_doubt ? HEAL_IN_DOUBT
								      : HEAL_FAILED);
}

static void on_replica(struct frame *frame, struct request *req, const struct answer *a)
{
	struct fan *f = frame->owner;
	struct rack_fan_request *r = request_of(f);
	const uint32_t replica = (uint32_t)((struct rack_answer *)frame - r->votes.answers);
	struct answer whole = *a;
	struct buf *joined = a->chain ? answer_join(f->core, &whole) : NULL;
	r->open--;
	rack_votes_take(&r->votes, f, replica, req, &whole);
	if (r->heal.replicas) tell_healing(r, replica, whole.bytes);
	/* A replica that is being filled may not have received the key yet. So if its reply to a
	 * read is empty, that reply must not break a tie between the other replicas. */
	else if (r->may_side && r->abstaining & rack_bit(replica) &&
		 resp_reply_is_blank(whole.bytes))
		r->may_side = false;
	if (f->parent) {
		request_take_waits(f->parent, req, core_now(f->core));
		if (r->seeks_token_replica) on_token_answer(f, replica, &whole);
		else answer_if_enough(f, replica, &whole);
		if (f->parent) rack_votes_keep(&r->votes, f, replica, &whole);
		else rack_votes_drop_values(&r->votes);
	}
	if (f->info == &mc_ops[MC_ADD]) {
		if (replica < HEAL_RACKS_MAX && slice_begins(whole.bytes, SLICE("STORED")))
			r->adders |= rack_bit(replica);
		if (r->open == 0 && a->err != ERR_SHUTDOWN) undo_other_adds(f, req);
	}
	if (r->open == 0) count_outcome(f, req);
	if (r->open == 0 && r->heal.replicas) heal_write_end(&r->heal);
	else if (r->heal.failed != 0 && !f->parent) heal_write_hint(&r->heal);
	/* This frees the replica's request. After the last replica, it also frees the fan. */
	request_reply(req, &whole);
	if (joined) buf_unref(joined);
}

/* --- the handle ------------------------------------------------------------------------------ */

static void rack_fan_init(struct tree_route *t)
{
	struct rack_fan_state *state = t->state;
	rack_plan_init(&state->plan, t);
	state->log_after_us = xcalloc(state->plan.replica_count, sizeof(*state->log_after_us));
}

static void rack_fan_fini(struct tree_route *t)
{
	struct rack_fan_state *state = t->state;
	rack_plan_fini(&state->plan);
	free(state->log_after_us);
}

/* A command that neither reads nor writes keys, such as OBJECT HELP, needs only one replica. */
static uint32_t rack_fan_choose(const struct tree_route *t, const struct ask *ask)
{
	(void)t;
	return ask->info->access == OP_ADMIN ? 0 : SEES_ITSELF;
}

static void rack_fan_request_fini(struct fan *f)
{
	rack_votes_fini(&request_of(f)->votes);
	view_unref(request_of(f)->view);
}

/* Fill `*route_out` with the route's replicas. Returns false if the route cannot be healed, for
 * example because a replica is not a plain pool, or appears twice. */
static bool list_pools(const struct tree_route *t, struct heal_route *route_out)
{
	const struct rack_plan *plan = plan_of(t);
	*route_out = (struct heal_route){ .route = t, .count = plan->replica_count };
	if (plan->replica_count < 2 || plan->replica_count > HEAL_RACKS_MAX) return false;
	for (uint32_t i = 0; i < plan->replica_count; i++) {
		route_out->pools[i] = plan->replicas[i].route;
		if (tree_of(route_out->pools[i])) return false;
		for (uint32_t k = 0; k < i; k++)
			if (route_out->pools[k] == route_out->pools[i]) return false;
	}
	return true;
}

void rack_fan_list_routes(const struct route *entry, struct scratch *routes)
{
	const struct tree_route *t = entry ? tree_of(entry) : NULL;
	struct heal_route route;
	if (!t || !tree_is_redis(t)) return;
	if (t->type != &rack_fan_handle)
		for (uint32_t i = 0; i < t->count; i++) rack_fan_list_routes(t->to[i], routes);
	else if (list_pools(t, &route)) scratch_put(routes, &route, sizeof(route));
}

/* Returns the replica's pool if the replica is a SpoolRoute directly above a pool. Otherwise
 * returns NULL. */
static const struct server_pool *spooled_pool(const struct rack_plan_place *replica)
{
	const struct tree_route *t = tree_of(replica->route);
	return t && t->type->keeps && !tree_of(t->to[0]) ? t->to[0]->pool : NULL;
}

static void list_once(const struct server_pool *pool, struct scratch *pools)
{
	const size_t size = sizeof(const struct server_pool *);
	for (size_t at = 0; at < pools->n; at += size)
		if (memcmp(pools->p + at, (const void *)&pool, size) == 0) return;
	scratch_put(pools, (const void *)&pool, size);
}

void rack_fan_list_others(const struct route *entry, const char *name, struct scratch *pools)
{
	const struct tree_route *t = entry ? tree_of(entry) : NULL;
	if (!t || tree_is_redis(t)) return;
	if (t->type != &rack_fan_handle) {
		for (uint32_t i = 0; i < t->count; i++) rack_fan_list_others(t->to[i], name, pools);
		return;
	}
	const struct rack_plan *plan = plan_of(t);
	const struct server_pool *own = NULL;
	for (uint32_t i = 0; i < plan->replica_count; i++) {
		const struct server_pool *pool = spooled_pool(&plan->replicas[i]);
		if (pool && strcmp(pool->spec->name, name) == 0) own = pool;
	}
	for (uint32_t i = 0; own && i < plan->replica_count; i++) {
		const struct server_pool *pool = spooled_pool(&plan->replicas[i]);
		/* Leave out the racks of other sites. A proxy in such a site forwards our writes to
		 * its racks, and may be the only one to know which writes those racks have
		 * missed. */
		if (pool && pool != own && !plan->replicas[i].is_remote) list_once(pool, pools);
	}
}

const struct tree_route *rack_fan_quorum_of_writes(const struct route *entry,
						   const struct snapshot_view *view)
{
	if (!entry || entry->pool->codec->protocol != PROTOCOL_REDIS) return NULL;
	const struct ask ask = { .info = &resp_command_at(RESP_SET)->op,
				 .key = SLICE("k"),
				 .view = view };
	const struct tree_route *t = tree_of(tree_descend(entry, &ask));
	return t && t->type == &rack_fan_handle && plan_of(t)->compares ? t : NULL;
}

const struct handle_type rack_fan_handle = {
	.state_bytes = sizeof(struct rack_fan_state),
	.init = rack_fan_init,
	.fini = rack_fan_fini,
	.choose = rack_fan_choose,
	.send = rack_fan_send,
	.fan_fini = rack_fan_request_fini,
	.sees_shutdown = true,
	.key_use = KEY_USE_NONE,
	.leg_group = rack_fan_leg_group,
	.send_leg = rack_fan_send_leg,
	.takes_redis_keys_singly = true,
	.asks_several = true,
	.reasons = { "to all copies", "to all copies" },
};
