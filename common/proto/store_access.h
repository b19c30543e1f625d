/* store_access.h - requests that let twinringctl talk directly to the server behind a proxy. They
 * work on a listener whose pool has `store_access`.
 *
 * Such a request must be the first line on a connection. The requests are the same for memcached
 * and Redis. The client waits for the answer before it sends more. The request is harmless if the
 * peer turns out to be a real memcached or Redis: such a server answers with an error, and keeps
 * the connection open.
 *
 * Threads:   any; these are constants.
 * Ownership: none.
 * Errors:    any other answer means that the peer is not such a listener.
 */
#ifndef TWINRING_COMMON_PROTO_STORE_ACCESS_H
#define TWINRING_COMMON_PROTO_STORE_ACCESS_H

/* After the answer, the connection leads straight to the pool's server. */
#define STORE_ACCESS_OPEN	"twinring store\r\n"
/* As STORE_ACCESS_OPEN. In addition, BEGIN makes the proxy stop answering reads, so that its server
 * can be filled with data. END makes the proxy answer reads again. */
#define STORE_ACCESS_FILL_BEGIN "twinring fill begin\r\n"
#define STORE_ACCESS_FILL_END	"twinring fill end\r\n"

/* The answer says whether the proxy was answering reads before this request. A proxy in Dynomite's
 * state `standby` answers no reads either, so it also sends STORE_ACCESS_FILLING. */
#define STORE_ACCESS_SERVING "+OK serving\r\n"
#define STORE_ACCESS_FILLING "+OK filling\r\n"

#endif
