/* Any bytes as the stream of a client that speaks binary, and any text as what servers answer to
 * each of its requests. How the stream arrives must not matter, what servers would be sent must be
 * one request of the text protocol, and what the client gets must be whole replies. The input: one
 * byte for the step, the stream, 0xff 0xff, the answer. */
#include <stdio.h>
#include <stdlib.h>

#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/codec_mc_binary.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n);

#define MUST(x)                                                         \
	do {                                                            \
		if (!(x)) {                                             \
			fprintf(stderr, "line %d: %s\n", __LINE__, #x); \
			abort();                                        \
		}                                                       \
	} while (0)

enum { HEADER = 24, BODY_AT = 8 };

static struct codec_limits limits = {
	.value_max_bytes = 6000,
	.request_max_bytes = 8192,
	.args_max = 50,
	.allow_flush = true,
};

static uint32_t length_at(const char *p)
{
	uint32_t v;
	memcpy(&v, p, sizeof(v));
	return be32toh(v);
}

/* In a block of exactly its size, so that reading past n is seen. It has to live as long as `b`. */
static enum parse_result parse(struct parser *p, const char *data, size_t n, char **block_out,
			       struct mc_binary *b)
{
	*block_out = malloc(n ? n : 1);
	memcpy(*block_out, data, n);
	return mc_binary_parse(p, &limits, *block_out, n, b);
}

/* Whole replies, one behind the other. */
static void check_replies(struct slice out)
{
	while (out.n > 0) {
		MUST(out.n >= HEADER);
		MUST(out.p[0] == (char)0x81);
		size_t n = HEADER + (size_t)length_at(out.p + BODY_AT);
		MUST(n <= out.n);
		out = (struct slice){ out.p + n, out.n - n };
	}
}

struct collect {
	struct merge_sink sink;
	struct scratch out;
};

static void collect_emit(struct merge_sink *sink, int part, struct slice bytes)
{
	(void)part;
	scratch_puts(&((struct collect *)sink)->out, bytes);
}

/* If a server may say this, the client gets whole replies. */
static void check_answer(const struct mc_binary *b, struct slice text)
{
	struct collect c = { .sink.emit = collect_emit };
	struct reply_resume resume = { 0 };
	struct reply reply;
	char *said = malloc(text.n ? text.n : 1);
	memcpy(said, text.p, text.n);
	if (codec_mc_text.parse_reply(b->cmd.info, b->cmd.head, said, text.n, &resume, &reply) ==
	    PARSE_OK) {
		mc_binary_reply(b->asked, (struct slice){ said, reply.n }, &c.sink);
		check_replies(scratch_slice(&c.out));
	}
	scratch_fini(&c.out);
	free(said);
}

/* The text codec finds the same request in what a server would be sent. */
static void check_request(const struct mc_binary *b)
{
	struct parser parser = { 0 };
	struct parse_resume resume = { 0 };
	struct command again;
	struct scratch sent = { 0 };
	size_t skip = 0;
	scratch_puts(&sent, b->cmd.head);
	if (b->has_value) {
		scratch_puts(&sent, b->value);
		scratch_put(&sent, "\r\n", 2);
	}
	MUST(codec_mc_text.parse_request(&parser, &limits, sent.p, sent.n, &resume, &again,
					 &skip) == PARSE_OK);
	MUST(again.info->id == b->cmd.info->id && again.info->tags == b->cmd.info->tags);
	MUST(again.consumed == sent.n);
	MUST(again.key_count == b->cmd.key_count);
	if (again.key_count > 0) MUST(slice_eq(again.key, b->cmd.key));
	parser_fini(&parser);
	scratch_fini(&sent);
}

/* `whole`: what came of all bytes at once. Of a batch, a part may be a request already. */
static void check_pieces(const char *data, size_t n, size_t step, enum parse_result whole)
{
	struct parser parser = { 0 };
	for (size_t at = 0; at < n; at += step) {
		struct mc_binary b;
		char *block;
		enum parse_result result = parse(&parser, data, at, &block, &b);
		free(block);
		if (result == PARSE_NEED) {
			MUST(b.need > at);
			continue;
		}
		MUST(result == whole);
		break;
	}
	parser_fini(&parser);
}

/* The same bytes from a client that has to log in first. */
static void check_login(const char *data, size_t n)
{
	struct parser parser = { 0 };
	struct mc_login in;
	char *block = malloc(n);
	memcpy(block, data, n);
	const bool binary = mc_binary_begins(block[0]);
	enum parse_result r =
	    binary ? mc_binary_parse_login(&parser, block, n, &in) : mc_parse_login(block, n, &in);
	if (r == PARSE_NEED) MUST(in.need > n || (!binary && in.need == 0));
	else MUST(in.consumed > 0 && in.consumed <= n);
	if (binary && r != PARSE_NEED) {
		check_replies(in.answer);
		check_replies(in.welcome);
	}
	parser_fini(&parser);
	free(block);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
	if (n < 1) return 0;
	size_t step = 1 + bytes[0] % 16;
	limits.meta_commands = bytes[0] & 16;
	limits.cas_tags = bytes[0] & 32;
	const char *p = (const char *)bytes + 1, *end = (const char *)bytes + n;
	const char *answer = memmem(p, (size_t)(end - p), "\xff\xff", 2);
	struct slice text = { answer ? answer + 2 : end, answer ? (size_t)(end - answer - 2) : 0 };
	if (answer) end = answer;
	struct parser parser = { 0 };
	while (p < end) {
		struct mc_binary b;
		char *block;
		size_t left = (size_t)(end - p);
		enum parse_result result = parse(&parser, p, left, &block, &b);
		check_pieces(p, left, step, result);
		check_login(p, left);
		if (result != PARSE_NEED) MUST(b.cmd.consumed > 0 && b.cmd.consumed <= left);
		if (result != PARSE_OK && result != PARSE_NEED) check_replies(b.cmd.error);
		if (result == PARSE_SKIP && b.cmd.head.n > 0) check_request(&b);
		if (result == PARSE_OK && b.cmd.info->route != OP_LOCAL) {
			check_request(&b);
			check_answer(&b, text);
		}
		free(block);
		if (result == PARSE_NEED || result == PARSE_FATAL) break;
		size_t taken = b.cmd.consumed + (result == PARSE_SKIP ? b.skip : 0);
		if (taken >= left) break;
		p += taken;
	}
	parser_fini(&parser);
	return 0;
}
