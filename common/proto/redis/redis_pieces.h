/* redis_pieces.h - copy a Redis key by its contents, in pieces.
 *
 *   read   at the source: the piece that begins at a cursor, as commands that build it again
 *   write  at the target: run these commands on a key of ours, and answer with the next cursor.
 *          After the last piece that key gets its real name, as by `restore` in redis_import.h
 *
 * Begin with a write without a piece: it answers with the cursor. After the last piece `unlink`
 * follows, as after a restore.
 *
 * Nobody writes to the key at the source meanwhile, so the pieces fit together. The target keeps
 * the cursor, and takes only the piece that begins there. So proxies and the mover may copy one key
 * at the same time, and each continues where another has stopped. A new mark begins the copy again.
 * So does a copy that the target has evicted, or that has another length than the original.
 *
 * Strings, lists, sets, sorted sets, hashes with the TTLs of their fields, and streams with their
 * groups, consumers and pending entries go in this way between any two versions. A module's type
 * goes as one dump, and so does a stream that has more than commands can carry.
 *
 * A partial copy is deleted when its key is recorded as moved, and expires with it.
 *
 * Threads:   any.
 * Ownership: nothing is kept; requests are appended to the caller's buffer.
 * Errors:    enum redis_piece_result.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_PIECES_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_PIECES_H

#include "common/proto/redis/redis_import.h"

/* A piece ends when it has max_bytes (see redis_import_put_dump()) or some thousand elements. An
 * element is never cut. */
void redis_pieces_put_read(struct scratch *out, struct slice key, const struct redis_import *im,
			   struct slice cursor, uint64_t max_bytes);
/* All but the end, which is piece->bytes. An empty piece only asks for the cursor. */
void redis_pieces_put_write(struct scratch *out, struct slice key, const struct redis_import *im,
			    const struct redis_texts *piece);

/* Deletes the partial copies that nobody can finish: of an earlier mark, of an aborted change, or
 * of a key that is recorded as moved. The answer has the keys of the others, in the form of
 * SCAN's. */
void redis_pieces_put_list(struct scratch *out, const struct redis_import *im, struct slice cursor);
/* Deletes the partial copy of a key. That never loses data: a copy would begin again. */
void redis_pieces_put_drop(struct scratch *out, struct slice key, const struct redis_import *im);

enum redis_piece_result {
	PIECE_MORE,    /* read: here is the piece; write: here is the next cursor         */
	PIECE_OVER,    /* read: the source has no such key any more; write: the target has
			* recorded the key as moved                                       */
	PIECE_CANNOT,  /* write: the target cannot hold this value                        */
	PIECE_REFUSED, /* the server's epoch key is not this mark                         */
	PIECE_FAILED,  /* the server's own error: out of memory, no permission...         */
};

/* `reply`: whole and legal. The results point into it. */
enum redis_piece_result redis_pieces_on_read(struct slice reply, struct redis_texts *piece_out);
enum redis_piece_result redis_pieces_on_write(struct slice reply, struct slice *cursor_out);
/* Does the key, or one of its fields, have a TTL? `piece`: from redis_pieces_on_read(). */
bool redis_pieces_has_ttl(const struct redis_texts *piece);

#endif
