/* redis_pieces.h - copy a Redis key from a source server to a target server in pieces. This is
 * needed if the key is too large for DUMP, or if the target cannot read the key's dump.
 *
 * Two steps alternate:
 * - read: the source returns the piece that begins at a cursor, in the form of commands that
 *   rebuild the piece.
 * - write: the target runs these commands on a temporary key, the "partial copy", and returns the
 *   next cursor. After the last piece, the target renames the partial copy to the real key, and
 *   records that key as moved.
 *
 * To get the first cursor, the caller begins with a write step that carries no piece. After the
 * last piece, the caller removes the key from the source with the `unlink` step of redis_import.h.
 *
 * Nobody writes to the key at the source during the copy, so the pieces are consistent. The target
 * keeps the cursor, and accepts only the piece that begins at that cursor. So several proxies and
 * the coordinator may copy the same key at the same time: each piece is applied only once, whoever
 * sends it.
 *
 * Copying starts over if the target has evicted the partial copy, or if the finished copy and the
 * original differ in length. It also starts over when the mark changes. The mark ("EPOCH.STEP")
 * identifies the current stage of the ring change.
 *
 * This works between any two Redis versions for strings, lists, sets, sorted sets, hashes and
 * streams. The copy includes the TTLs of hash fields, and a stream's groups, consumers and pending
 * entries. A value whose type comes from a Redis module is copied as one dump. A stream is also
 * copied as one dump if commands cannot rebuild its state.
 *
 * A partial copy is deleted when its key is recorded as moved, and expires when the key does.
 *
 * Threads:   any.
 * Ownership: nothing is kept; requests are appended to the caller's buffer.
 * Errors:    enum redis_piece_result.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_PIECES_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_PIECES_H

#include "common/proto/redis/redis_import.h"

/* Append the read step. A piece ends when it has `max_bytes` bytes or a few thousand elements. An
 * element is never split. */
void redis_pieces_put_read(struct scratch *out, struct slice key, const struct redis_import *im,
			   struct slice cursor, uint64_t max_bytes);
/* Append the start of the write step. The caller must send piece->bytes after it, to complete the
 * request. An empty piece only asks for the cursor. */
void redis_pieces_put_write(struct scratch *out, struct slice key, const struct redis_import *im,
			    const struct redis_texts *piece);

/* Append a request that deletes obsolete partial copies. A partial copy is obsolete if it dates
 * from an earlier mark or an aborted ring change, or if its key is already recorded as moved. The
 * reply lists the keys of the remaining partial copies, in the format of a reply to SCAN. */
void redis_pieces_put_list(struct scratch *out, const struct redis_import *im, struct slice cursor);
/* Deletes the partial copy of a key. That never loses data: the copy would just start again. */
void redis_pieces_put_drop(struct scratch *out, struct slice key, const struct redis_import *im);

enum redis_piece_result {
	PIECE_MORE,    /* read: here is the piece; write: here is the next cursor         */
	PIECE_OVER,    /* read: the source has no such key any more; write: the target has
			* recorded the key as moved                                       */
	PIECE_CANNOT,  /* write: the target cannot hold this value                        */
	PIECE_REFUSED, /* the server has a different mark than the request */
	PIECE_FAILED,  /* the server's own error: out of memory, no permission...         */
};

/* `reply` must be complete and valid. The results point into it. */
enum redis_piece_result redis_pieces_on_read(struct slice reply, struct redis_texts *piece_out);
enum redis_piece_result redis_pieces_on_write(struct slice reply, struct slice *cursor_out);
/* Does the key, or one of its fields, have a TTL? `piece`: from redis_pieces_on_read(). */
bool redis_pieces_has_ttl(const struct redis_texts *piece);

#endif
