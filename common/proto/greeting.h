/* greeting.h - greets servers that are not a plain Redis or memcached.
 *
 * A new connection sends a few requests of its own first: codec.handshake(). Some servers, such as
 * twemproxy, close the connection on a command that they do not know. This module finds out which
 * request it was, and leaves it out from then on. SELECT and the login of a named user are never
 * left out: requests would run in another database, or with the rights of another user.
 *
 * Threads:   any; the state is the caller's.
 * Ownership: a zeroed struct greeting_quirks stands for a plain server.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_PROTO_GREETING_H
#define TWINRING_COMMON_PROTO_GREETING_H

#include "common/model/pool/topology.h"
#include "common/proto/codec.h"

/* The requests that a connection can do without. */
enum greeting_step {
	GREETING_NEEDED = 0,   /* any other request */
	GREETING_AUTH = 1,     /* Redis: AUTH without a user */
	GREETING_HELLO = 2,    /* Redis: without it the server does not speak RESP3 */
	GREETING_SETNAME = 4,  /* Redis: CLIENT SETNAME */
	GREETING_STATS = 8,    /* memcached: without it cas tokens get no tag */
	GREETING_VERSION = 16, /* memcached: without it the server gets no meta commands */
	GREETING_ID = 32,      /* Redis: CLIENT ID */
	GREETING_KILL = 64,    /* Redis: CLIENT KILL */
};

/* What is known of one server. Each field is a set of enum greeting_step. */
struct greeting_quirks {
	uint8_t suspected; /* the server has closed one connection on these */
	uint8_t left_out;
};

/* In both functions `server` may have credentials of its own. NULL: those of the pool count. */
enum greeting_step greeting_step_of(const struct pool_spec *pool, const struct server_spec *server,
				    const struct op_info *info);
/* The command, for the log. */
const char *greeting_step_name(enum greeting_step step);

/* As codec.handshake(), but passes over the requests that are left out, and adds their number to
 * *n. `out` must be empty. HELLO is always sent: a connection for RESP3 is useless without it. */
const struct op_info *greeting_next(const struct codec *codec, const struct pool_spec *pool,
				    const struct server_spec *server,
				    const struct greeting_quirks *quirks, const char *client_name,
				    uint8_t resp, uint32_t *n, struct scratch *out);

/* The server has answered this request. */
void greeting_on_reply(struct greeting_quirks *quirks, enum greeting_step step);
/* The server has closed the connection instead. One such case proves nothing, as the server may
 * just have stopped. After the second in a row the request is left out, and the result is true. */
bool greeting_on_hangup(struct greeting_quirks *quirks, enum greeting_step step);

/* True if this reply to AUTH says that the server needs no password. */
bool greeting_needs_no_password(struct slice reply);

#endif
