#include "proxy/server/conn/conn_check.h"

#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/server/base/progress.h"
#include "proxy/server/conn/conn_own.h"
#include "proxy/server/conn/conn_scripts.h"

/* --- sending ------------------------------------------------------------------------------- */

void check_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	(void)a;
	request_drop(f->owner, req);
}

void check_on_loose_answer(struct frame *f, struct request *req, const struct answer *a)
{
	check_on_answer(f, req, a);
}

/* `check` is NULL for a loose count. */
static void send_command(struct conn *c, struct conn_check *check, enum resp_id id,
			 struct slice head)
{
	const struct frame bottom = { .reply = check ? check_on_answer : check_on_loose_answer,
				      .owner = c->core };
	struct request *req = conn_queue_own(c, &resp_command_at(id)->op, bottom, head, 0);
	if (req->info->scripts) conn_prepare_scripts(c, req);
	if (check) check->replies_left++;
}

/* Sends nothing if the server refuses every way of raising the counter. */
static void send_count(struct conn *c, struct conn_check *check)
{
	const enum progress_way way = progress_way_now(c->dest);
	if (way == PROGRESS_NOT_COUNTED) return;
	if (conn_needs_script_for_own_keys(c))
		send_command(c, check, RESP_EVAL, redis_progress_request_in_database_0());
	else
		send_command(c, check, way == PROGRESS_BY_INCR ? RESP_INCR : RESP_EVAL,
			     redis_progress_request(way));
}

void check_send_loose_count(struct conn *c)
{
	send_count(c, NULL);
}

static void send_get_copies(struct conn *c, struct conn_check *check)
{
	struct scratch head = { 0 };
	if (conn_needs_script_for_own_keys(c))
		resp_put_get_in_database(&head, SLICE(REDIS_COPIES_KEY), 0);
	send_command(c, check, RESP_GET,
		     head.n > 0 ? scratch_slice(&head) : SLICE(RESP_REQUEST_GET_COPIES));
	scratch_fini(&head);
}

/* A WAIT covers only what precedes a change by its own connection: the count, or else a PUBLISH.
 * RESP_SPUBLISH tells this command from the one for the message. */
static void send_wait(struct conn *c, struct conn_check *check)
{
	send_command(c, check, RESP_SPUBLISH, SLICE(RESP_REQUEST_PUBLISH_COPIES));
	send_command(c, check, RESP_WAIT, SLICE(PROOF_WAIT));
	metric_add(&c->dest->stats->m[SERVER_copy_waits], 1);
}

void check_send(struct conn *c, struct prover *p, struct conn_check *check)
{
	const struct pool_spec *spec = c->dest->pool->spec;
	const bool may_be_waived = pool_is_coordinated(spec) && spec->write_copies_min < 2;
	struct scratch *publish = &c->core->aside;
	proof_begin(p, &check->proof, c);
	if (may_be_waived && (check->is_recheck || c->dest->confirms.copies != 2))
		send_get_copies(c, check);
	if (check->counts) send_count(c, check);
	scratch_clear(publish);
	if (!(may_be_waived && c->dest->confirms.copies == 1) &&
	    proof_put_publish(p, &check->proof, publish))
		send_command(c, check, RESP_PUBLISH, scratch_slice(publish));
	if (check->is_recheck && proof_needs_own_wait(p, &check->proof)) send_wait(c, check);
	/* RESP_LABEL stands for any command whose reply is a text. The handshake of a connection
	 * that is older than the server's first replica has not asked for the identity. */
	if (c->redis.identity.process == 0)
		send_command(c, check, RESP_LABEL, SLICE(RESP_REQUEST_INFO));
	else if (check->is_recheck)
		send_command(c, check, RESP_LABEL, SLICE(RESP_REQUEST_INFO_REPLICATION));
	/* Some reply must mark the end of the batch. */
	if (check->replies_left == 0) send_command(c, check, RESP_PING, SLICE(RESP_REQUEST_PING));
}

/* --- replies ------------------------------------------------------------------------------- */

static void on_copies(struct conn *c, struct conn_check *check, struct slice reply)
{
	/* A script or an eviction may have deleted the key. */
	const struct slice text = resp_is_nil(reply) ? SLICE("2") : resp_text(reply);
	check->is_waived = slice_eq(text, SLICE("1"));
	check->is_refused = !check->is_waived && !slice_eq(text, SLICE("2"));
	c->dest->confirms.copies = check->is_refused ? 0 : check->is_waived ? 1 : 2;
	if (check->is_refused) proof_log_refusal(c->dest, "GET " REDIS_COPIES_KEY, reply);
}

static enum progress_result on_count(struct conn *c, enum resp_id id, struct slice reply)
{
	return progress_on_reply(c->dest, id == RESP_INCR ? PROGRESS_BY_INCR : PROGRESS_BY_SCRIPT,
				 reply);
}

bool check_on_loose_reply(struct conn *c, enum resp_id id, struct slice reply)
{
	return on_count(c, id, reply) == PROGRESS_TRY_NEXT;
}

/* A recheck that finds another history fails all earlier replies. So the connection can go on with
 * the new history. */
static void on_info(struct conn *c, struct conn_check *check, struct slice reply)
{
	struct redis_identity now = redis_identity_of(reply);
	if (c->redis.identity.process == 0) c->redis.identity = now;
	check->is_refused |= !redis_identity_has_lasted(&c->redis.identity, &now);
	check->offset = redis_offset_of(reply);
	if (now.is_master && check->is_recheck) c->redis.identity.history = now.history;
}

/* A refusal is left to the side connection, which reports it. */
static void on_wait(struct prover *p, struct conn_check *check, struct slice reply)
{
	int64_t replicas = 0;
	if (check->has_changed && resp_integer(reply, &replicas) && replicas > 0)
		proof_on_wait(p, &check->proof);
}

void check_on_reply(struct conn *c, struct prover *p, struct conn_check *check, enum resp_id id,
		    struct slice reply)
{
	if (id == RESP_INCR || id == RESP_EVAL) {
		const enum progress_result result = on_count(c, id, reply);
		check->is_uncounted = result != PROGRESS_RAISED;
		check->has_changed = result == PROGRESS_RAISED;
		if (result == PROGRESS_NO_WRITES && check->has_writes) {
			check->is_refused = true;
			proof_log_refusal(c->dest, "INCR " REDIS_PROGRESS_KEY, reply);
		}
	} else if (id == RESP_GET) {
		on_copies(c, check, reply);
	} else if (id == RESP_LABEL) {
		on_info(c, check, reply);
	} else if (id == RESP_SPUBLISH) {
		check->has_changed |= !resp_is_error(reply);
	} else if (id == RESP_WAIT) {
		on_wait(p, check, reply);
	} else if (id == RESP_PUBLISH && resp_is_error(reply)) {
		proof_on_refused_publish(p, &check->proof, reply);
	}
	check->replies_left--;
}

enum check_result check_result(const struct conn_check *check)
{
	if (check->is_refused) return CHECK_REFUSED;
	if (check->has_writes && (check->is_uncounted || !check->counts)) return CHECK_VOID;
	if (check->is_waived || check->proof.state == PROOF_GIVEN) return CHECK_PASSED;
	return check->proof.state == PROOF_REFUSED ? CHECK_REFUSED : CHECK_OPEN;
}
