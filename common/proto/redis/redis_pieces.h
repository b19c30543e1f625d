/* redis_pieces.h - copy a Redis key by its contents, in pieces.
 *
 *   read   at the source: the piece that begins at a cursor, as commands that build it again
 *   write  at the target: run these commands on a key of ours, and answer with the next cursor.
 *          After the last piece that key gets its real name, as by `restore` in redis_import.h
 *
 * A copy begins with a write that has no piece, which only returns the cursor. After the last piece
 * comes `unlink`, as after a restore.
 *
 * Nobody writes to the key at the source meanwhile, so the pieces fit together. The target keeps
 * the cursor, and takes only the piece that begins there. So proxies and the mover may copy one key
 * at the same time, and each continues where another has stopped. The copy starts again after a new
 * epoch mark. It also starts again if the target has evicted it, or if its length differs from the
 * original's.
 *
 * Strings, lists, sets, sorted sets, hashes with the TTLs of their fields, and streams with their
 * groups, consumers and pending entries can be copied in this way between any two versions. A
 * module's type is copied as one dump, and so is a stream with state that commands cannot rebuild.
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

/* A piece ends when it has max_bytes (see redis_import_put_dump()) or a few thousand elements. An
 * element is never cut. */
void redis_pieces_put_read(struct scratch *out, struct slice key, const struct redis_import *im,
			   struct slice cursor, uint64_t max_bytes);
/* Append the request except for its end: the caller sends piece->bytes after it. An empty piece
 * only asks for the cursor. */
void redis_pieces_put_write(struct scratch *out, struct slice key, const struct redis_import *im,
			    const struct redis_texts *piece);

/* Deletes the partial copies that nobody can finish: of an earlier mark, of an aborted change, or
 * of a key that is recorded as moved. The reply lists the keys of the remaining partial copies, in
 * the format of a reply to SCAN. */
void redis_pieces_put_list(struct scratch *out, const struct redis_import *im, struct slice cursor);
/* Deletes the partial copy of a key. That never loses data: the copy would just start again. */
void redis_pieces_put_drop(struct scratch *out, struct slice key, const struct redis_import *im);

enum redis_piece_result {
	PIECE_MORE,    /* read: here is the piece; write: here is the next cursor         */
	PIECE_OVER,    /* read: the source has no such key any more; write: the target has
			* recorded the key as moved                                       */
	PIECE_CANNOT,  /* write: the target cannot hold this value                        */
	PIECE_REFUSED, /* the server's epoch key is not this mark                         */
	PIECE_FAILED,  /* the server's own error: out of memory, no permission...         */
};

/* `reply` must be complete and valid. The results point into it. */
enum redis_piece_result redis_pieces_on_read(struct slice reply, struct redis_texts *piece_out);
enum redis_piece_result redis_pieces_on_write(struct slice reply, struct slice *cursor_out);
/* Does the key, or one of its fields, have a TTL? `piece`: from redis_pieces_on_read(). */
bool redis_pieces_has_ttl(const struct redis_texts *piece);

#endif
