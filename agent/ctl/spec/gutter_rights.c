#include "agent/ctl/spec/gutter_rights.h"

#include "agent/view/out.h"
#include "common/client/server_round.h"
#include "common/model/pool/own_names.h"
#include "common/proto/redis/codec_resp.h"

enum { ASKED_MAX = 16, ASK_MS = 1000, ANSWER_MAX = 4096 };

struct rights_check {
	struct round_call call;
	const struct server_spec *server;
	bool is_denied;
};

/* In both Redis and Valkey, a NOPERM error contains "to access" if the key is denied, and "to run"
 * if the command is denied. */
static void on_answer(void *ctx, const struct server_answer *a)
{
	struct rights_check *check = ctx;
	const struct slice of_keys = SLICE(" to access ");
	check->call.is_over = true;
	check->is_denied = a->why == NULL && slice_begins(a->bytes, SLICE("-NOPERM")) &&
			   memmem(a->bytes.p, a->bytes.n, of_keys.p, of_keys.n) != NULL;
}

/* Test the rights with SET XX GET. That command needs both read and write access to the key, but
 * does not create the key. */
static void ask(void *ctx)
{
	struct rights_check *check = ctx;
	const char *key = OWN_GUTTER_PREFIX "check";
	struct scratch request = { 0 };
	resp_put_strings(&request, RESP_STRINGS("SET", key, "", "XX", "GET"));
	server_conn_ask(check->call.conn, SERVER_RESP, scratch_slice(&request), on_answer, check);
	scratch_fini(&request);
}

void gutter_rights_warn(const struct pool_spec *before, const struct pool_spec *wanted)
{
	struct rights_check checks[ASKED_MAX];
	uint32_t count = 0;
	if (wanted->protocol != PROTOCOL_REDIS || wanted->gutter_ms == 0) return;
	if (before != NULL && before->gutter_ms > 0) return;
	struct server_round *round = server_round_new();
	for (uint32_t i = 0; i < wanted->server_count && count < ASKED_MAX; i++) {
		const struct server_spec *server = &wanted->servers[i];
		const struct server_peer peer = { .endpoint = server->endpoint,
						  .protocol = PROTOCOL_REDIS,
						  .login = server_login_of(wanted, server),
						  .timeout_ms = ASK_MS,
						  .answer_max = ANSWER_MAX };
		if (peer.login.user == NULL) continue; /* the default user is rarely limited */
		checks[count] = (struct rights_check){ .server = server };
		server_round_add(round, &checks[count].call, &peer, ask, &checks[count]);
		count++;
	}
	server_round_wait(round, ASK_MS);
	server_round_free(&round);
	for (uint32_t i = 0; i < count; i++)
		if (checks[i].is_denied)
			out_note("warning: on %s, the pool's user has no access to the gutter's "
				 "keys, so requests fail while another server is silent. Add "
				 "~" OWN_GUTTER_PREFIX "* to the user's ACL",
				 checks[i].server->ring_name);
}
