/* handshake_steps.h - adapt the handshake to servers that do not support all its requests. Such a
 * server may itself be a proxy.
 *
 * A new connection begins with a handshake: a few requests ("steps") from codec.handshake(). Some
 * servers, such as twemproxy, close the connection on a command that they do not know. We want to
 * leave such a step out. But a hangup alone does not prove that the step is unsupported. For
 * example, a TCP relay also closes every connection while the server behind it is down.
 *
 * So after a hangup, the next connection begins with a "check": a request that every kind of server
 * answers. A reply to the check proves that the server is up. If the server answers the check, but
 * hangs up on the same step as before, later handshakes leave that step out.
 *
 * SELECT and the login of a named user are never left out. Without them, requests would run in
 * another database, or with the rights of another user.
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

/* The optional steps of a handshake, as bits. */
enum handshake_step {
	HANDSHAKE_NEEDED = 0,	  /* a request that cannot be left out */
	HANDSHAKE_AUTH = 1,	  /* Redis: AUTH without a user */
	HANDSHAKE_HELLO = 2,	  /* Redis: HELLO, which is needed for RESP3 */
	HANDSHAKE_SETNAME = 4,	  /* Redis: CLIENT SETNAME */
	HANDSHAKE_STATS = 8,	  /* memcached: `stats`, needed for the option `cas_tags` */
	HANDSHAKE_VERSION = 16,	  /* memcached: `version`, needed for meta commands */
	HANDSHAKE_ID = 32,	  /* Redis: CLIENT ID */
	HANDSHAKE_KILL = 64,	  /* Redis: CLIENT KILL */
	HANDSHAKE_NO_TOUCH = 128, /* Redis: CLIENT NO-TOUCH */
};

/* What is known of one server. */
struct handshake_quirks {
	uint8_t left_out; /* a set of enum handshake_step */
};

/* The state of one attempt to connect, which may open several sockets in turn. `suspect`, `refused`
 * and `proven` are values of enum handshake_step. */
struct handshake_trial {
	uint8_t suspect; /* the step on which the server has hung up once */
	/* The step that got an error such as "unknown command" on this socket. If a hangup follows,
	 * that error proves that the step is unsupported: later handshakes leave the step out, and
	 * no check is needed. */
	uint8_t refused;
	uint8_t proven; /* the step found to be unsupported at the last hangup */
	uint8_t hangups;
	bool owes_check; /* this socket begins with a check, which has no reply yet */
	/* True if the server has replied on this socket. The server is then up, so a hangup can be
	 * blamed on the current step. But the errors -NOAUTH, -DENIED and "too many clients" set
	 * this field to false, because after those errors a server may hang up at any step. */
	bool is_heard;
};

/* Returns the step to which the handshake request `info` belongs. This function and
 * handshake_next() use the credentials of `server` if it has its own, and otherwise those of the
 * pool. `server` may be NULL. */
enum handshake_step handshake_step_of(const struct pool_spec *pool,
				      const struct server_spec *server, const struct op_info *info);
/* The command, for the log. */
const char *handshake_step_name(enum handshake_step step);

/* Build handshake request number *n with codec.handshake(). If that step is left out for this
 * server, advance *n to the next step that is not left out, and build that request instead. `out`
 * must be empty. HELLO is built even if it is in quirks->left_out, because a RESP3 connection is
 * useless without it. */
const struct op_info *handshake_next(const struct codec *codec, const struct pool_spec *pool,
				     const struct server_spec *server,
				     const struct handshake_quirks *quirks, const char *client_name,
				     uint8_t resp, uint32_t *n, struct scratch *out);

/* Call this when a socket has connected. If it sets trial.owes_check, send the request of
 * handshake_put_check() first. */
void handshake_trial_on_connected(struct handshake_trial *trial);
const struct op_info *handshake_put_check(const struct codec *codec, struct scratch *out);
/* Call this when the server has answered `step`. Returns false if the reply belongs to the check;
 * the caller then ignores its content. */
bool handshake_trial_on_reply(struct handshake_quirks *quirks, struct handshake_trial *trial,
			      enum handshake_step step, struct slice reply);
/* Call this when the server has closed the connection instead of answering `step`. Returns true if
 * the caller should reconnect at once. */
bool handshake_trial_on_hangup(struct handshake_quirks *quirks, struct handshake_trial *trial,
			       enum handshake_step step);

/* True if this Redis reply, which may answer any request, says that a login is required. */
bool handshake_wants_login(struct slice reply);
/* Call this when handshake_wants_login() is true. A server that does not know AUTH would never ask
 * for a login. So if `quirks` says that the server does not know AUTH, a different server must now
 * run at the same address. In that case, this function clears `quirks` and returns true. Later
 * handshakes then include all steps again. */
bool handshake_restore_login(struct handshake_quirks *quirks);
/* True if the reply reports a temporary state of the server. Such a reply does not show whether the
 * command is supported. Works for both protocols. */
bool handshake_must_ask_again(struct slice reply);
/* True if this reply to AUTH says that the server needs no password. */
bool handshake_needs_no_password(struct slice reply);

#endif
