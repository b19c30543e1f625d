/* memcached's binary protocol: what each request becomes in the text protocol, what each answer
 * becomes in binary, and what is refused. The replies are those of memcached 1.6.18, taken from a
 * running one. */
#include <check.h>
#include <endian.h>
#include <stdlib.h>

#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/codec_mc_binary.h"

static const struct codec_limits limits = {
	.value_max_bytes = 1000,
	.request_max_bytes = 2000,
	.args_max = 100,
	.allow_flush = true,
	.meta_commands = true,
};

#define S(lit)                       \
	{                            \
		lit, sizeof(lit) - 1 \
	}
#define NONE          \
	{             \
		"", 0 \
	}
#define ZERO4 "\0\0\0\0"
#define K50   "kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk"
#define K250  K50 K50 K50 K50 K50

/* A request or a reply, in the order of its bytes. */
struct frame {
	uint8_t opcode;
	uint16_t status;
	struct slice extras, key, value;
	uint64_t cas;
};

static void put_frame(struct scratch *out, char magic, const struct frame *f)
{
	char h[24] = { magic, (char)f->opcode, 0, (char)f->key.n, (char)f->extras.n, 0,
		       0,     (char)f->status };
	uint32_t body = htobe32((uint32_t)(f->extras.n + f->key.n + f->value.n));
	uint64_t cas = htobe64(f->cas);
	memcpy(h + 8, &body, 4);
	memcpy(h + 12, "\0op\n", 4);
	memcpy(h + 16, &cas, 8);
	scratch_put(out, h, sizeof(h));
	scratch_puts(out, f->extras);
	scratch_puts(out, f->key);
	scratch_puts(out, f->value);
}

static void same(struct slice got, struct slice want)
{
	if (slice_eq(got, want)) return;
	struct scratch a = { 0 }, b = { 0 };
	scratch_put_printable(&a, got, 4000);
	scratch_put_printable(&b, want, 4000);
	ck_abort_msg("got '%.*s', want '%.*s'", (int)a.n, a.p, (int)b.n, b.p);
}

/* The bytes in a block of exactly their size, so that the sanitizer sees a byte too many. */
static char *exactly(struct slice bytes)
{
	char *copy = malloc(bytes.n ? bytes.n : 1);
	memcpy(copy, bytes.p, bytes.n);
	return copy;
}

/* --- requests ------------------------------------------------------------------------------ */

struct row {
	struct frame ask;
	int op; /* enum mc_op */
	struct slice head;
	int old_op; /* for servers without meta commands ... */
	struct slice old_head;
	uint16_t old_status; /* ... or how it is refused then */
};

#define SET8	 S("\0\0\0\7\0\0\0\144")
#define COUNT(t) S("\0\0\0\0\0\0\0\5\377\377\377\377\377\377\377\377" t)
#define NEVER	 "\377\377\377\377"

/* clang-format off */
static const struct row rows[] = {
	{ { 0x00, 0, NONE, S("k"), NONE, 0 }, MC_GETS, S("gets k\r\n"), MC_GETS, S("gets k\r\n"), 0 },
	{ { 0x0c, 0, NONE, S(K250), NONE, 0 }, MC_GETS, S("gets " K250 "\r\n"),
	  MC_GETS, S("gets " K250 "\r\n"), 0 },
	{ { 0x00, 0, NONE, S("a b\n"), NONE, 0 }, MC_MG, S("mg YSBiCg== v f c b\r\n"), 0, NONE, 4 },
	{ { 0x0c, 0, NONE, S("a b"), NONE, 0 }, MC_MG, S("mg YSBi v f c b\r\n"), 0, NONE, 4 },
	{ { 0x1d, 0, S("\0\0\0\5"), S("k"), NONE, 0 }, MC_GATS, S("gats 5 k\r\n"),
	  MC_GATS, S("gats 5 k\r\n"), 0 },
	{ { 0x24, 0, S("\377\0\0\5"), S("\r"), NONE, 0 }, MC_MG, S("mg DQ== v f c T2147483647 b\r\n"),
	  0, NONE, 4 },
	{ { 0x1c, 0, S("\0\0\0\5"), S("k"), NONE, 0 }, MC_MG, S("mg k f c T5\r\n"),
	  MC_TOUCH, S("touch k 5\r\n"), 0 },
	{ { 0x01, 0, SET8, S("k"), S("abc"), 0 }, MC_MS, S("ms k 3 c F7 T100\r\n"),
	  MC_SET, S("set k 7 100 3\r\n"), 0 },
	{ { 0x11, 0, SET8, S("k"), NONE, 9 }, MC_MS, S("ms k 0 c F7 T100 C9\r\n"),
	  MC_CAS, S("cas k 7 100 0 9\r\n"), 0 },
	{ { 0x02, 0, SET8, S("k"), S("abc"), 0 }, MC_MS, S("ms k 3 c ME F7 T100\r\n"),
	  MC_ADD, S("add k 7 100 3\r\n"), 0 },
	{ { 0x03, 0, SET8, S("k k"), S("abc"), 0 }, MC_MS, S("ms ayBr 3 c MR F7 T100 b\r\n"), 0, NONE, 4 },
	{ { 0x03, 0, SET8, S("k"), S("abc"), 1 }, MC_MS, S("ms k 3 c F7 T100 C1\r\n"),
	  MC_CAS, S("cas k 7 100 3 1\r\n"), 0 },
	{ { 0x0e, 0, NONE, S("k"), S("\r\n"), 0 }, MC_MS, S("ms k 2 c MA\r\n"),
	  MC_APPEND, S("append k 0 0 2\r\n"), 0 },
	{ { 0x1a, 0, NONE, S("k"), S("abc"), 7 }, MC_MS, S("ms k 3 c MP C7\r\n"), 0, NONE, 0x83 },
	{ { 0x04, 0, NONE, S("k"), NONE, 0 }, MC_MD, S("md k\r\n"), MC_DELETE, S("delete k\r\n"), 0 },
	{ { 0x14, 0, NONE, S("k"), NONE, 5 }, MC_MD, S("md k C5\r\n"), 0, NONE, 0x83 },
	{ { 0x05, 0, COUNT(NEVER), S("n"), NONE, 0 }, MC_MA, S("ma n v c D5\r\n"),
	  MC_INCR, S("incr n 5\r\n"), 0 },
	{ { 0x06, 0, COUNT("\0\0\0\0"), S("n"), NONE, 0 }, MC_MA,
	  S("ma n MD v c D5 N0 J18446744073709551615\r\n"), MC_DECR, S("decr n 5\r\n"), 0 },
	{ { 0x08, 0, NONE, NONE, NONE, 0 }, MC_FLUSH_ALL, S("flush_all\r\n"),
	  MC_FLUSH_ALL, S("flush_all\r\n"), 0 },
	{ { 0x18, 0, S("\0\0\0\12"), NONE, NONE, 0 }, MC_FLUSH_ALL, S("flush_all 10\r\n"),
	  MC_FLUSH_ALL, S("flush_all 10\r\n"), 0 },
	{ { 0x0a, 0, NONE, NONE, NONE, 0 }, MC_MN, S("\r\n"), MC_MN, S("\r\n"), 0 },
	{ { 0x0b, 0, NONE, NONE, NONE, 0 }, MC_VERSION, S("\r\n"), MC_VERSION, S("\r\n"), 0 },
	{ { 0x07, 0, NONE, NONE, NONE, 0 }, MC_QUIT, S("\r\n"), MC_QUIT, S("\r\n"), 0 },
	{ { 0x10, 0, NONE, S("proxy"), NONE, 0 }, MC_STATS, S("\r\n"), MC_STATS, S("\r\n"), 0 },
	{ { 0x1b, 0, S(ZERO4), NONE, NONE, 0 }, MC_VERBOSITY, S("\r\n"), MC_VERBOSITY, S("\r\n"), 0 },
};
/* clang-format on */

static void check_refused(const struct mc_binary *b, uint8_t opcode, uint16_t status)
{
	ck_assert_uint_ge(b->cmd.error.n, 24);
	ck_assert_int_eq(b->cmd.error.p[0], (char)0x81);
	ck_assert_int_eq(b->cmd.error.p[1], (char)opcode);
	ck_assert_int_eq((unsigned char)b->cmd.error.p[7], status);
	ck_assert_int_eq(memcmp(b->cmd.error.p + 12, "\0op\n", 4), 0);
}

static void check_row(const struct row *row, const struct codec_limits *l, int op,
		      struct slice head, uint16_t status)
{
	struct scratch in = { 0 };
	struct parser parser = { 0 };
	struct mc_binary b;
	put_frame(&in, (char)0x80, &row->ask);
	for (size_t n = 0; n < in.n; n++) {
		char *part = exactly((struct slice){ in.p, n });
		ck_assert_int_eq(mc_binary_parse(&parser, l, part, n, &b), PARSE_NEED);
		ck_assert_uint_gt(b.need, n);
		ck_assert_uint_le(b.need, in.n);
		free(part);
	}
	char *whole = exactly(scratch_slice(&in));
	enum parse_result result = mc_binary_parse(&parser, l, whole, in.n, &b);
	ck_assert_int_eq(result, status ? PARSE_ERROR : PARSE_OK);
	ck_assert_uint_eq(b.cmd.consumed, in.n);
	if (status) {
		check_refused(&b, row->ask.opcode, status);
	} else {
		same(b.cmd.head, head);
		ck_assert_int_eq(b.cmd.info->id, op);
		if (b.cmd.key_count > 0) same(b.cmd.key, row->ask.key);
		if (b.has_value) same(b.value, row->ask.value);
		else ck_assert_uint_eq(row->ask.value.n, 0);
	}
	free(whole);
	scratch_fini(&in);
	parser_fini(&parser);
}

START_TEST(every_request)
{
	struct codec_limits old = limits;
	old.meta_commands = false;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		check_row(&rows[i], &limits, rows[i].op, rows[i].head, 0);
		check_row(&rows[i], &old, rows[i].old_op, rows[i].old_head, rows[i].old_status);
	}
}
END_TEST

/* One row per request that is refused although it is whole. */
START_TEST(refusals)
{
	static const struct {
		struct frame ask;
		enum parse_result result;
		uint16_t status;
		size_t consumed, skip;
	} refused[] = {
		{ { 0x55, 0, NONE, S("key"), S("x"), 0 }, PARSE_SKIP, 0x81, 24, 4 },
		{ { 0x20, 0, NONE, NONE, NONE, 0 }, PARSE_SKIP, 0x81, 24, 0 },
		{ { 0x21, 0, NONE, S("PLAIN"), S("\0a\0b"), 0 }, PARSE_SKIP, 0x81, 24, 9 },
		{ { 0x00, 0, NONE, NONE, NONE, 0 }, PARSE_FATAL, 4, 24, 0 },
		{ { 0x00, 0, S(ZERO4), S("k"), NONE, 0 }, PARSE_FATAL, 4, 24, 0 },
		{ { 0x00, 0, NONE, S("k"), S("x"), 0 }, PARSE_FATAL, 4, 24, 0 },
		{ { 0x00, 0, NONE, S(K250 "k"), NONE, 0 }, PARSE_FATAL, 4, 24, 0 },
		{ { 0x01, 0, S(ZERO4), S("k"), S("x"), 0 }, PARSE_FATAL, 4, 24, 0 },
		{ { 0x0a, 0, NONE, S("k"), NONE, 0 }, PARSE_FATAL, 4, 24, 0 },
	};
	for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
		struct scratch in = { 0 };
		struct parser parser = { 0 };
		struct mc_binary b;
		put_frame(&in, (char)0x80, &refused[i].ask);
		ck_assert_int_eq(mc_binary_parse(&parser, &limits, in.p, in.n, &b),
				 refused[i].result);
		check_refused(&b, refused[i].ask.opcode, refused[i].status);
		ck_assert_uint_eq(b.cmd.consumed, refused[i].consumed);
		if (refused[i].result == PARSE_SKIP) ck_assert_uint_eq(b.skip, refused[i].skip);
		scratch_fini(&in);
		parser_fini(&parser);
	}
}
END_TEST

START_TEST(other_refusals)
{
	struct parser parser = { 0 };
	struct mc_binary b;
	struct codec_limits other = limits;
	static const char longer_key[] = "\x80\0\0\5\0\0\0\0\0\0\0\3\0op\n\0\0\0\0\0\0\0\0abc";
	ck_assert_int_eq(mc_binary_parse(&parser, &limits, longer_key, 27, &b), PARSE_FATAL);
	check_refused(&b, 0, 0x81);
	/* Not this protocol: there is nothing to say. */
	ck_assert_int_eq(mc_binary_parse(&parser, &limits, "get a\r\n", 7, &b), PARSE_FATAL);
	ck_assert_uint_eq(b.cmd.error.n, 0);
	static const char flush[] = "\x80\x08\0\0\0\0\0\0\0\0\0\0\0op\n\0\0\0\0\0\0\0\0";
	other.allow_flush = false;
	ck_assert_int_eq(mc_binary_parse(&parser, &other, flush, 24, &b), PARSE_ERROR);
	check_refused(&b, 8, 0x20);
	static const char delete[] = "\x80\x04\0\1\0\0\0\0\0\0\0\1\0op\n\0\0\0\0\0\0\0\0k";
	other.meta_commands = false;
	other.meta_unsure = true;
	ck_assert_int_eq(mc_binary_parse(&parser, &other, delete, 25, &b), PARSE_UNSURE);
	parser_fini(&parser);
}
END_TEST

/* The key is deleted as soon as the length is known. */
START_TEST(a_value_too_large)
{
	static char value[1001];
	static const struct {
		uint8_t opcode;
		struct slice extras, key, head;
	} large[] = {
		{ 0x01, SET8, S("k"), S("delete k\r\n") },
		{ 0x11, SET8, S("k k"), S("md ayBr b\r\n") },
		{ 0x01, SET8, S(K50 K50 K50 K50 " "), NONE }, /* no server can have it */
		{ 0x02, SET8, S("k"), NONE },
		{ 0x0e, NONE, S("k"), NONE },
	};
	for (size_t i = 0; i < sizeof(large) / sizeof(large[0]); i++) {
		struct frame ask = { large[i].opcode,	       0, large[i].extras, large[i].key,
				     { value, sizeof(value) }, 3 };
		struct scratch in = { 0 };
		struct parser parser = { 0 };
		struct mc_binary b;
		put_frame(&in, (char)0x80, &ask);
		size_t before = in.n - sizeof(value);
		ck_assert_int_eq(mc_binary_parse(&parser, &limits, in.p, before - 1, &b),
				 PARSE_NEED);
		ck_assert_uint_eq(b.need, before);
		ck_assert_int_eq(mc_binary_parse(&parser, &limits, in.p, before, &b), PARSE_SKIP);
		check_refused(&b, ask.opcode, 3);
		same(b.cmd.head, large[i].head);
		if (b.cmd.head.n > 0) same(b.cmd.key, ask.key);
		ck_assert_uint_eq(b.cmd.consumed + b.skip, in.n);
		scratch_fini(&in);
		parser_fini(&parser);
	}
}
END_TEST

START_TEST(tokens_that_name_their_server)
{
	struct codec_limits tagged = limits;
	struct row gets = { { 0x00, 0, NONE, S("k"), NONE, 0 }, .op = MC_GETS };
	struct row set = { { 0x01, 0, SET8, S("k"), S("abc"), 7 }, .op = MC_MS };
	tagged.cas_tags = true;
	check_row(&gets, &tagged, MC_GETS, SLICE("gets k\r\n"), 0);
	check_row(&set, &tagged, MC_MS, SLICE("ms k 3 c F7 T100 C00000000000000000007\r\n"), 0);
	tagged.meta_commands = false;
	check_row(&set, &tagged, MC_CAS, SLICE("cas k 7 100 3 00000000000000000007\r\n"), 0);
}
END_TEST

/* --- replies ------------------------------------------------------------------------------- */

struct collect {
	struct merge_sink sink;
	struct scratch out;
	struct slice reply;
};

static void emit(struct merge_sink *sink, int part, struct slice bytes)
{
	struct collect *c = (struct collect *)sink;
	if (part == 0 && c->reply.n > 0) {
		ck_assert(bytes.p >= c->reply.p);
		ck_assert(bytes.p + bytes.n <= c->reply.p + c->reply.n);
	}
	scratch_puts(&c->out, bytes);
}

/* Ask for `count` things in one go, and compare what the client gets when servers say `text`. */
static void check_reply(const struct frame *asks, size_t ask_count, struct slice text,
			const struct frame *want, size_t want_count)
{
	struct scratch in = { 0 }, out = { 0 };
	struct parser parser = { 0 };
	struct mc_binary b;
	char *reply = exactly(text);
	struct collect c = { .sink.emit = emit, .reply = { reply, text.n } };
	for (size_t i = 0; i < ask_count; i++) put_frame(&in, (char)0x80, &asks[i]);
	ck_assert_int_eq(mc_binary_parse(&parser, &limits, in.p, in.n, &b), PARSE_OK);
	ck_assert_uint_eq(b.cmd.consumed, in.n);
	mc_binary_reply(b.asked, c.reply, &c.sink);
	for (size_t i = 0; i < want_count; i++) put_frame(&out, (char)0x81, &want[i]);
	same(scratch_slice(&c.out), scratch_slice(&out));
	free(reply);
	scratch_fini(&in);
	scratch_fini(&out);
	scratch_fini(&c.out);
	parser_fini(&parser);
}

#define TEXT(t) S(t)
#define OK(op, c)                          \
	{                                  \
		op, 0, NONE, NONE, NONE, c \
	}
#define FAILS(op, s, text)                    \
	{                                     \
		op, s, NONE, NONE, S(text), 0 \
	}
#define SILENCE   \
	{         \
		0 \
	}
#define SETS(op)                               \
	{                                      \
		op, 0, SET8, S("k"), S("v"), 0 \
	}
#define COUNTS(op)                                   \
	{                                            \
		op, 0, COUNT(NEVER), S("n"), NONE, 0 \
	}
#define GETS(op)                             \
	{                                    \
		op, 0, NONE, S("k"), NONE, 0 \
	}

/* clang-format off */
static const struct {
	struct frame ask;
	struct slice text;
	struct frame want; /* opcode 0 and no value: nothing */
} replies[] = {
	{ GETS(0x0c), TEXT("VALUE k 7 2 9\r\n\r\n\r\nEND\r\n"), { 0x0c, 0, S("\0\0\0\7"), S("k"), S("\r\n"), 9 } },
	{ GETS(0x09), TEXT("VALUE k 7 0 9\r\n\r\nEND\r\n"), { 0x09, 0, S("\0\0\0\7"), NONE, NONE, 9 } },
	{ GETS(0x0c), TEXT("END\r\n"), { 0x0c, 1, NONE, S("k"), NONE, 0 } },
	{ GETS(0x0d), TEXT("END\r\n"), SILENCE },
	{ GETS(0x0c), TEXT("SERVER_ERROR Connection refused (server a)\r\n"),
	  FAILS(0x0c, 0x86, "Connection refused (server a)") },
	{ GETS(0x0d), TEXT("SERVER_ERROR Connection refused (server a)\r\n"), SILENCE },
	{ { 0x1e, 0, S(ZERO4), S(" "), NONE, 0 }, TEXT("VA 2 f4294967295 c9 b\r\nhi\r\n"),
	  { 0x1e, 0, S(NEVER), NONE, S("hi"), 9 } },
	{ { 0x23, 0, S(ZERO4), S(" "), NONE, 0 }, TEXT("EN\r\n"), { 0x23, 1, NONE, S(" "), NONE, 0 } },
	{ { 0x1c, 0, S(ZERO4), S("k"), NONE, 0 }, TEXT("HD f7 c9\r\n"), { 0x1c, 0, S("\0\0\0\7"), NONE, NONE, 9 } },
	{ { 0x1c, 0, S(ZERO4), S("k"), NONE, 0 }, TEXT("TOUCHED\r\n"), { 0x1c, 0, S(ZERO4), NONE, NONE, 0 } },
	{ { 0x1c, 0, S(ZERO4), S("k"), NONE, 0 }, TEXT("EN\r\n"), FAILS(0x1c, 1, "Not found") },
	{ SETS(0x01), TEXT("HD c77\r\n"), OK(0x01, 77) },
	{ SETS(0x01), TEXT("STORED\r\n"), OK(0x01, 0) },
	{ SETS(0x11), TEXT("HD c77\r\n"), SILENCE },
	{ SETS(0x11), TEXT("EX\r\n"), FAILS(0x11, 2, "Data exists for key.") },
	{ SETS(0x02), TEXT("NS\r\n"), FAILS(0x02, 2, "Data exists for key.") },
	{ SETS(0x03), TEXT("NOT_STORED\r\n"), FAILS(0x03, 1, "Not found") },
	{ SETS(0x01), TEXT("NS\r\n"), FAILS(0x01, 5, "Not stored.") },
	{ SETS(0x01), TEXT("SERVER_ERROR object too large for cache\r\n"), FAILS(0x01, 3, "Too large.") },
	{ SETS(0x01), TEXT("SERVER_ERROR out of memory storing object\r\n"), FAILS(0x01, 0x82, "Out of memory") },
	{ SETS(0x11), TEXT("SERVER_ERROR Connection timed out\r\n"), FAILS(0x11, 0x86, "Connection timed out") },
	{ COUNTS(0x05), TEXT("VA 2 c5\r\n17\r\n"), { 0x05, 0, NONE, NONE, S("\0\0\0\0\0\0\0\21"), 5 } },
	{ COUNTS(0x06), TEXT("17\r\n"), { 0x06, 0, NONE, NONE, S("\0\0\0\0\0\0\0\21"), 0 } },
	{ COUNTS(0x15), TEXT("VA 2 c5\r\n17\r\n"), SILENCE },
	{ COUNTS(0x15), TEXT("NF\r\n"), FAILS(0x15, 1, "Not found") },
	{ COUNTS(0x05), TEXT("CLIENT_ERROR cannot increment or decrement non-numeric value\r\n"),
	  FAILS(0x05, 6, "Non-numeric server-side value for incr or decr") },
	{ GETS(0x04), TEXT("HD\r\n"), OK(0x04, 0) },
	{ GETS(0x14), TEXT("NF\r\n"), FAILS(0x14, 1, "Not found") },
	{ OK(0x08, 0), TEXT("OK\r\n"), OK(0x08, 0) },
	{ OK(0x18, 0), TEXT("OK\r\n"), SILENCE },
	{ OK(0x0a, 0), TEXT("MN\r\n"), OK(0x0a, 0) },
	{ OK(0x0b, 0), TEXT("VERSION 1.6.18-x\r\n"), { 0x0b, 0, NONE, NONE, S("1.6.18-x"), 0 } },
	{ OK(0x10, 0), TEXT("ERROR\r\n"), FAILS(0x10, 1, "Not found") },
	{ OK(0x10, 0), TEXT("CLIENT_ERROR ask them\r\n"), FAILS(0x10, 4, "ask them") },
};
/* clang-format on */

START_TEST(every_reply)
{
	for (size_t i = 0; i < sizeof(replies) / sizeof(replies[0]); i++) {
		const struct frame *want = &replies[i].want;
		bool silent = want->opcode == 0;
		check_reply(&replies[i].ask, 1, replies[i].text, want, !silent);
	}
}
END_TEST

START_TEST(stats)
{
	const struct frame ask = OK(0x10, 0);
	const struct frame want[] = { { 0x10, 0, NONE, S("pid"), S("17"), 0 },
				      { 0x10, 0, NONE, S("version"), S("1.6 x"), 0 },
				      OK(0x10, 0) };
	check_reply(&ask, 1, SLICE("STAT pid 17\r\nSTAT version 1.6 x\r\nEND\r\n"), want, 3);
}
END_TEST

/* Quiet gets and what ends them are one request. */
START_TEST(a_batch)
{
	const struct frame asks[] = { { 0x0d, 0, NONE, S("a"), NONE, 0 },
				      { 0x09, 0, NONE, S("ab"), NONE, 0 },
				      { 0x0d, 0, NONE, S("a"), NONE, 0 },
				      { 0x0d, 0, NONE, S("c"), NONE, 0 },
				      OK(0x0a, 0) };
	const struct frame found[] = { { 0x09, 0, S(ZERO4), NONE, S("x"), 1 },
				       { 0x0d, 0, S("\0\0\0\1"), S("c"), S("yy"), 2 },
				       OK(0x0a, 0) };
	const struct frame failed = FAILS(0x0a, 0x86, "gone");
	check_reply(asks, 5, SLICE("VALUE ab 0 1 1\r\nx\r\nVALUE c 1 2 2\r\nyy\r\nEND\r\n"), found,
		    3);
	check_reply(asks, 5, SLICE("END\r\n"), &found[2], 1);
	check_reply(asks, 5, SLICE("SERVER_ERROR gone\r\n"), &failed, 1);
}
END_TEST

/* One of two servers fails: what the other one has is told all the same, and then the error. */
START_TEST(a_batch_of_which_a_part_fails)
{
	const struct frame asks[] = { { 0x0d, 0, NONE, S("lost"), NONE, 0 },
				      { 0x0d, 0, NONE, S("kept"), NONE, 0 } };
	const struct slice reply = S("VALUE kept 0 1 5\r\nx\r\nEND\r\n"), sent = S("gets kept\r\n");
	struct scratch in = { 0 };
	struct parser parser = { 0 };
	struct mc_binary b;
	uint32_t ends[2] = { 0 };
	for (int i = 0; i < 2; i++) put_frame(&in, (char)0x80, &asks[i]);
	ck_assert_int_eq(mc_binary_parse(&parser, &limits, in.p, in.n, &b), PARSE_OK);
	struct merge_part parts[] = {
		{ .err = ERR_TIMEOUT, .server = "s1", .ends = { ends, .count = 1 } },
		{ .reply = reply, .sent = sent, .ends = { ends + 1, .count = 1 } },
	};
	struct collect c = { .sink.emit = emit };
	enum reply_kind kind = codec_mc_text.merge(b.cmd.info, (uint16_t[]){ 0, 1 }, 2, parts, 2,
						   ON_ERROR_ERROR, &c.sink);
	ck_assert_int_eq(kind, REPLY_HIT);
	same(scratch_slice(&c.out), SLICE("VALUE kept 0 1 5\r\nx\r\n"
					  "SERVER_ERROR Connection timed out (server s1)\r\n"));
	scratch_fini(&c.out);
	scratch_fini(&in);
	parser_fini(&parser);
}
END_TEST

START_TEST(where_a_batch_ends)
{
	static const struct {
		struct frame next;
		uint32_t keys;
		bool joins;
	} ends[] = {
		{ GETS(0x00), 2, true },
		{ GETS(0x0c), 2, true },
		{ GETS(0x0d), 2, true },
		{ OK(0x0a, 0), 1, true },
		{ SETS(0x01), 1, false },
		{ GETS(0x04), 1, false },
		{ OK(0x0b, 0), 1, false },
		{ { 0x0d, 0, NONE, S("a b"), NONE, 0 }, 1, false },
		{ { 0x0d, 0, NONE, NONE, NONE, 0 }, 1, false },
	};
	for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++) {
		struct scratch in = { 0 };
		struct parser parser = { 0 };
		struct mc_binary b;
		const struct frame first = GETS(0x0d);
		put_frame(&in, (char)0x80, &first);
		size_t alone = in.n;
		put_frame(&in, (char)0x80, &ends[i].next);
		for (size_t n = alone; n <= in.n; n++) {
			ck_assert_int_eq(mc_binary_parse(&parser, &limits, in.p, n, &b), PARSE_OK);
			bool both = ends[i].joins && n == in.n;
			ck_assert_uint_eq(b.cmd.consumed, both ? in.n : alone);
			ck_assert_uint_eq(b.cmd.key_count, both ? ends[i].keys : 1);
		}
		scratch_fini(&in);
		parser_fini(&parser);
	}
}
END_TEST

/* What a client may send that has to log in first: by SASL. */
START_TEST(logins)
{
	static const struct {
		struct frame ask;
		enum parse_result result;
		uint16_t status;
		const char *text; /* NULL: it tries to be `app` with the password `pw` */
		size_t skip;
	} rows_of_login[] = {
		{ { 0x20, 0, NONE, NONE, NONE, 0 }, PARSE_OK, 0, "PLAIN", 0 },
		{ { 0x21, 0, NONE, S("PLAIN"), S("\0app\0pw"), 0 }, PARSE_OK, 0, NULL, 0 },
		{ { 0x21, 0, NONE, S("plain"), S("app\0app\0pw"), 0 }, PARSE_OK, 0, NULL, 0 },
		{ { 0x22, 0, NONE, S("PLAIN"), S("\0app\0pw"), 0 }, PARSE_OK, 0, NULL, 0 },
		{ { 0x21, 0, NONE, S("PLAIN"), NONE, 0 }, PARSE_OK, 0x21, "", 0 },
		{ { 0x21, 0, NONE, S("PLAIN"), S("you\0app\0pw"), 0 },
		  PARSE_OK,
		  0x20,
		  "Auth failure.",
		  0 },
		{ { 0x21, 0, NONE, S("PLAIN"), S("\0app"), 0 },
		  PARSE_OK,
		  0x20,
		  "Auth failure.",
		  0 },
		{ { 0x21, 0, NONE, S("PLAIN"), S("app"), 0 }, PARSE_OK, 0x20, "Auth failure.", 0 },
		{ { 0x21, 0, NONE, S("OTHER"), S("\0app\0pw"), 0 },
		  PARSE_OK,
		  0x20,
		  "Auth failure.",
		  0 },
		{ { 0x21, 0, NONE, S(K50), S("x"), 0 }, PARSE_SKIP, 4, "Invalid arguments", 51 },
		{ { 0x21, 0, NONE, NONE, S("\0app\0pw"), 0 },
		  PARSE_FATAL,
		  4,
		  "Invalid arguments",
		  0 },
		{ { 0x20, 0, NONE, S("x"), NONE, 0 }, PARSE_FATAL, 4, "Invalid arguments", 0 },
		{ { 0x00, 0, NONE, S("a"), NONE, 0 }, PARSE_FATAL, 0x20, "Auth failure.", 0 },
		{ { 0x55, 0, NONE, NONE, NONE, 0 }, PARSE_FATAL, 0x20, "Auth failure.", 0 },
	};
	for (size_t i = 0; i < sizeof(rows_of_login) / sizeof(rows_of_login[0]); i++) {
		const struct frame *ask = &rows_of_login[i].ask;
		const bool tries = !rows_of_login[i].text;
		struct scratch in = { 0 }, want = { 0 };
		struct parser parser = { 0 };
		struct mc_login login;
		struct frame answer = { ask->opcode, rows_of_login[i].status, NONE, NONE, NONE, 0 };
		answer.value = slice_of(tries ? "Authenticated" : rows_of_login[i].text);
		put_frame(&in, (char)0x80, ask);
		put_frame(&want, (char)0x81, &answer);
		for (size_t n = 0; n < 24; n++)
			ck_assert_int_eq(mc_binary_parse_login(&parser, in.p, n, &login),
					 PARSE_NEED);
		ck_assert_int_eq(mc_binary_parse_login(&parser, in.p, in.n, &login),
				 rows_of_login[i].result);
		ck_assert_int_eq(login.tries, tries);
		same(tries ? login.welcome : login.answer, scratch_slice(&want));
		ck_assert_uint_eq(login.consumed,
				  login.skip || rows_of_login[i].result ? 24 : in.n);
		ck_assert_uint_eq(login.skip, rows_of_login[i].skip);
		if (tries) same(login.user, SLICE("app"));
		if (tries) same(login.password, SLICE("pw"));
		scratch_fini(&in);
		scratch_fini(&want);
		parser_fini(&parser);
	}
}
END_TEST

int main(void)
{
	Suite *s = suite_create("codec_mc_binary");
	TCase *t = tcase_create("all");
	tcase_add_test(t, every_request);
	tcase_add_test(t, refusals);
	tcase_add_test(t, other_refusals);
	tcase_add_test(t, a_value_too_large);
	tcase_add_test(t, tokens_that_name_their_server);
	tcase_add_test(t, every_reply);
	tcase_add_test(t, stats);
	tcase_add_test(t, a_batch);
	tcase_add_test(t, a_batch_of_which_a_part_fails);
	tcase_add_test(t, where_a_batch_ends);
	tcase_add_test(t, logins);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
