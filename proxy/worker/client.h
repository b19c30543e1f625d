/* client.h - one client connection: reads requests, keeps replies in order, writes them.
 *
 * Order:     a client's requests form a ring in the order in which they came. A reply that comes
 *            early waits in its request.
 * Corking:   while a client waits for more replies, they are gathered for 1 ms at the most, so
 *            that they leave in one packet.
 * Limits:    a client that has too much in flight or reads too slowly is not read until it has
 *            caught up.
 * Memory:    at most 250 bytes while idle, its share of the loop included: a buffer is held only
 *            while bytes are pending. 8,000 idle clients take about 1.2 MiB.
 *
 * Threads:   its worker's own.
 * Ownership: the worker's list. Closed clients are freed at the end of the turn.
 * Errors:    a client is closed when its socket fails or when it breaks the protocol; the log and
 *            the pool's metrics say so.
 */
#ifndef TWINRING_PROXY_WORKER_CLIENT_H
#define TWINRING_PROXY_WORKER_CLIENT_H

#include "proxy/session/local.h"
#include "proxy/worker/worker.h"

enum client_flag {
	CLIENT_DIRTY = 1,     /* in worker.dirty_clients                                      */
	CLIENT_CORKED = 2,    /* in worker.corked                                             */
	CLIENT_PAUSED = 4,    /* not read from: it must wait                                  */
	CLIENT_CLOSING = 8,   /* no more requests; close when all is answered and sent        */
	CLIENT_LINGER = 16,   /* all sent, our side shut; waits for the client to close       */
	CLIENT_DEAD = 32,     /* closed; memory goes at the end of the turn                   */
	CLIENT_BLOCKED = 64,  /* its socket is full; waits to become writable */
	CLIENT_GRANTED = 128, /* may end its request although memory is short: worker.h   */
};

/* Why the next request has to wait, although it could leave: it would use another connection than
 * the one before. */
enum client_hold {
	HOLD_BLOCKED = 1,     /* until an element is there, or its time is over */
	HOLD_SUBSCRIBING = 2, /* until servers have confirmed                   */
	HOLD_GUARDED = 4,     /* until all requests before are answered         */
	HOLD_KEYS = 8,	      /* until the last server has told what it knows   */
	HOLD_GUESSED = 16,    /* until it is told that its password is wrong      */
	HOLD_STOPPED = 32,    /* CLIENT PAUSE ALL: until it is over               */
	HOLD_WRITES = 64,     /* CLIENT PAUSE WRITE: the same, if it writes       */
	HOLD_STEPS = 128,     /* the same as GUARDED, for a route with several steps */
	HOLD_WAITING = HOLD_BLOCKED | HOLD_SUBSCRIBING | HOLD_KEYS | HOLD_GUESSED | HOLD_STOPPED,
};

struct client_conn {
	struct io_watch watch;
	struct worker *worker;
	union {
		LIST_ENTRY(client_conn) all;
		struct garbage garbage; /* CLIENT_DEAD */
	};
	struct client_conn *dirty_next; /* or the next in worker.corked */
	struct request *last;		/* the newest unanswered; last->client_next is the oldest */
	struct outq out;
	size_t held;	    /* bytes of replies that wait for their turn, and of their requests */
	struct buf *in;	    /* an incomplete request, or what came while paused */
	struct outq *ahead; /* PAUSED: what came behind it; or NULL: inbuf.h */
	struct session session;
	struct transaction *transaction; /* Redis: what was queued since MULTI; or NULL        */
	struct waiter *waiter; /* Redis: it waits for an element, and is not read on; or NULL */
	struct guard
	    *guard; /* Redis: it watches keys, or has done so until a moment ago; or NULL */
	struct subscriber *subscriber; /* Redis: it has subscribed to channels; or NULL: pubsub.h */
	struct long_read *long_read;   /* memcached: it is served in batches; or NULL */
	uint32_t id;
	uint32_t since_s;    /* monotonic: when it connected                      */
	uint32_t skip;	     /* bytes of a refused request's body still to come    */
	uint32_t active_s;   /* monotonic: when it last sent or took bytes         */
	uint32_t in_flight;  /* requests not answered yet                         */
	uint32_t cork_us;    /* CORKED: low bits of the time until when            */
	uint16_t listener;   /* whose pool gets its requests; SELECT may change it */
	uint16_t home;	     /* the listener that it came by                       */
	uint8_t flags;	     /* enum client_flag */
	uint8_t reply_bits;  /* we expect replies of up to 2^this bytes */
	uint8_t holds;	     /* enum client_hold */
	bool traced : 1;     /* some of its requests are: REQ_TRACED  */
	bool reads_much : 1; /* it sends more than INBUF_HEAD at once: use full reads */
};

static inline uint32_t client_now_s(const struct client_conn *c)
{
	return (uint32_t)(core_now(&c->worker->core) / 1000000);
}

static inline struct pool_slot *client_pool_slot(const struct client_conn *c,
						 const struct server_pool *pool)
{
	return &pool->stats->slots[c->worker->core.index];
}

/* The entry of the listener that it came by, whose pool says who it is and what it may do,
 * whichever database it has selected. `entry`, if that listener leads nowhere. */
static inline const struct route *client_home(const struct client_conn *c,
					      const struct route *entry)
{
	const struct route *home = worker_entry(c->worker, c->home);
	return home ? home : entry;
}

/* Take over an accepted, non-blocking descriptor. */
void client_new(struct worker *w, int fd, uint16_t listener);
/* Close now; what is in flight is answered to nobody. */
void client_close(struct client_conn *c);
/* Answer the requests that have arrived, take no more, then close. */
void client_finish(struct client_conn *c);
/* For once a second: idle, stuck and lingering clients. */
void client_check(struct client_conn *c, uint32_t now_s);

/* --- clients that go to another process: process/takeover.c
 * ----------------------------------------
 */

enum { MOVED_BYTES_MAX = 32768 };

/* A client without a request under way. */
struct moved_client {
	int fd;
	uint16_t listener;
	struct session session;
	char *user; /* the name of session.user, or NULL                */
	uint32_t n; /* bytes of its next request that have come already */
	char bytes[];
};

/* For the end of a turn: every client that can go is closed here and posted to main (MAIN_MOVED).
 * From the others no new requests are read. */
void clients_leave(struct worker *w);
/* Such a client goes on here. Takes it. */
void client_arrive(struct worker *w, struct moved_client *m);
/* Also closes its socket. Sets *m to NULL. */
void moved_client_free(struct moved_client **m);

/* How far the beginning of its next request was parsed. */
static inline struct parse_resume client_resume(const struct client_conn *c)
{
	struct parse_resume resume = { 0 };
	_Static_assert(sizeof(resume) <= sizeof(c->in->note), "a buf's note holds it");
	if (c->in) memcpy(&resume, c->in->note, sizeof(resume));
	return resume;
}

/* --- timeouts.c --------------------------------------------------------------------- */

/* True: the caller is to close it, and the log says why. */
bool client_is_overdue(struct client_conn *c, uint32_t now_s);

/* --- redis/answers.c ---------------------------------------------------------------------- */

/* A command that the proxy answers itself: OP_LOCAL. */
void client_answer_local(struct client_conn *c, const struct route *entry,
			 const struct command *cmd);
/* Redis: behind MULTI, SUBSCRIBE, SELECT or CLIENT REPLY. False: the command is answered as
 * always. */
bool client_answer_in_state(struct client_conn *c, const struct route *entry,
			    const struct command *cmd);
/* KEYS and RANDOMKEY; DBSIZE while keys move; in a database that is a key prefix, DBSIZE and
 * FLUSHDB. */
void client_answer_keys(struct client_conn *c, const struct route *entry,
			const struct command *cmd);
/* Redis: ask a server of the pool what this command is, which our table lacks; the client is looked
 * at again when it is known: resp_learnt.h. `entry`: NULL: there is no pool. */
void client_learn(struct client_conn *c, const struct route *entry,
		  const struct codec_limits *limits, const struct command *cmd);
/* What answers of the proxy may say and change. `entry`: its pool's. */
struct local_env client_env(struct client_conn *c, const struct route *entry);
/* As CLIENT ID says it: no other client of this process has it. */
uint64_t client_long_id(const struct client_conn *c);
/* The listener's pool does not exist: an error for each request, until it does. */
void client_answer_nowhere(struct client_conn *c, const struct codec *codec,
			   const struct command *cmd);
/* What that error says. */
const char *client_no_pool(const struct client_conn *c);
/* As client_answer_local(), but only the text, in core.text. */
enum local_result client_ask_proxy(struct client_conn *c, const struct route *entry,
				   const struct command *cmd);
/* SELECT. NULL: done; or why not, as a reply. */
const char *client_select(struct client_conn *c, int64_t number);

/* `stats GROUP` as mcrouter answers it; `ctx`: the client. */
void client_put_mcrouter_stats(void *ctx, struct slice group, struct scratch *out);
/* For the rates among them: once a second, on the main thread. */
void client_sample_mcrouter_stats(const struct worker_shared *shared, const struct snapshot *s);

/* --- memcached/meta.c ------------------------------------------------------------------------- */

/* The codec was unsure: wait until it is known whether the pool takes meta commands. */
void client_await_meta(struct client_conn *c);
/* CMD_ECHOES: write the request's miss now, as its line is gone when it fails. */
void client_keep_miss(struct client_conn *c, struct request *req);

/* --- redis/prefix.c ----------------------------------------------------------------------- */

/* Of the keys in its database; empty: they are as on the servers. */
static inline struct slice client_prefix(const struct client_conn *c)
{
	return (struct slice){ c->session.prefix, c->session.prefix_bytes };
}

/* Its requests are read with these limits, and by codec_resp_prefixed. `limits`: the pool's. */
struct codec_limits client_prefix_limits(const struct client_conn *c,
					 const struct codec_limits *limits);
/* Answer a command that is another one in such a database, or whose reply may tell keys. False: it
 * is answered as always. */
bool client_answer_prefixed(struct client_conn *c, const struct route *entry,
			    const struct command *cmd);
/* Give the client this answer to the command `id`, with the keys as the client knows them. */
void client_tell_keys(struct request *req, uint16_t id, const struct answer *a);

/* --- redis/results.c ---------------------------------------------------------------------- */

/* Write the transaction `text` with one command for each key of MSET and its like. `out` stays
 * empty if the pool no longer allows one of the commands. */
void client_spread_transaction(struct core *core, const struct codec_limits *limits,
			       struct slice text, struct scratch *out);
/* Before EXEC is sent. `text`: MULTI and the commands, as they were queued. */
void client_expect_results(struct request *req, struct slice text, bool is_spread);
/* Give the client the answer to EXEC. */
void client_tell_results(struct request *req, const struct answer *a);

/* --- login.c ------------------------------------------------------------------------ */

/* May the client do this? If not, it is told so. */
bool client_may(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* It is the user `name` of its pool. False: there is none any more. */
bool client_stay_user(struct client_conn *c, struct slice name);
/* The snapshot has changed, and `old` is still there. Closes clients whose user is gone, and those
 * whose listener leads to another pool now that has a password. */
void clients_stay_users(struct worker *w, const struct snapshot *old);
/* Is `is` another pool than the one called `was`, and has a password? */
bool pool_asks_anew(const struct pool_spec *is, const char *was);
/* SELECT leads it from one pool to another: is it the same user there, or knows the password? */
bool client_may_enter(const struct client_conn *c, const struct pool_spec *from,
		      const struct pool_spec *to);
/* It is nobody, and the snapshot has changed, or the client comes from another process: must it log
 * in? */
void client_stay_nobody(struct client_conn *c);
/* Of a memcached client that has to log in first: answer one request at the start of data[0..n).
 * Returns its length; 0: it is not whole, or is to be read anew. */
size_t client_log_in(struct client_conn *c, const struct route *entry, const char *data, size_t n,
		     struct parse_resume *resume);
/* Answer a wrong password: at once, or in client_tell_guess(). */
void client_tell_wrong_password(struct client_conn *c, const struct route *entry,
				const struct command *cmd, struct slice error);
/* For HOLD_GUESSED. */
void client_tell_guess(struct client_conn *c);

/* --- redis/transaction.c ----------------------------------------------------------------- */

/* MULTI, EXEC, DISCARD and UNWATCH, and every command while session.in_transaction. */
void client_answer_transaction(struct client_conn *c, const struct route *entry,
			       const struct command *cmd);
/* A request that could not be read was part of the open transaction, if there is one: EXEC will
 * refuse to run the others. */
void client_spoil_transaction(struct client_conn *c);
/* Forget all that was queued. */
void client_end_transaction(struct client_conn *c);
/* WAIT and WAITAOF: until replicas have what this client has written. */
void client_await_replicas(struct client_conn *c, const struct route *entry,
			   const struct command *cmd);
/* It watches no keys any more. */
void client_end_guard(struct client_conn *c);
/* Keys may be on other servers from now on: tell those who watch some that these have changed. */
void guards_break(struct worker *w);

/* --- redis/client_commands.c
 * ----------------------------------------------------------------------- */

struct tour; /* a command about the clients of all workers */

/* CLIENT LIST, KILL, UNBLOCK, PAUSE and UNPAUSE. */
void client_begin_tour(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* For WORKER_TOUR. Takes it. */
void worker_on_tour(struct worker *w, struct tour *r);
void tour_free(struct tour **r);
/* A client that has just come: are those of its pool paused? */
void client_join_pause(struct client_conn *c);
/* Some commands are for all keys of one pool, or need a server for themselves. Above several pools
 * this answers them with an error. False: it is none of them. */
bool client_refuses_behind_route(struct client_conn *c, const struct route *entry,
				 const struct command *cmd);

/* HOLD_STEPS, if a client has sent the request: core.routes.hold_client. */
void client_hold(struct request *req);
/* For one with `holds`: must its next request wait? When all are answered, HOLD_STEPS ends. */
bool client_is_held(struct client_conn *c);

/* HOLD_WRITES: must this command wait? */
bool client_pause_stops(const struct command *cmd);
void pauses_free(struct worker *w);

/* --- redis/blocking.c ------------------------------------------------------------------------ */

/* BLPOP and its like: the client gets one answer, later, and is not read until then. */
void client_wait(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* It is to get no element any more, only what it asked for before. Does nothing for one that does
 * not wait. */
void client_end_wait(struct client_conn *c);
/* CLIENT UNBLOCK: as if its time were over, or with an error. False: it does not wait. */
bool client_unblock(struct client_conn *c, bool with_error);
/* The worker ends: elements that are still on their way back to their servers are lost. */
void waits_close(struct worker *w);
/* Can it begin to wait anew elsewhere, without losing an element or its place in its replies? */
bool client_may_stop_waiting(const struct client_conn *c);
/* Then append its command to `out`, with the time that is left, and forget it. */
void client_stop_waiting(struct client_conn *c, struct scratch *out);

/* --- memcached/binary.c ----------------------------------------------------------------------- */

/* Of a client that speaks memcached's binary protocol: find one request at the start of data[0..n),
 * and start it. Returns its length; 0: it is not whole, or has to wait. */
size_t client_parse_binary(struct client_conn *c, const char *data, size_t n,
			   struct parse_resume *resume);

/* --- memcached/long_read.c -------------------------------------------------------------------- */

enum { LONG_READ_BYTES = 2000 }; /* shorter lines are never served in batches */

/* Pause the client, and ask for the first keys. False: this request is no long read. */
bool client_begin_long_read(struct client_conn *c, const struct route *entry,
			    const struct command *cmd);
/* Ask for the next keys, if all earlier values are sent. */
void client_continue_long_read(struct client_conn *c);
/* Does nothing for a client without a long read. */
void client_end_long_read(struct client_conn *c);

/* --- client.c, for those above ------------------------------------------------------------- */

static inline void client_count(const struct client_conn *c, enum pool_metric m, uint64_t n)
{
	struct pool_slot *slot = c->worker->slots[c->listener];
	if (slot) metric_add(&slot->m[m], n);
}

static inline void client_count_request(const struct client_conn *c, const struct server_pool *pool,
					const struct op_info *info)
{
	struct pool_slot *slot = client_pool_slot(c, pool);
	metric_add(&slot->m[POOL_client_requests], 1);
	metric_add(&slot->commands[info->id], 1);
	if (info->access == OP_READ) metric_add(&slot->m[POOL_reads], 1);
	if (info->access == OP_WRITE) metric_add(&slot->m[POOL_writes], 1);
}

/* A reply that the proxy makes itself, in its place among the others. */
void client_say(struct client_conn *c, const struct op_info *info, struct slice text);
/* The same for what CLIENT REPLY OFF does not hold back: messages, and what confirms SUBSCRIBE. */
void client_push_text(struct client_conn *c, const struct op_info *info, struct slice text);
/* A request for servers, in its place among the others. The caller sends it. */
struct request *client_request(struct client_conn *c, const struct route *entry,
			       const struct command *cmd, struct buf *in);
/* A message of a channel, as a server has sent it with RESP2. Closes a client that reads too
 * slowly. `in`: as for answer.buf. */
void client_pass_message(struct client_conn *c, struct slice message, struct buf *in);
/* Its requests go to the pool of this listener from now on. */
void client_enter(struct client_conn *c, uint16_t listener);
/* The bottom frame of every request of a client. */
void client_on_answer(struct frame *f, struct request *req, const struct answer *a);
/* Read no more requests, until the end of a turn finds that the client may go on. */
void client_pause(struct client_conn *c);
/* Take no more requests, and close when all is answered. */
void client_stop_reading(struct client_conn *c);
/* A request that the codec refused: say why. `entry` may be NULL. */
void client_refuse(struct client_conn *c, const struct route *entry, enum parse_result r,
		   const struct command *cmd, size_t skip);
/* Memory is too short for a reply of `n` bytes. */
bool client_is_over_limit(const struct client_conn *c, size_t n);

/* Check at the end of this turn whether the client can be read again. */
void client_look_again(struct client_conn *c);

/* At the end of the turn: send replies to worker.dirty_clients and worker.corked. */
void clients_flush(struct worker *w);

#endif
