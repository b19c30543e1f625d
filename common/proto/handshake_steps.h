/* handshake_steps.h - the handshake with servers that are not a plain Redis or memcached.
 *
 * A new connection sends a few requests of its own first: codec.handshake(). Some servers, such as
 * twemproxy, close the connection on a command that they do not know. But a TCP relay closes every
 * connection too, while its server is down. So after a hangup the next connection begins with a
 * check: a request that every kind of server answers. A request is left out only if the server
 * replies on that connection, and then hangs up on the same request again. SELECT and the login of
 * a named user are never left out: requests would run in another database, or with the rights of
 * another user.
 *
 * Threads:   any; the state is the caller's.
 * Ownership: a zeroed struct handshake_quirks stands for a plain server, and a zeroed struct
 *            handshake_trial for a first attempt to connect.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_PROTO_HANDSHAKE_STEPS_H
#define TWINRING_COMMON_PROTO_HANDSHAKE_STEPS_H

#include "common/model/pool/topology.h"
#include "common/proto/codec.h"

/* The requests that a connection can do without. */
enum handshake_step {
	HANDSHAKE_NEEDED = 0,	/* a request that cannot be left out */
	HANDSHAKE_AUTH = 1,	/* Redis: AUTH without a user */
	HANDSHAKE_HELLO = 2,	/* Redis: without it the server does not speak RESP3 */
	HANDSHAKE_SETNAME = 4,	/* Redis: CLIENT SETNAME */
	HANDSHAKE_STATS = 8,	/* memcached: without it, cas tokens do not identify their server */
	HANDSHAKE_VERSION = 16, /* memcached: without it the server gets no meta commands */
	HANDSHAKE_ID = 32,	/* Redis: CLIENT ID */
	HANDSHAKE_KILL = 64,	/* Redis: CLIENT KILL */
	HANDSHAKE_NO_TOUCH = 128, /* Redis: CLIENT NO-TOUCH */
};

/* What is known of one server. */
struct handshake_quirks {
	uint8_t left_out; /* a set of enum handshake_step */
};

/* What one attempt to connect has seen, over all its sockets. `suspect`, `refused` and `proven` are
 * values of enum handshake_step. */
struct handshake_trial {
	uint8_t suspect; /* the server has hung up on this step once */
	/* On this socket the server has replied that it does not support this step. It may hang up
	 * next. */
	uint8_t refused;
	uint8_t proven; /* the step that is left out because of the last hangup */
	uint8_t hangups;
	bool owes_check; /* the check of this socket has no reply yet */
	/* The last reply on this socket was not an error after which servers close the
	 * connection. */
	bool is_heard;
};

/* Which step a handshake request is. Here and in handshake_next(), `server` may have credentials of
 * its own. If `server` is NULL, those of the pool apply. */
enum handshake_step handshake_step_of(const struct pool_spec *pool,
				      const struct server_spec *server, const struct op_info *info);
/* The command, for the log. */
const char *handshake_step_name(enum handshake_step step);

/* As codec.handshake(), but skips the requests that are left out, and adds their number to *n.
 * `out` must be empty. HELLO is always sent: a connection for RESP3 is useless without it. */
const struct op_info *handshake_next(const struct codec *codec, const struct pool_spec *pool,
				     const struct server_spec *server,
				     const struct handshake_quirks *quirks, const char *client_name,
				     uint8_t resp, uint32_t *n, struct scratch *out);

/* Call this when a socket has connected. If it sets trial.owes_check, send the request of
 * handshake_put_check() first. */
void handshake_trial_on_connected(struct handshake_trial *trial);
const struct op_info *handshake_put_check(const struct codec *codec, struct scratch *out);
/* The server has answered `step`. False: the reply is that of the check, and decides nothing. */
bool handshake_trial_on_reply(struct handshake_quirks *quirks, struct handshake_trial *trial,
			      enum handshake_step step, struct slice reply);
/* The server has closed the connection instead of answering `step`. True: connect again at once. */
bool handshake_trial_on_hangup(struct handshake_quirks *quirks, struct handshake_trial *trial,
			       enum handshake_step step);

/* True if a Redis asks for a login with this reply, to any request. */
bool handshake_wants_login(struct slice reply);
/* Call it after such a reply. True: AUTH was left out, and is sent again from now on. */
bool handshake_restore_login(struct handshake_quirks *quirks);
/* True if a reply of either protocol is about the server's state, and not about the command. */
bool handshake_must_ask_again(struct slice reply);
/* True if this reply to AUTH says that the server needs no password. */
bool handshake_needs_no_password(struct slice reply);

#endif
