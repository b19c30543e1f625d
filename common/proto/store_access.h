/* store_access.h - the requests with which twinringctl reaches the server behind a listener whose
 * pool has `store_access`.
 *
 * Each request is the first line of a connection, for both protocols. The client waits for the
 * answer before it sends more. A real memcached or Redis answers with an error and keeps the
 * connection open.
 *
 * Threads:   any; these are constants.
 * Ownership: none.
 * Errors:    any other answer means that the peer is no such listener.
 */
#ifndef TWINRING_COMMON_PROTO_STORE_ACCESS_H
#define TWINRING_COMMON_PROTO_STORE_ACCESS_H

/* After the answer, the connection leads straight to the pool's server. */
#define STORE_ACCESS_OPEN	"twinring store\r\n"
/* The same, and the node stops answering reads while its server is filled (BEGIN), or answers them
 * again (END). */
#define STORE_ACCESS_FILL_BEGIN "twinring fill begin\r\n"
#define STORE_ACCESS_FILL_END	"twinring fill end\r\n"

/* The answers. They tell the state before the request; a node in standby counts as filling. */
#define STORE_ACCESS_SERVING "+OK serving\r\n"
#define STORE_ACCESS_FILLING "+OK filling\r\n"

#endif
