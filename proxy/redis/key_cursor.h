/* key_cursor.h - keeps HSCAN, SSCAN, ZSCAN and PHSCAN correct when their key moves to another
 * server during the scan.
 *
 * A cursor is a position in the hash table of one Redis process. If another process continued from
 * that cursor, it would skip elements. So the cursor that a client gets includes a tag, a short
 * hash that identifies the server that answered (dest_scan_tag()). If the next answer comes from
 * another server, the proxy discards that answer, and gives the client an empty page with a cursor
 * that restarts the scan. The client may then see an element twice, but it sees every element that
 * exists throughout the scan.
 *
 * The proxy normally keeps no state, so any proxy can continue a scan. Tagged cursors stay below
 * 10^14, because Lua and PHP may hold a cursor as a double, and print it with only 14 significant
 * digits. The server's own cursor is in the low bits of a tagged cursor, and Redis ignores the
 * higher bits. So a tagged cursor also works if it reaches Redis untranslated, as from a script.
 *
 * If the server's cursor is 2^27 or more, there is no room for the tag, and the client gets an
 * untagged cursor. A server's cursor of 2^45 or more could be mistaken for a tagged one, so the
 * proxy adds an offset that moves it above all tagged cursors. For a cursor near 2^64, this
 * addition would overflow. That is the only case in which the proxy keeps state: it stores the
 * cursor, and gives the client a ticket number instead (shared/large_cursors.h).
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept; texts are appended to the caller's buffer.
 * Errors:    the client gets an error if its scan has restarted too often, or if it sends a ticket
 *            that this proxy does not know.
 */
#ifndef TWINRING_PROXY_REDIS_KEY_CURSOR_H
#define TWINRING_PROXY_REDIS_KEY_CURSOR_H

#include "proxy/session/client_state.h"

/* Sends a command with op_info.has_cursor, and translates the cursors of the request and the
 * reply. */
void key_cursor_send(struct client_conn *c, const struct route *entry, const struct command *cmd);

/* For a transaction: appends the command, with the client's cursor translated to the server's. */
void key_cursor_put_request(const struct command *cmd, struct scratch *out);
/* For a transaction: appends one `result` of EXEC, with the server's cursor translated to the
 * client's. `cmd` is the command as the client has queued it. */
void key_cursor_put_result(const struct request *exec, const struct command *cmd,
			   struct slice result, struct scratch *out);

#endif
