/* inbuf.h - reads from a socket so that each message lies in one piece and is parsed where it
 * lies.
 *
 * Most reads go into the worker's read buffer, are parsed there, and leave nothing behind. The
 * rest of an incomplete message is kept in a buffer of its own. A small rest is copied in front of
 * the next read. A large message (its size is known, or it has grown past INBUF_SMALL) is read
 * straight into its own buffer: its bytes are never moved, and can be passed on by reference.
 *
 * Threads:   the worker's own.
 * Ownership: a returned buffer goes back through inbuf_keep().
 * Errors:    as read(2): errno.
 */
#ifndef TWINRING_PROXY_CORE_INBUF_H
#define TWINRING_PROXY_CORE_INBUF_H

#include "proxy/core/core.h"

enum { INBUF_HEAD = 1024, INBUF_SMALL = 4096, INBUF_LARGE = 16384, INBUF_SPARE = 16384 };

/* Read once. *kept is the rest of last time (or NULL) and is taken; on success the returned buf
 * holds everything unparsed, from data[inbuf_at()] to data[len), and must be given to
 * inbuf_keep(). `need` is how many bytes the message at its start is known to have, or 0.
 * NULL: nothing was read; *got_out is 0 (end of stream) or -1 (errno), and *kept is untouched.
 * *full_out: the read took all it had room for, so that there may be more. */
struct buf *inbuf_read(struct core *core, int fd, struct buf **kept, size_t need, ssize_t *got_out,
		       bool *full_out);

/* inbuf_read() when nothing is kept, but of INBUF_HEAD bytes at most. If a large message begins
 * here, no more than these have to be moved into its buffer. */
static inline struct buf *inbuf_read_head(struct core *core, int fd, ssize_t *got_out,
					  bool *full_out)
{
	struct buf *b = core_read_buffer(core);
	b->since_s = 0;
	*got_out = io_read(fd, b->data + b->len, INBUF_HEAD);
	*full_out = *got_out == INBUF_HEAD;
	if (*got_out <= 0) return NULL;
	b->len += (uint32_t)*got_out;
	return b;
}

/* How many bytes of memory the next read into `kept` takes. */
size_t inbuf_growth(const struct buf *kept, size_t need);

/* Where a read ended only because it was full, the message that was cut in two ends in the spare
 * room behind it: read the rest of it there, so that its bytes need not be moved. `at`: where it
 * begins; `need`: its size as far as it is known. -> bytes read; 0: the rest is to be kept. */
size_t inbuf_read_rest(const struct core *core, int fd, struct buf *b, size_t at, size_t need);

/* Where in `b` that inbuf_read() returned, or that was kept, unparsed bytes begin. */
static inline size_t inbuf_at(const struct core *core, const struct buf *b)
{
	return b == core->rbuf ? core->rbuf_at : 0;
}

/* Keep data[parsed..len) of `b` for next time, in *kept; nothing when all was parsed. `b` is void
 * afterwards unless it was kept or is referenced elsewhere. */
void inbuf_keep(struct core *core, struct buf *b, size_t parsed, size_t need, struct buf **kept);

/* --- requests of a client that sends more before it has read its replies ------------------- */

/* Many clients write a whole pipeline first and only then read. A proxy that stopped reading until
 * they have read their replies would wait for them as they wait for it. So what such a client sends
 * is read and kept here, unparsed, until there is room for more replies: client_output_max limits
 * those, and memory_max or client_input_max limits this.
 *
 * Ownership: the client's, as a pointer that is NULL while nothing is kept. */

/* Read once and keep it. As io_read(): 0 at the end of the stream, -1 and errno on failure. */
ssize_t ahead_read(struct core *core, int fd, struct outq **ahead);

/* The next piece, behind the unparsed bytes in `kept` (or NULL), which is taken: to be parsed from
 * its first byte on, and given to inbuf_keep(). `need`: as for inbuf_read(). */
struct buf *ahead_take(struct core *core, struct outq **ahead, struct buf *kept, size_t need);

void ahead_drop(struct core *core, struct outq **ahead);

#endif
