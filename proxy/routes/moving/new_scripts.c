#include "proxy/routes/moving/new_scripts.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_import.h"
#include "proxy/server/destination.h"
#include "proxy/shared/scripts.h"

struct offer {
	struct request_state base;
	struct scratch digests;
};

static void offer_fini(struct request_state *state)
{
	scratch_fini(&((struct offer *)state)->digests);
}

static void put_question(struct scratch *out, struct slice digests)
{
	resp_put_head(out, '*', 2 + digests.n / SCRIPT_DIGITS);
	resp_put_bulk(out, SLICE("SCRIPT"));
	resp_put_bulk(out, SLICE("EXISTS"));
	for (size_t at = 0; at < digests.n; at += SCRIPT_DIGITS)
		resp_put_bulk(out, (struct slice){ digests.p + at, SCRIPT_DIGITS });
}

/* Load the missing scripts on the server. This relies on conn_scripts.h: before a client's SCRIPT
 * EXISTS is sent, the connection loads every script that the command names, if the proxy has its
 * text. So we only need to send a SCRIPT EXISTS that looks like a client's. */
static void load(struct dest *d, const struct request *asked, struct slice digests)
{
	struct core *core = asked->view->core;
	struct scratch head = { 0 };
	put_question(&head, digests);
	struct request *req = request_new_own(core, &resp_command_at(RESP_SCRIPT_EXISTS)->op,
					      request_unheeded(core), scratch_slice(&head));
	request_enter_view(req, asked->pool, asked->view);
	dest_send(d, req);
	scratch_fini(&head);
}

static void on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	const struct slice digests = scratch_slice(&((const struct offer *)req->state)->digests);
	struct scratch lacking = { 0 };
	struct resp_cursor rest;
	if (!a->err && resp_enter(a->bytes, &rest) && rest.left == digests.n / SCRIPT_DIGITS) {
		for (size_t at = 0; at < digests.n; at += SCRIPT_DIGITS)
			if (slice_eq(resp_next(&rest), SLICE(":0\r\n")))
				scratch_put(&lacking, digests.p + at, SCRIPT_DIGITS);
	}
	if (lacking.n > 0) load(f->owner, req, scratch_slice(&lacking));
	scratch_fini(&lacking);
	request_drop(req->view->core, req);
}

/* Ask which scripts the server has. The SCRIPT EXISTS is labelled as an internal command
 * (IMPORT_TAG). If it looked like a client's command, the connection would first load all the
 * scripts, even those that the server already has (see load()). */
static void ask(struct snapshot_view *view, const struct server_pool *pool, struct dest *d,
		struct slice digests)
{
	struct scratch head = { 0 };
	put_question(&head, digests);
	struct request *req =
	    request_new_own(view->core, redis_import_op(IMPORT_TAG),
			    (struct frame){ .reply = on_answer, .owner = d }, scratch_slice(&head));
	struct offer *offer = request_new_state(req, sizeof(*offer), offer_fini);
	scratch_puts(&offer->digests, digests);
	request_enter_view(req, pool, view);
	dest_send(d, req);
	scratch_fini(&head);
}

static bool has_slice_in(const struct transition_rules *rules, enum phase phase)
{
	for (uint32_t i = 0; i < TRANSITION_SLICES; i++)
		if (rules->phases[i] == phase) return true;
	return false;
}

static bool serves_already(const struct pool_spec *ring, const struct server_spec *server)
{
	for (uint32_t i = 0; i < ring->server_count; i++)
		if (!ring->servers[i].ejected &&
		    server_spec_same_address(&ring->servers[i], server))
			return true;
	return false;
}

void new_scripts_offer(struct snapshot_view *view, const struct server_pool *pool)
{
	const struct pool_spec *spec = pool->spec;
	if (!pool->next || spec->protocol != PROTOCOL_REDIS || !spec->allow_scripts) return;
	const bool goes_back = has_slice_in(&spec->transition->rules, PHASE_HOLD_R);
	if (!goes_back && !has_slice_in(&spec->transition->rules, PHASE_HOLD)) return;
	/* In a rollback, ask all old servers. A client's EVAL may have given a script only to a new
	 * server, and that server's keys can now move back to any old server. */
	const struct server_pool *ring = goes_back ? pool : pool->next;
	struct scratch digests = { 0 };
	scripts_list_named(view->core->scripts, &digests);
	for (uint32_t i = 0; digests.n > 0 && i < ring->spec->server_count; i++) {
		const struct server_spec *server = &ring->spec->servers[i];
		if (!server->ejected && (goes_back || !serves_already(spec, server)))
			ask(view, pool, view->dests[ring->dest_base + i], scratch_slice(&digests));
	}
	scratch_fini(&digests);
}
