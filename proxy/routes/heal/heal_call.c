#include "proxy/routes/heal/heal_call.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/server/site_link.h"

enum { WARN_US = 10000000, WARN_CHARS = 200 };

struct heal_call {
	struct heal_server *server;
	heal_reply_fn *fn;
	void *ctx;
	bool is_script;
};

void heal_arg(struct heal_args *args, struct slice word)
{
	resp_put_bulk(&args->text, word);
	args->count++;
}

void heal_warn(const struct heal_server *s, const char *what, struct slice error)
{
	struct healer *h = s->healer;
	struct scratch text = { 0 };
	if (core_now(h->core) < h->log_after_us) return;
	h->log_after_us = core_now(h->core) + WARN_US;
	while (error.n > 0 && (error.p[error.n - 1] == '\n' || error.p[error.n - 1] == '\r'))
		error.n--;
	scratch_put_printable(&text, error, WARN_CHARS);
	log_warn("healing: pool %s, server %s %s: %.*s", h->racks[s->rack].name, s->name, what,
		 (int)text.n, text.n > 0 ? text.p : "");
	scratch_fini(&text);
}

static void on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct heal_call *call = f->owner;
	struct heal_server *s = call->server;
	struct heal_reply reply = { .server = s, .bytes = a->bytes };
	const bool is_error = a->err || resp_is_error(a->bytes);
	const bool has_failed = a->err || (is_error && resp_is_servers_fault(a->bytes));
	reply.is_good = call->is_script ? !is_error : !has_failed;
	reply.is_refused = !reply.is_good && !has_failed;
	if (reply.is_refused) heal_warn(s, "refuses a script", a->bytes);
	call->fn(call->ctx, &reply);
	s->users--;
	free(call);
	request_drop(s->healer->core, req);
}

/* A request that keeps its view holds up a ring change until it is answered. */
static void send_call(struct heal_call what, const struct op_info *info, struct slice command,
		      const struct heal_lane *lane, bool keeps_view)
{
	struct heal_call *call = xmalloc(sizeof(*call));
	struct dest *d = what.server->dest;
	const struct frame bottom = { .reply = on_answer, .owner = call };
	struct request *req = request_new_own(d->core, info, bottom, command);
	*call = what;
	call->server->users++;
	req->patience = PATIENCE_NONE;
	if (keeps_view) request_enter_view(req, d->pool, d->core->view);
	if (lane != NULL) {
		req->lane = lane->lane;
		req->via = lane_shared(lane->dialect);
		if (lane->is_straight && d->pool->spec->site_digest != 0) site_mark_straight(req);
	}
	if (keeps_view) dest_send(d, req);
	else dest_send_direct(d, req);
}

void heal_call(struct heal_server *s, const char *script, struct heal_args *args,
	       const struct heal_lane *lane, heal_reply_fn *fn, void *ctx)
{
	struct scratch text = { 0 };
	resp_put_head(&text, '*', 4 + (uint64_t)args->count);
	resp_put_bulk(&text, SLICE("EVAL"));
	resp_put_bulk(&text, slice_of(script));
	/* A node's proxy wants a key, and refuses ours. No script uses this one. */
	resp_put_bulk(&text, SLICE("1"));
	resp_put_bulk(&text, SLICE("twinring"));
	scratch_puts(&text, scratch_slice(&args->text));
	scratch_fini(&args->text);
	args->count = 0;
	send_call((struct heal_call){ s, fn, ctx, true }, &resp_command_at(RESP_IMPORT_PIECE)->op,
		  scratch_slice(&text), lane, lane != NULL || script == lua_heal_put);
	scratch_fini(&text);
}

void heal_command(struct heal_server *s, const struct op_info *info, struct slice command,
		  const struct heal_lane *lane, heal_reply_fn *fn, void *ctx)
{
	send_call((struct heal_call){ s, fn, ctx, false }, info, command, lane, lane != NULL);
}

/* --- replies --------------------------------------------------------------------------------- */

struct slice heal_next_text(struct slice *elements)
{
	return elements->n > 0 ? resp_text(resp_next_value(elements)) : (struct slice){ 0 };
}

uint64_t heal_next_number(struct slice *elements)
{
	int64_t number = 0;
	if (elements->n == 0 || !resp_integer(resp_next_value(elements), &number)) return 0;
	return number > 0 ? (uint64_t)number : 0;
}

struct slice heal_next_elements(struct slice *elements)
{
	return elements->n > 0 ? resp_elements(resp_next_value(elements)) : (struct slice){ 0 };
}

void heal_keep_text(char *to, size_t room, struct slice text)
{
	const size_t n = text.n < room ? text.n : room - 1;
	if (n > 0) memcpy(to, text.p, n);
	to[n] = '\0';
}
