#include "proxy/redis/clients/client_commands.h"

#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/blocking/blocking.h"
#include "proxy/redis/clients/pause.h"
#include "proxy/redis/own_client.h"
#include "proxy/redis/reply.h"
#include "proxy/session/local.h"
#include "proxy/session/replies.h"

enum {
	IDS_MAX = 1000, /* of one command: each client is compared with all of them */
	PAUSE_MAX_MS = 1000000000,
};

/* Which clients are meant; what is NULL or 0 counts for all. */
struct whom {
	uint64_t *ids; /* [id_count] */
	uint32_t id_count;
	char *addr, *laddr, *user;
	uint64_t older_s;
	enum { ANY_TYPE, NORMAL, SUBSCRIBED, NO_CLIENT } type;
	bool skips_me;
};

struct tour {
	struct worker *home;
	uint32_t client_id; /* who asks ... */
	uint64_t long_id;   /* ... as CLIENT ID says it */
	struct request
	    *req; /* its place among the client's replies, as long as there is that client */
	char *pool;
	uint16_t what; /* RESP_CLIENT_LIST, ... */
	struct whom whom;
	bool one;	 /* CLIENT KILL address: +OK, or an error */
	bool for_all;	 /* PAUSE ALL, not PAUSE WRITE                         */
	uint64_t end_us; /* of PAUSE */
	bool with_error; /* UNBLOCK id ERROR */
	bool kills_me;
	uint32_t found;
	struct scratch lines;
};

void tour_free(struct tour **tour)
{
	struct tour *r = *tour;
	free(r->whom.ids);
	free(r->whom.addr);
	free(r->whom.laddr);
	free(r->whom.user);
	free(r->pool);
	scratch_fini(&r->lines);
	free(r);
	*tour = NULL;
}

/* --- reading the command ------------------------------------------------------------------- */

static char *text_of(struct slice s)
{
	char *text = strndup(s.p, s.n);
	if (!text) abort();
	return text;
}

static bool add_id(struct whom *w, struct slice s)
{
	int64_t id;
	if (!arg_integer(s, &id) || id <= 0 || w->id_count == IDS_MAX) return false;
	w->ids = xreallocarray(w->ids, w->id_count + 1, sizeof(*w->ids));
	w->ids[w->id_count++] = (uint64_t)id;
	return true;
}

static bool read_type(struct slice s, struct whom *w)
{
	bool others = resp_is(s, "master") || resp_is(s, "replica") || resp_is(s, "slave");
	w->type = resp_is(s, "normal")	 ? NORMAL
		  : resp_is(s, "pubsub") ? SUBSCRIBED
		  : others		 ? NO_CLIENT /* those are servers' */
					 : ANY_TYPE;
	return w->type != ANY_TYPE;
}

/* A wrong argument, and the text for it. False. */
static bool wrong(struct scratch *error, const char *text, struct slice quoted)
{
	scratch_printf(error, "-ERR %s", text);
	if (quoted.p) scratch_put_printable(error, quoted, 64);
	scratch_puts(error, quoted.p ? SLICE("'\r\n") : SLICE("\r\n"));
	return false;
}

static bool read_list(const struct command *cmd, struct tour *r, struct scratch *error)
{
	const struct slice *argv = cmd->argv;
	if (cmd->argc == 2) return true;
	if (cmd->argc == 4 && resp_is(argv[2], "type"))
		return read_type(argv[3], &r->whom) ||
		       wrong(error, "Unknown client type '", argv[3]);
	if (cmd->argc < 4 || !resp_is(argv[2], "id"))
		return wrong(error, "syntax error", (struct slice){ 0 });
	for (uint32_t i = 3; i < cmd->argc; i++)
		if (!add_id(&r->whom, argv[i]))
			return wrong(error, "Invalid client ID", (struct slice){ 0 });
	return true;
}

static bool read_filter(struct slice name, struct slice value, struct whom *w,
			struct scratch *error)
{
	int64_t seconds;
	const struct slice nothing = { 0 };
	if (resp_is(name, "id"))
		return add_id(w, value) ||
		       wrong(error, "client-id should be greater than 0", nothing);
	if (resp_is(name, "type"))
		return read_type(value, w) || wrong(error, "Unknown client type '", value);
	if (resp_is(name, "skipme")) {
		w->skips_me = resp_is(value, "yes");
		return w->skips_me || resp_is(value, "no") || wrong(error, "syntax error", nothing);
	}
	if (resp_is(name, "maxage")) {
		if (!arg_integer(value, &seconds) || seconds < 1)
			return wrong(error, "maxage is not an integer or out of range", nothing);
		w->older_s = (uint64_t)seconds;
		return true;
	}
	char **text = resp_is(name, "addr")    ? &w->addr
		      : resp_is(name, "laddr") ? &w->laddr
		      : resp_is(name, "user")  ? &w->user
					       : NULL;
	if (!text) return wrong(error, "syntax error", nothing);
	free(*text);
	*text = text_of(value);
	return true;
}

/* CLIENT KILL address, or CLIENT KILL with filters. */
static bool read_kill(const struct command *cmd, struct tour *r, struct scratch *error)
{
	r->whom.skips_me = cmd->argc > 3;
	r->one = cmd->argc == 3;
	if (r->one) r->whom.addr = text_of(cmd->argv[2]);
	else if (cmd->argc % 2) return wrong(error, "syntax error", (struct slice){ 0 });
	for (uint32_t i = 2; i + 1 < cmd->argc; i += 2)
		if (!read_filter(cmd->argv[i], cmd->argv[i + 1], &r->whom, error)) return false;
	return true;
}

static bool read_unblock(const struct command *cmd, struct tour *r, struct scratch *error)
{
	r->with_error = cmd->argc == 4 && resp_is(cmd->argv[3], "error");
	if (cmd->argc > 4 ||
	    (cmd->argc == 4 && !r->with_error && !resp_is(cmd->argv[3], "timeout")))
		return wrong(error, "CLIENT UNBLOCK reason should be TIMEOUT or ERROR",
			     (struct slice){ 0 });
	return add_id(&r->whom, cmd->argv[2]) ||
	       wrong(error, "value is not an integer or out of range", (struct slice){ 0 });
}

/* CLIENT PAUSE milliseconds [WRITE|ALL] */
static bool read_pause(const struct command *cmd, struct tour *r, uint64_t now_us,
		       struct scratch *error)
{
	const struct slice nothing = { 0 };
	int64_t ms;
	r->for_all = cmd->argc == 3 || resp_is(cmd->argv[3], "all");
	if (cmd->argc > 4) {
		scratch_puts(error, SLICE("-ERR unknown subcommand or wrong number of arguments "
					  "for '"));
		scratch_put_printable(error, cmd->argv[1], 64);
		scratch_puts(error, SLICE("'. Try CLIENT HELP.\r\n"));
		return false;
	}
	if (!r->for_all && !resp_is(cmd->argv[3], "write"))
		return wrong(error, "CLIENT PAUSE mode must be WRITE or ALL", nothing);
	if (!arg_integer(cmd->argv[2], &ms))
		return wrong(error, "timeout is not an integer or out of range", nothing);
	if (ms < 0) return wrong(error, "timeout is negative", nothing);
	r->end_us = now_us + (ms < PAUSE_MAX_MS ? (uint64_t)ms : PAUSE_MAX_MS) * 1000;
	return true;
}

static bool read_arguments(const struct command *cmd, struct tour *r, uint64_t now_us,
			   struct scratch *error)
{
	switch (r->what) {
	case RESP_CLIENT_LIST: return read_list(cmd, r, error);
	case RESP_CLIENT_KILL: return read_kill(cmd, r, error);
	case RESP_CLIENT_PAUSE: return read_pause(cmd, r, now_us, error);
	case RESP_CLIENT_UNPAUSE: return true;
	default: return read_unblock(cmd, r, error);
	}
}

/* --- going round --------------------------------------------------------------------------- */

static bool has_id(const struct whom *w, uint64_t id)
{
	for (uint32_t i = 0; i < w->id_count; i++)
		if (w->ids[i] == id) return true;
	return w->id_count == 0;
}

/* Whose id fits: does the rest? */
static bool is_meant(const struct tour *r, const struct client_conn *c, const struct local_env *env)
{
	const struct whom *w = &r->whom;
	const char *user = session_user_name(env->session, env->pool);
	return !(w->skips_me && env->client_id == r->long_id) &&
	       (!w->addr || strcmp(w->addr, env->peer) == 0) &&
	       (!w->laddr || strcmp(w->laddr, env->here) == 0) &&
	       (!w->user || strcmp(w->user, user) == 0) && env->connected_s >= w->older_s &&
	       (w->type == ANY_TYPE || w->type == (c->session.subscribed ? SUBSCRIBED : NORMAL));
}

static const char *last_command(const struct session *s)
{
	uint32_t id = s->last_command - 1u;
	if (id == RESP_XREAD_BLOCK) id = RESP_XREAD;
	if (id == RESP_XREADGROUP_BLOCK) id = RESP_XREADGROUP;
	return id < RESP_NOT_KNOWN ? resp_command_at(id)->op.name : "NULL";
}

static void visit(struct tour *r, struct client_conn *c, const struct local_env *env)
{
	switch (r->what) {
	case RESP_CLIENT_UNBLOCK: r->found += client_unblock(c, r->with_error); break;
	case RESP_CLIENT_KILL:
		r->found++;
		if (env->client_id == r->long_id) r->kills_me = true; /* once it is answered */
		else client_close(c);
		break;
	default: session_describe(env, last_command(&c->session), &r->lines);
	}
}

static void visit_all(struct worker *w, struct tour *r)
{
	struct client_conn *c, *next;
	if (r->what == RESP_CLIENT_PAUSE) pause_begin(w, r->pool, r->for_all, r->end_us);
	if (r->what == RESP_CLIENT_UNPAUSE) pause_cancel(w, r->pool);
	if (r->what == RESP_CLIENT_PAUSE || r->what == RESP_CLIENT_UNPAUSE) return;
	LIST_FOREACH_SAFE (c, &w->clients, all, next) {
		if (!has_id(&r->whom, client_long_id(c)) || !client_is_of_pool(c, r->pool))
			continue;
		struct local_env env = client_env(c, worker_entry(w, c->home));
		if (is_meant(r, c, &env)) visit(r, c, &env);
	}
}

static void pass_on(struct worker *w, struct tour *r)
{
	uint32_t next = (w->core.index + 1) % w->shared->threads;
	mailbox_post(&w->shared->workers[next]->mail,
		     &(struct mail){ .kind = WORKER_TOUR, .p = r });
}

static void answer(struct client_conn *c, struct tour *r)
{
	struct scratch text = { 0 };
	if (r->what == RESP_CLIENT_LIST) {
		struct session session = { .resp = r->req->via.dialect };
		struct local_env env = { .session = &session };
		put_text(&(struct local_reply){ .env = &env, .out = &text },
			 scratch_slice(&r->lines));
	} else if (r->what == RESP_CLIENT_PAUSE || r->what == RESP_CLIENT_UNPAUSE) {
		scratch_puts(&text, SLICE("+OK\r\n"));
	} else if (r->one) {
		scratch_puts(&text, r->found ? SLICE("+OK\r\n") : SLICE("-ERR No such client\r\n"));
	} else {
		scratch_printf(&text, ":%u\r\n", r->found);
	}
	client_on_answer(&r->req->bottom, r->req,
			 &(struct answer){ .bytes = scratch_slice(&text), .kind = REPLY_HIT });
	if (r->kills_me) client_stop_reading(c);
	scratch_fini(&text);
}

void client_begin_tour(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct worker *w = c->worker;
	struct scratch error = { 0 };
	struct tour *r = xcalloc(1, sizeof(*r));
	r->home = w;
	r->client_id = c->id;
	r->long_id = client_long_id(c);
	r->pool = text_of(slice_of(client_home(c, entry)->pool->spec->name));
	r->what = cmd->info->id;
	if (read_arguments(cmd, r, core_now(&w->core), &error)) {
		r->req = client_request(c, entry, cmd, NULL);
		visit_all(w, r);
		pass_on(w, r);
	} else {
		client_say(c, cmd->info, scratch_slice(&error));
		tour_free(&r);
	}
	scratch_fini(&error);
}

void worker_on_tour(struct worker *w, struct tour *r)
{
	struct client_conn *c;
	if (w->stopping) {
		tour_free(&r);
	} else if (w != r->home) {
		visit_all(w, r);
		pass_on(w, r);
	} else {
		LIST_FOREACH (c, &w->clients, all) {
			if (c->id == r->client_id) break;
		}
		if (c) answer(c, r);
		tour_free(&r);
	}
}
