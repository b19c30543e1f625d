/* tls.h - TLS on a socket.
 *
 * Whoever has opened or accepted a socket says here that it speaks TLS. From then on io.h reads and
 * writes plain bytes, and tells of a connection once the handshake is over. A client whose
 * handshake fails is read as an error (EPROTO); a server cannot be connected to.
 *
 * A context has the certificates and rules for many connections. Files are read again when they
 * have changed and tls_context_get() is asked again: connections that exist keep what they began
 * with.
 *
 * Threads:   contexts are made and given back on the main thread; any thread may begin a
 *            connection with one.
 * Ownership: contexts are counted references; each connection has one of its own.
 * Errors:    the log says why a handshake failed. A context whose files cannot be used exists all
 *            the same, and its connections fail.
 */
#ifndef TWINRING_COMMON_NET_TLS_H
#define TWINRING_COMMON_NET_TLS_H

#include "common/model/pool/tls_spec.h"
#include "common/net/io.h"
#include "common/net/net.h"

enum tls_side {
	TLS_CLIENT, /* we connect to servers        */
	TLS_SERVER, /* clients connect to us        */
};

struct tls_context;

/* One reference. The same context as before while neither `spec` nor a file has changed. NULL:
 * `spec` asks for no TLS. */
struct tls_context *tls_context_get(const struct tls_spec *spec, enum tls_side side);
/* One more reference. Returns `c`, which is not NULL. */
struct tls_context *tls_context_ref(struct tls_context *c);
/* Sets *c to NULL; NULL is a no-op. */
void tls_context_unref(struct tls_context **c);
/* NULL: it can be used. */
const char *tls_context_fault(const struct tls_context *c);

/* io_connect(), and then TLS unless `c` is NULL. `host`: the server's name or address, which its
 * certificate has to have. */
int tls_connect(struct tls_context *c, const char *host, const struct net_addr *to, bool keepalive,
		bool *pending_out);
/* A client that was accepted. Before it is watched, on the thread that accepted it. Its handshake
 * may take `break_ms` longer than others. */
void tls_accept(struct tls_context *c, int fd, uint32_t break_ms);
/* End the thread that does handshakes for the calling one. All its clients must be closed. */
void tls_thread_end(void);

#endif
