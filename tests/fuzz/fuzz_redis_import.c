/* What servers answer to the import scripts. Whatever is taken from a legal reply lies inside it,
 * and makes a legal request for the next step. */
#include <assert.h>
#include <stdlib.h>

#include "common/proto/redis/redis_batch.h"
#include "common/proto/redis/redis_clock.h"
#include "common/proto/redis/redis_digest.h"
#include "common/proto/redis/redis_pieces.h"
#include "common/proto/redis/redis_tags.h"
#include "common/proto/redis/redis_text_read.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct redis_import import = { .mark = "7.3", .keep = true };

/* The length of the legal value at the start of `bytes`; 0: there is none. */
static size_t legal_length(struct slice bytes)
{
	struct reply_resume resume = { 0 };
	struct reply reply;
	const enum parse_result r = codec_resp.parse_reply(
	    redis_import_op(IMPORT_PIECE), (struct slice){ 0 }, bytes.p, bytes.n, &resume, &reply);
	return r == PARSE_OK ? reply.n : 0;
}

static void check_inside(struct slice part, struct slice reply)
{
	assert(part.p >= reply.p && part.p + part.n <= reply.p + reply.n);
}

/* Completes the request, and frees it. */
static void check_request(struct scratch *request, struct slice end, struct slice reply)
{
	check_inside(end, reply);
	scratch_puts(request, end);
	assert(legal_length(scratch_slice(request)) == request->n);
	scratch_fini(request);
}

/* The elements of an array stand for the replies to several commands. */
static void read_texts(struct slice reply)
{
	struct slice replies = resp_elements(reply);
	struct redis_dump dump;
	redis_text_read_has_mark(replies, import.mark);
	if (!redis_text_read_next(&replies, &(struct text_read){ .asks_bless = true }, &dump))
		return;
	check_inside(dump.value, reply);
	assert(dump.value.n > 2 && dump.left_ms >= -1);
}

static void read_reply(struct slice reply)
{
	struct scratch request = { 0 };
	struct redis_dump dump;
	struct redis_texts piece;
	struct redis_scan scan;
	struct slice cursor;
	if (redis_import_read(IMPORT_DUMP, reply, &dump) == IMPORT_OK) {
		redis_import_put_restore(&request, SLICE("k"), &import, &dump);
		check_request(&request, dump.value, reply);
	}
	if (redis_batch_read_dump(reply, &dump) == IMPORT_OK) {
		redis_text_read_would_do(&dump, 0);
		check_inside(dump.value, reply);
		redis_batch_put_head(&request, BATCH_RESTORE, &import, 0, 1);
		resp_put_bulk(&request, SLICE("k"));
		redis_batch_put_value(&request, &dump, 1);
		check_request(&request, (struct slice){ reply.p, 0 }, reply);
	}
	uint64_t next, copies;
	struct redis_clock clock = { 0 };
	redis_clock_learn(&clock, reply, 1, 2);
	redis_clock_ms(&clock, 3);
	redis_batch_read_drop(reply, &next, &copies);
	redis_digest_read(reply);
	if (redis_import_read_record(reply, &import) == RECORD_RELEASED)
		assert(slice_eq(resp_text(reply), SLICE("7.3")));
	if (redis_pieces_on_read(reply, &piece) == PIECE_MORE) {
		redis_pieces_has_ttl(&piece);
		redis_pieces_put_write(&request, SLICE("k"), &import, &piece);
		check_request(&request, piece.bytes, reply);
	}
	if (redis_pieces_on_write(reply, &cursor) == PIECE_MORE) check_inside(cursor, reply);
	if (!redis_tags_read_scan(reply, &scan)) return;
	for (; scan.names.count > 0; scan.names.count--)
		check_inside(resp_text(resp_next_value(&scan.names.bytes)), reply);
	assert(scan.names.bytes.n == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const size_t n = legal_length((struct slice){ (const char *)data, size });
	if (n == 0) return 0;
	char *exact = malloc(n); /* so that a sanitizer sees every read behind the reply */
	memcpy(exact, data, n);
	read_reply((struct slice){ exact, n });
	read_texts((struct slice){ exact, n });
	free(exact);
	return 0;
}
