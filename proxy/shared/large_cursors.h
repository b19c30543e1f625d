/* large_cursors.h - stores SCAN cursors that are too large to be passed on to clients.
 *
 * The proxy normally adds its own bits to a server's cursor, to record which server the scan has
 * reached. But Kvrocks and ElastiCache Serverless return cursors of up to 64 bits, which leave no
 * room for those bits. The proxy keeps such a cursor in this table, and gives the client a short
 * random number instead: a *ticket*.
 *
 * The table has a fixed size. A cursor counts as used once a client has sent its ticket back. When
 * the table is full, used cursors are forgotten first. So the many cursors of a fast scan do not
 * displace the unused cursor that a slow scan still needs. Among the used cursors, the oldest goes
 * first, so a client can still repeat a recent SCAN call.
 *
 * Threads:   any. Each call takes the table's lock. There is one table in the process.
 * Ownership: cursors are copied in and out.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SHARED_LARGE_CURSORS_H
#define TWINRING_PROXY_SHARED_LARGE_CURSORS_H

#include <stdbool.h>
#include <stdint.h>

enum { LARGE_CURSORS_MAX = 65536, LARGE_CURSOR_TICKET_BITS = 38 };

/* The error that a client gets if large_cursor_find() does not know its ticket. */
#define LARGE_CURSOR_UNKNOWN                                                                      \
	"-ERR invalid cursor: this proxy does not know it. The server's cursors are large, so a " \
	"scan must stay at one proxy. Begin again with 0\r\n"

struct large_cursor {
	uint64_t place;	  /* the server's cursor */
	uint64_t context; /* any data of the caller */
};

/* Store the cursor, and return its ticket. */
uint64_t large_cursor_keep(struct large_cursor cursor);
/* Returns false if the ticket comes from another process, or its cursor has been forgotten. */
bool large_cursor_find(uint64_t ticket, struct large_cursor *out);

#endif
