#include "proxy/routes/types/rack_scripts.h"

#include <xxhash.h>

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/routes/fan.h"
#include "proxy/routes/multi.h"
#include "proxy/shared/scripts.h"

#define NO_SCRIPT SLICE("-NOSCRIPT No matching script. Please use EVAL.\r\n")

struct script_check {
	struct snapshot_view *view; /* a reference that keeps the route and its cache alive */
	uint64_t *place;	    /* the slot in rack_scripts.found */
	uint64_t hash;
	bool is_found, is_sent;
};

/* Gets each replica's reply to SCRIPT EXISTS, and finally the reply to the EVALSHA itself. If a
 * replica fails to answer SCRIPT EXISTS, that replica is ignored: it would not get the EVALSHA
 * either, whether or not it has the script. */
static void check_on_answer(struct fan *f, const struct answer *a)
{
	struct script_check *check = fan_state(f);
	if (check->is_sent) {
		fan_answer(f, a);
		return;
	}
	if (slice_eq(a->bytes, SLICE(RESP_SCRIPT_MISSING))) {
		fan_answer(f, &(struct answer){ .bytes = NO_SCRIPT, .kind = REPLY_ERROR });
		return;
	}
	check->is_found |= slice_eq(a->bytes, SLICE(RESP_SCRIPT_FOUND));
	if (f->pending > 0) return;
	if (check->is_found) __atomic_store_n(check->place, check->hash, __ATOMIC_RELAXED);
	check->is_sent = true;
	route_send(&f->by->base, fan_request(f, FAN_AWAITED, f->info, f->head, f->body, f->in));
}

static void check_fini(struct fan *f)
{
	view_unref(((struct script_check *)fan_state(f))->view);
}

static const struct handle_type check_type = { .on_answer = check_on_answer,
					       .fan_fini = check_fini };

static bool is_checked(const struct request *req)
{
	return fan_parent(req) != NULL &&
	       ((const struct fan *)req->bottom.owner)->type == &check_type;
}

/* The value for rack_scripts.found. It changes after each SCRIPT FLUSH, and whenever a server turns
 * out to be missing a script, so that earlier checks no longer count. */
static uint64_t hash_of(const struct rack_plan *plan, const struct request *req,
			const struct script_digest *digest)
{
	const struct ask ask = {
		.info = req->info, .key = req->key, .head = req->head, .view = req->view
	};
	uint64_t seed = scripts_losses(req->view->core->scripts);
	for (uint32_t i = 0; i < plan->replica_count; i++)
		seed = tree_add_owner(seed, plan->replicas[i].route, &ask);
	return XXH3_64bits_withSeed(digest->bytes, sizeof(digest->bytes), seed);
}

static void ask_replicas(struct fan *f, const struct rack_plan *plan, struct slice digits)
{
	const struct op_info *info = &resp_command_at(RESP_SCRIPT_EXISTS)->op;
	const struct ask ask = fan_question(f);
	struct scratch head = { 0 };
	resp_put_command(&head, RESP_WORDS(SLICE("SCRIPT"), SLICE("EXISTS"), digits));
	for (uint32_t i = 0; i < plan->replica_count; i++) {
		struct request *req = fan_request(f, FAN_AWAITED, info, scratch_slice(&head),
						  (struct slice){ 0 }, NULL);
		const struct route *pool = tree_descend(plan->replicas[i].route, &ask);
		req->key_count = 1;
		req->retry_mode = RETRY_MODE_NONE;
		/* If a pool's keys are moving, or the replica is not a plain pool, we cannot tell
		 * which server will run the script. Treat the script as missing, so that the client
		 * sends its text with EVAL. */
		if (tree_of(pool) != NULL || pool->pool->in_transition)
			request_say_later(f->core, req, REPLY_HIT, SLICE(RESP_SCRIPT_MISSING));
		else route_send(pool, req);
	}
	scratch_fini(&head);
}

static bool take_unknown(const struct tree_route *t, struct rack_scripts *scripts,
			 const struct rack_plan *plan, struct request *req, struct slice digits)
{
	struct script_digest digest;
	if (!script_digest_read(digits, &digest)) {
		request_say_later(req->view->core, req, REPLY_ERROR, NO_SCRIPT);
		return true;
	}
	if (scripts_find(req->view->core->scripts, &digest, NULL)) return false;
	const uint64_t hash = hash_of(plan, req, &digest);
	uint64_t *place = &scripts->found[hash % RACK_SCRIPTS_PLACES];
	if (__atomic_load_n(place, __ATOMIC_RELAXED) == hash) return false;
	struct fan *f = fan_new_sized(t, req, sizeof(struct script_check));
	f->type = &check_type;
	*(struct script_check *)fan_state(f) =
	    (struct script_check){ .view = req->view, .place = place, .hash = hash };
	req->view->refs++;
	fan_hold_client(f);
	ask_replicas(f, plan, digits);
	return true;
}

bool rack_scripts_take(const struct tree_route *t, struct rack_scripts *scripts,
		       const struct rack_plan *plan, struct request *req)
{
	struct parser p;
	struct command cmd;
	if (is_checked(req)) return false;
	const struct slice digits =
	    multi_read_again(req, req->head, &p, &cmd) ? cmd.argv[1] : SLICE("");
	const bool is_taken = take_unknown(t, scripts, plan, req, digits);
	parser_fini(&p);
	return is_taken;
}
