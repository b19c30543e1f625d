/* Any bytes as the requests of one client of a Sentinel listener: never a crash, and each request
 * gets whole replies. The first byte says whether the listener has a password. */
#include <stdlib.h>

#include "proxy/sentinel/commands.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void ignore_event(void *, const char *, struct slice)
{
}

/* Its loop never turns, so it connects to nothing. */
static struct announcer *announcer_of_test(void)
{
	static struct io_loop loop;
	static struct topology *topology;
	static struct announcer *announcer;
	if (announcer != NULL) return announcer;
	struct replica_spec address = { .endpoint = { (char *)"127.0.0.1", 1 } };
	const struct replica_list list = { &address, 1 };
	struct master_spec master = { (char *)"m", (char *)"p", list, list };
	const struct sentinel_spec spec = {
		.masters = &master, .master_count = 1, .peers = list, .down_after_ms = 1000
	};
	if (!io_loop_init(&loop)) abort();
	topology = topology_new();
	announcer = announcer_new(&(struct announcer_env){ &loop, &topology, ignore_event, NULL },
				  &spec, NULL);
	return announcer;
}

/* The codec reads a pushed message as the array that it is. */
static void check_replies(struct scratch *out)
{
	if (out->n == 0) abort();
	for (size_t at = 0; at < out->n;) {
		struct reply_resume resume = { 0 };
		struct reply reply = { 0 };
		if (out->p[at] == '>') out->p[at] = '*';
		if (codec_resp.parse_reply(codec_resp.op(RESP_EVAL), (struct slice){ 0 },
					   out->p + at, out->n - at, &resume, &reply) != PARSE_OK)
			abort();
		at += reply.n;
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	static const struct codec_limits limits = { .value_max_bytes = 16384,
						    .request_max_bytes = 16384,
						    .args_max = 256 };
	if (n == 0) return 0;
	struct announcer *announcer = announcer_of_test();
	struct sentinel_session client = { .session.resp = 2 };
	struct slice rest = { (const char *)data + 1, n - 1 };
	struct parser parser = { 0 };
	struct scratch out = { 0 };
	struct command cmd;
	const struct sentinel_request request = { announcer, &(struct sentinel_figures){ 0 },
						  &client, &parser, &cmd };
	announcer_set_password(announcer, data[0] == 'p' ? xstrdup("secret") : NULL);
	while (resp_next_command(&parser, &limits, &rest, &cmd)) {
		scratch_clear(&out);
		sentinel_answer(&request, &out);
		subscriptions_deliver(&client.subscriptions, client.session.resp, SLICE("+sdown"),
				      SLICE("master m 127.0.0.1 1"), &out);
		check_replies(&out);
	}
	sentinel_session_fini(&client);
	parser_fini(&parser);
	scratch_fini(&out);
	return 0;
}
