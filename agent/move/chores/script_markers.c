#include "agent/move/chores/script_markers.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_digest.h"
#include "common/proto/redis/redis_replies.h"

static void on_written(void *ctx, const struct server_answer *a)
{
	(void)ctx, (void)a; /* a failure is harmless, because callers must expect missing markers */
}

void mover_marker_write(struct server_conn *conn, const char *text)
{
	server_conn_command(conn, on_written, NULL, "SCRIPT", "LOAD", text);
}

void mover_markers_want(struct mover_markers *markers, const char *text)
{
	char digest[REDIS_DIGEST_CHARS];
	redis_digest_compute(slice_of(text), digest);
	scratch_put(&markers->digests, digest, sizeof(digest));
}

static void on_found(void *ctx, const struct server_answer *a)
{
	struct mover_markers *markers = ctx;
	struct resp_cursor rest;
	markers->step =
	    a->why != NULL || redis_must_ask_again(a->bytes) ? MARKERS_UNKNOWN : MARKERS_KNOWN;
	if (a->why != NULL || !resp_enter(a->bytes, &rest)) return;
	while (rest.left > 0) {
		const bool exists = slice_eq(resp_next(&rest), SLICE(":1\r\n"));
		scratch_put(&markers->found, exists ? "1" : "0", 1);
	}
}

bool mover_markers_turn(struct mover_markers *markers, struct server_conn *conn)
{
	if (markers->digests.n == 0) return true;
	if (markers->step != MARKERS_UNKNOWN || !server_conn_up(conn))
		return markers->step == MARKERS_KNOWN;
	struct scratch request = { 0 };
	resp_put_head(&request, '*', 2 + markers->digests.n / REDIS_DIGEST_CHARS);
	resp_put_bulk(&request, SLICE("SCRIPT"));
	resp_put_bulk(&request, SLICE("EXISTS"));
	for (size_t at = 0; at < markers->digests.n; at += REDIS_DIGEST_CHARS)
		resp_put_bulk(&request,
			      (struct slice){ markers->digests.p + at, REDIS_DIGEST_CHARS });
	markers->step = MARKERS_ASKED;
	server_conn_ask(conn, SERVER_RESP, scratch_slice(&request), on_found, markers);
	scratch_fini(&request);
	return false;
}

bool mover_markers_have(const struct mover_markers *markers, const char *text)
{
	char digest[REDIS_DIGEST_CHARS];
	redis_digest_compute(slice_of(text), digest);
	for (size_t i = 0; i < markers->found.n && i < markers->digests.n / sizeof(digest); i++)
		if (memcmp(markers->digests.p + i * sizeof(digest), digest, sizeof(digest)) == 0)
			return markers->found.p[i] == '1';
	return false;
}

void mover_markers_fini(struct mover_markers *markers)
{
	scratch_fini(&markers->digests);
	scratch_fini(&markers->found);
	*markers = (struct mover_markers){ 0 };
}
