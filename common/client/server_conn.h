/* server_conn.h - a connection for our own questions to one server.
 *
 * Before each attempt it looks up the server's name, and then tries all its addresses. It sends
 * AUTH and SELECT where the pool needs them. It breaks when the name leads elsewhere, or is gone.
 * When the connection breaks, it connects again, after a pause that grows from SERVER_RETRY_MIN_MS
 * to SERVER_RETRY_MAX_MS. Many requests may wait at the same time; answers come in the order of
 * the requests. After a break the server may or may not have executed the requests that were sent:
 * the caller decides whether to repeat them.
 *
 * Threads:   the loop's. Callbacks never come from within server_conn_new() or server_conn_ask().
 *            They may ask more, but must not free the connection.
 * Ownership: texts and requests are copied.
 * Errors:    a break ends every open request, with a reason.
 */
#ifndef TWINRING_COMMON_CLIENT_SERVER_CONN_H
#define TWINRING_COMMON_CLIENT_SERVER_CONN_H

#include "common/base/slice.h"
#include "common/model/pool/credentials.h"
#include "common/model/pool/topology.h"
#include "common/net/io.h"
#include "common/net/address_list.h"
#include "common/proto/codec.h"
#include "common/proto/handshake_steps.h"
#include "common/proto/redis/resp_value.h"

enum { SERVER_RETRY_MIN_MS = 50, SERVER_RETRY_MAX_MS = 2000 };
enum { SERVER_BINARY_HEADER = 24 }; /* bytes */

/* What a server wants to know before it listens to us. */
struct server_login {
	const char *user, *password; /* NULL: none */
	uint32_t db;		     /* Redis only */
	const struct tls_spec *tls;  /* NULL: none */
	/* In place of `password`; read for each connection. NULL: none. */
	const char *password_file, *password_env;
};

/* The login at the server `s` of the pool `p`. Borrows everything. */
static inline struct server_login server_login_of(const struct pool_spec *p,
						  const struct server_spec *s)
{
	const struct credentials c = credentials_of(p, s);
	return (struct server_login){ c.user, c.password, p->redis_db, &p->tls, c.file, c.env };
}

/* Frees what *to had, and gives it copies of its own; `from` NULL: nothing. */
void server_login_copy(struct server_login *to, const struct server_login *from);

struct tls_context;

struct server_peer {
	const struct address_list *addresses; /* NULL: look up the endpoint's host */
	struct endpoint endpoint;	      /* texts and addresses are copied */
	/* Redis: the run_id that the server must have. Another process counts as a failed attempt.
	 * NULL: any process will do. Copied. */
	const char *process;
	const char *unreachable; /* static; every attempt fails with this reason. NULL: connect */
	enum protocol protocol;
	struct server_login login; /* copied, too */
	uint32_t timeout_ms; /* without any data, while an answer is due                        */
	uint32_t busy_ms;    /* the same limit while server_conn_host_answers(); 0: timeout_ms */
	size_t answer_max;   /* bytes; a longer answer breaks the connection                   */
	uint32_t retry_ms;   /* always so long between attempts; 0: as the top of this file says */
	/* The name stands for several servers: each attempt begins at the next address. */
	bool takes_turns;
	/* Redis, after HELLO 3: gets each message that the server sends unasked, as an array. NULL:
	 * such a message breaks the connection. */
	void (*on_push)(void *ctx, struct slice message);
	/* Called for each request. The owner then calls server_conn_flush(), which saves a turn and
	 * two system calls. NULL: requests leave in the next turn. */
	void (*on_unsent)(void *ctx);

	/* The rest is for a connection that must be like the proxy's shared ones. */
	const char *client_name; /* Redis: for CLIENT SETNAME, which may be refused. Copied */
	bool speaks_resp3;	 /* Redis: the greeting begins with HELLO 3 */
	bool lacks_keepalive;
	/* What is known of the server; copied. NULL: the connection finds it out by itself. */
	const struct handshake_quirks *quirks;
	struct tls_context *tls; /* used if login.tls is NULL; the connection takes a reference */
};

/* What an answer looks like. */
enum server_answer_kind {
	SERVER_RESP,   /* any Redis reply                                                   */
	SERVER_PUSHED, /* Redis with `on_push`: a pushed message or an error, as for SUBSCRIBE */
	SERVER_META,   /* memcached: one line, and behind "VA n" n bytes more               */
	SERVER_LINES,  /* memcached: each line that is "OK", or begins with "key=" or
			* "STAT ", by itself; then the first other line                     */
	SERVER_BINARY, /* memcached: one reply of the binary protocol */
	SERVER_BYTES,  /* whatever arrives, in pieces, until the connection ends */
};

struct server_answer {
	struct slice bytes; /* whole, with CRLF. Good for the call                      */
	const char *why;    /* NULL; else the connection broke, and there is no answer */
	bool more;	    /* another line of the same answer comes                   */
};

typedef void (*server_answer_fn)(void *ctx, const struct server_answer *a);

struct server_conn_events {
	void (*on_up)(void *ctx);
	/* The connection broke, or could not be made. Every open request has ended before. */
	void (*on_down)(void *ctx, const char *why);
};

struct server_conn;

struct server_conn *server_conn_new(struct io_loop *l, const struct server_peer *peer,
				    const struct server_conn_events *events, void *ctx);
bool server_conn_up(const struct server_conn *c);
/* If it waits for its next attempt to connect, make that attempt now. */
void server_conn_hurry(struct server_conn *c);
/* Break the connection, if it is up. Not from its callbacks. */
void server_conn_break(struct server_conn *c, const char *why);
/* For the callback of a question that the owner asks on each new connection. True if there is no
 * answer, or if the server cannot answer now. Then the connection breaks after the callback. */
bool server_conn_will_ask_again(struct server_conn *c, const struct server_answer *a);
/* Send a request; `fn` gets its answer. Only while server_conn_up(). */
void server_conn_ask(struct server_conn *c, enum server_answer_kind kind, struct slice bytes,
		     server_answer_fn fn, void *ctx);
/* The only open request is a `lru_crawler metadump` of about `key_count` keys; 0 if unknown. If the
 * connection ends before the dump, it leaves the rest to a drain: dump_drain.h. */
void server_conn_expect_dump(struct server_conn *c, uint64_t key_count);
/* Send a Redis command, as server_conn_ask() does. RESP_WORDS() gives the last two arguments. */
void server_conn_ask_words(struct server_conn *c, server_answer_fn fn, void *ctx,
			   const struct slice *words, size_t count);
/* Send a Redis command whose words are C strings. NULL ends them. */
void server_conn_ask_strings(struct server_conn *c, server_answer_fn fn, void *ctx,
			     const char *const *words);
/* server_conn_command(c, on_info, ctx, "INFO", "server") */
#define server_conn_command(c, fn, ctx, ...) \
	server_conn_ask_strings(c, fn, ctx, RESP_STRINGS(__VA_ARGS__))
/* Send what was asked. Callbacks may run. Not from its callbacks. */
void server_conn_flush(struct server_conn *c);
/* Stop reading answers, or go on. There is no timeout meanwhile. */
void server_conn_hold(struct server_conn *c, bool hold);
/* Free the buffers that are empty, for a connection that will rest. Not from its callbacks. */
void server_conn_trim(struct server_conn *c);
/* Bytes of requests that are not sent yet. */
size_t server_conn_unsent(const struct server_conn *c);
/* Requests without an answer. */
uint32_t server_conn_asked(const struct server_conn *c);
/* What the connection has cost its server so far, over all attempts. */
struct server_load {
	uint64_t asked_bytes;	 /* of all requests */
	uint64_t answered_bytes; /* of the requests that have ended */
	uint64_t busy_us;	 /* the time in which an answer was due */
	uint64_t busy_count;	 /* how often such a time began */
};

/* Add it to *sum. */
void server_conn_add_load(const struct server_conn *c, struct server_load *sum);
/* Has a server answered since a connection to it last failed in silence? A refusal is an answer.
 * The times are those of clock_now_us(); 0: never. */
struct server_contact {
	uint64_t answered_us, failed_us;
};

/* Keep the later times in *latest. Does nothing for NULL. */
void server_conn_add_contact(const struct server_conn *c, struct server_contact *latest);
/* The same question for one connection. */
bool server_conn_answers(const struct server_conn *c);
/* True if the server's host acknowledges the connection, even if the server is silent. */
bool server_conn_host_answers(const struct server_conn *c);
/* The address that was tried last; NULL: its name is not resolved yet. */
const struct net_addr *server_conn_addr(const struct server_conn *c);
/* True if the two servers have an address in common. */
bool server_conn_shares_address(const struct server_conn *a, const struct server_conn *b);
/* A reason has the form "STEP: CAUSE". These are two of the causes. */
#define SERVER_CLOSED  "closed by the server"
#define SERVER_INVALID "invalid or too long"
/* Why the last connection broke: an errno, or 0 when the server sent something wrong or nothing. */
int server_conn_errno(const struct server_conn *c);
/* True if the server has ended the last connection, in order or not. */
bool server_conn_was_closed(const struct server_conn *c);
/* End all open requests with this reason, before server_conn_free(). Does nothing for NULL. */
void server_conn_end_requests(struct server_conn *c, const char *why);
/* Close and free; no callback follows. Sets *c to NULL; does nothing for NULL. */
void server_conn_free(struct server_conn **c);

#endif
