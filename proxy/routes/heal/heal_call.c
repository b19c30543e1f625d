#include "proxy/routes/heal/heal_call.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/resp_commands.h"

enum { WARN_US = 10000000, WARN_CHARS = 200 };

struct heal_call {
	struct heal_server *server;
	heal_reply_fn *fn;
	void *ctx;
	const char *script; /* NULL: the command is HEAL_QUESTION */
	struct heal_args args;
	bool is_by_digest;
};

void heal_arg(struct heal_args *args, struct slice word)
{
	resp_put_bulk(&args->text, word);
	args->count++;
}

void heal_arg_number(struct heal_args *args, uint64_t number)
{
	char digits[24];
	snprintf(digits, sizeof(digits), "%" PRIu64, number);
	heal_arg(args, slice_of(digits));
}

void heal_arg_unique(struct heal_args *args, struct healer *h)
{
	char unique[32];
	snprintf(unique, sizeof(unique), "%.8s%" PRIx64, h->worker, ++h->calls);
	heal_arg(args, slice_of(unique));
}

void heal_arg_clear(struct heal_args *args, struct healer *h, const char *what, uint32_t rack,
		    struct slice key, struct slice value)
{
	if (args->count == 0) heal_arg_unique(args, h);
	heal_arg(args, slice_of(what));
	heal_arg(args, slice_of(rack < HEAL_RACKS_MAX ? h->racks[rack].name : ""));
	heal_arg(args, key);
	heal_arg(args, value);
}

void heal_warn(const struct heal_server *s, const char *what, struct slice said)
{
	struct healer *h = s->healer;
	struct scratch text = { 0 };
	if (core_now(h->core) < h->log_after_us) return;
	h->log_after_us = core_now(h->core) + WARN_US;
	while (said.n > 0 && (said.p[said.n - 1] == '\n' || said.p[said.n - 1] == '\r')) said.n--;
	scratch_put_printable(&text, said, WARN_CHARS);
	log_warn("healing: pool %s, server %s %s: %.*s", h->racks[s->rack].name, s->name, what,
		 (int)text.n, text.n > 0 ? text.p : "");
	scratch_fini(&text);
}

static void send_script(struct heal_call *call);

/* If `error` says that the server has not run the script by its digest, send the script again as
 * text, and return true. */
static bool sends_text(struct heal_call *call, struct slice error)
{
	const enum redis_digest_answer answer = redis_digest_read(error);
	if (!call->is_by_digest || answer == DIGEST_RAN || call->server->dest == NULL) return false;
	call->server->refuses_digests = answer == DIGEST_REFUSED;
	call->is_by_digest = false;
	send_script(call);
	return true;
}

static void on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct heal_call *call = f->owner;
	struct heal_server *s = call->server;
	struct heal_reply reply = { .server = s, .bytes = a->bytes };
	reply.is_good = !a->err && !resp_is_error(a->bytes);
	reply.is_refused = !reply.is_good && !a->err && !resp_is_servers_fault(a->bytes);
	if (a->err || !sends_text(call, a->bytes)) {
		if (reply.is_refused && call->script != NULL)
			heal_warn(s, "refuses a script", a->bytes);
		if (call->fn != NULL) call->fn(call->ctx, &reply);
		s->users--;
		scratch_fini(&call->args.text);
		free(call);
	}
	request_drop(s->healer->core, req);
}

/* heal_put.lua is the only script that writes clients' keys, and those keys must not move during
 * the write. So the script's request holds a reference to the worker's current snapshot of the
 * configuration. A ring change waits for that reference to be released, which happens when the
 * write is answered. */
static void send_command(struct heal_call *call, unsigned id, struct slice command)
{
	struct dest *d = call->server->dest;
	const struct frame bottom = { .reply = on_answer, .owner = call };
	struct request *req = request_new_own(d->core, &resp_command_at(id)->op, bottom, command);
	req->retry_mode = RETRY_MODE_NONE;
	/* Use a separate connection for heal_check.lua. The dumps in its replies may take long on a
	 * slow link, and other requests must not wait behind them. */
	if (call->script == lua_heal_check) req->via = lane_look(2);
	if (call->script != lua_heal_put) {
		dest_send_direct(d, req);
		return;
	}
	request_enter_view(req, d->pool, d->core->view);
	dest_send(d, req);
}

static void send_script(struct heal_call *call)
{
	struct scratch text = { 0 }, by_digest = { 0 };
	resp_put_head(&text, '*', 4 + (uint64_t)call->args.count);
	resp_put_bulk(&text, SLICE("EVAL"));
	resp_put_bulk(&text, slice_of(call->script));
	if (call->is_by_digest)
		redis_digest_put(&by_digest, &call->server->healer->digests, scratch_slice(&text));
	struct scratch *command = call->is_by_digest ? &by_digest : &text;
	/* The call may pass through another node, which needs a key to route it by, and refuses our
	 * reserved keys. So each call names one dummy key, which no script uses. */
	resp_put_bulk(command, SLICE("1"));
	resp_put_bulk(command,
		      slice_of(call->script == lua_heal_check ? HEAL_CHECK_KEY : "twinring"));
	scratch_puts(command, scratch_slice(&call->args.text));
	send_command(call, RESP_IMPORT_PIECE, scratch_slice(command));
	scratch_fini(&text);
	scratch_fini(&by_digest);
}

static struct heal_call *call_new(struct heal_server *s, heal_reply_fn *fn, void *ctx)
{
	struct heal_call *call = xmalloc(sizeof(*call));
	*call = (struct heal_call){ .server = s, .fn = fn, .ctx = ctx };
	s->users++;
	return call;
}

void heal_call(struct heal_server *s, const char *script, struct heal_args *args, heal_reply_fn *fn,
	       void *ctx)
{
	struct heal_call *call = call_new(s, fn, ctx);
	call->script = script;
	call->args = *args;
	/* Send scripts as text until the server has answered its first poll (heal_poll.lua). That
	 * poll checks whether the server is empty, so it must run before any client's write. If the
	 * poll were sent by digest, it could get NOSCRIPT, and clients' writes could overtake its
	 * retry. */
	call->is_by_digest = !s->refuses_digests && s->facts.run_id[0] != '\0';
	*args = (struct heal_args){ 0 };
	send_script(call);
}

void heal_ask_node(struct heal_server *s, heal_reply_fn *fn, void *ctx)
{
	send_command(call_new(s, fn, ctx), RESP_SELECT, SLICE(HEAL_QUESTION "\r\n"));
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
