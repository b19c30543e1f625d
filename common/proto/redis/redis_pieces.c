#include "common/proto/redis/redis_pieces.h"

#include "common/proto/redis/lua/scripts.h"

enum { PIECE_TYPE = 2, PIECE_LEFT_MS = 4, PIECE_HEAD_TEXTS = 7 }; /* see lua/parts/piece.lua */

void redis_pieces_put_read(struct scratch *out, struct slice key, const struct redis_import *im,
			   struct slice cursor, uint64_t max_bytes)
{
	redis_import_put_eval(out, lua_piece_read, key, im, 2);
	resp_put_bulk(out, cursor);
	redis_import_put_limit(out, max_bytes);
}

void redis_pieces_put_write(struct scratch *out, struct slice key, const struct redis_import *im,
			    const struct redis_texts *piece)
{
	redis_import_put_eval(out, lua_piece_write, key, im, piece->count);
}

void redis_pieces_put_list(struct scratch *out, const struct redis_import *im, struct slice cursor)
{
	redis_import_put_eval(out, lua_piece_list, SLICE(REDIS_EPOCH_KEY), im, 1);
	resp_put_bulk(out, cursor);
}

void redis_pieces_put_drop(struct scratch *out, struct slice key, const struct redis_import *im)
{
	redis_import_put_eval(out, lua_piece_drop, key, im, 0);
}

static enum redis_piece_result read_error(struct slice reply)
{
	return slice_begins(reply, SLICE("-EPOCH ")) ? PIECE_REFUSED : PIECE_FAILED;
}

enum redis_piece_result redis_pieces_on_read(struct slice reply, struct redis_texts *piece_out)
{
	if (resp_is_nil(reply)) return PIECE_OVER;
	if (redis_import_read_texts(reply, piece_out) && piece_out->count >= PIECE_HEAD_TEXTS)
		return PIECE_MORE;
	return read_error(reply);
}

enum redis_piece_result redis_pieces_on_write(struct slice reply, struct slice *cursor_out)
{
	int64_t placed;
	if (resp_integer(reply, &placed)) return PIECE_OVER;
	if (slice_begins(reply, SLICE("-CANNOT "))) return PIECE_CANNOT;
	*cursor_out = resp_text(reply);
	return cursor_out->p ? PIECE_MORE : read_error(reply);
}

bool redis_pieces_has_ttl(const struct redis_texts *piece)
{
	struct slice rest = piece->bytes, head[PIECE_HEAD_TEXTS];
	uint64_t left_ms = 0;
	for (int i = 0; i < PIECE_HEAD_TEXTS; i++) head[i] = resp_text(resp_next_value(&rest));
	return slice_eq(head[PIECE_TYPE], SLICE("timed")) ||
	       slice_number(head[PIECE_LEFT_MS], &left_ms);
}
