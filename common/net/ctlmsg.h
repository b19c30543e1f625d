/* ctlmsg.h - the messages of the control socket, one JSON object per line, and a connection for
 *them.
 *
 *	-> {"id":1,"method":"stats.show","params":{}}
 *	<- {"id":1,"result":{...}}
 *	<- {"id":2,"error":{"code":"INVALID","message":"no such pool","where":"$.pool"}}
 *	<- {"event":"drained","version":7}                    to subscribers
 *
 * "hello" comes first. In it each side may say which versions of this protocol it speaks,
 * {"protocol":[LOWEST,HIGHEST]}; who says nothing speaks 1. Both use the highest that both speak.
 *
 * The agent and the proxy share it; both may be typed at by hand.
 * Ownership: functions that return a json_t return a new reference and steal what is passed as
 * `result`. Out of memory aborts.
 */
#ifndef TWINRING_COMMON_NET_CTLMSG_H
#define TWINRING_COMMON_NET_CTLMSG_H

#include <jansson.h>
#include <stdbool.h>
#include <sys/socket.h>

#include "common/base/err.h"
#include "common/net/io.h"
#include "common/base/scratch.h"

enum {
	CTLMSG_LINE_MAX = 4 << 20,     /* bytes, newline included                  */
	CTLMSG_LINE_TIMEOUT_MS = 5000, /* from the first byte of a line to its end */
	SAVED_DELETES_WAIT_S = 15, /* for a proxy that takes the pending deletes of a stopped one */
};

struct ctlmsg {
	json_t *doc;	    /* owned: ctlmsg_fini()                          */
	const json_t *id;   /* number or string; null when absent. In doc    */
	const char *method; /* In doc                                        */
	json_t *params;	    /* an object, never NULL; own reference          */
};

enum { CTLMSG_PROTOCOL_MIN = 1, CTLMSG_PROTOCOL_MAX = 1 };

/* What we say of it in "hello". */
json_t *ctlmsg_protocol(void);
/* The version to use with a peer whose "hello" said `theirs`, which may be NULL: it said nothing.
 * 0: there is none, and why_out says what it speaks. */
uint32_t ctlmsg_agree(const json_t *theirs, char *why_out, size_t size);

/* Read one request. ERR_INVALID: *where_out says why, and `out` has the id if that much could be
 * read. Always call ctlmsg_fini(). */
enum err ctlmsg_parse(struct slice line, struct ctlmsg *out, struct err_at *where_out);
void ctlmsg_fini(struct ctlmsg *m);

json_t *ctlmsg_result(const json_t *id, json_t *result);
json_t *ctlmsg_error(const json_t *id, const char *code, const struct err_at *at);
/* "INVALID" for ERR_INVALID: stable, for programs. */
const char *ctlmsg_code(enum err e);

/* Append as one line. */
void ctlmsg_put(const json_t *message, struct scratch *out);

/* --- a connection that carries them -------------------------------------------------------- */

/* Lines in both directions over one socket. What they say, and how long a line or its answer may
 * take, is the owner's affair.
 *
 * Threads:   the loop's. Callbacks come from the loop, never from within a call, and may call
 *            anything here. After ctlconn_close() the struct must last until the turn is over.
 * Bounds:    reads on while less than CTLMSG_LINE_MAX bytes wait to be taken. */

struct ctlconn_events {
	void (*on_input)(void *ctx);	    /* something came: take the lines that are whole    */
	void (*on_sent)(void *ctx);	    /* all is written; may be NULL                      */
	void (*on_end)(void *ctx, int why); /* 0: the peer sends no more, but may still read;
					     * else an errno, and nothing works any more       */
};

struct ctlconn {
	const struct ctlconn_events *events;
	void *ctx;
	struct io_watch watch;
	int fd; /* -1: closed */
	bool paused, ended;
	struct scratch in, out;
	size_t taken;	/* of `in`: lines that the owner has had        */
	size_t scanned; /* bytes behind them that hold no end of a line */
	size_t sent;	/* of `out`                                     */
};

/* Takes the connected socket, and reads. */
void ctlconn_open(struct ctlconn *c, struct io_loop *l, int fd, const struct ctlconn_events *events,
		  void *ctx);
/* The next whole line, its end included; good until the callback returns. false: there is none. */
bool ctlconn_take_line(struct ctlconn *c, struct slice *line_out);
/* Bytes of a line whose end has not come yet. */
size_t ctlconn_untaken(const struct ctlconn *c);
/* Written when the loop turns. No-op when closed. */
void ctlconn_send(struct ctlconn *c, struct slice bytes);
void ctlconn_send_message(struct ctlconn *c, const json_t *message);
size_t ctlconn_unsent(const struct ctlconn *c);
/* Write now what can be written at once. false, with errno: the connection is broken. */
bool ctlconn_flush(struct ctlconn *c);
/* Read no more, or go on. */
void ctlconn_pause(struct ctlconn *c, bool pause);
/* No-op when closed. */
void ctlconn_close(struct ctlconn *c);

/* --- who is at the other end of a control socket ------------------------------------------- */

/* The kernel says it, whatever the modes of files are.
 *
 * Threads: any. */

/* For the process that listens. May the one that has connected give it orders? root may, our own
 * user, and members of `group`; PEER_NO_GROUP: no others. *peer_out also when it may not. */
#define PEER_NO_GROUP ((gid_t)-1)
bool peer_may_command(int fd, gid_t group, struct ucred *peer_out);

/* For the process that has connected to the socket `path`. Is it to believe the one that listens?
 * root, our own user, and the user whose directory the socket lies in: nobody else is meant to put
 * sockets there. */
bool peer_is_genuine(int fd, const char *path, struct ucred *peer_out);

/* --- what a proxy did between two answers to "stats.show" ----------------------------------- */

/* Traffic is {POOL: {"requests_per_s", "errors_per_s", "hit_percent": N or null, "latency_us": N or
 * null, "clients", "servers": {NAME: {"requests_per_s", "errors_per_s", "latency_us",
 * "connections", "latency_p50_us", "latency_p99_us", "marked_down", "ejected_at_us"}}}}. Quantiles
 * are those of the slowest proxy since its start; marked_down: a proxy does not use the server now.
 * Pools and servers also have "request_bytes_per_s", "response_bytes_per_s", and the slowest
 * proxy's quantiles of the last minute: "recent_p50_us" and "recent_p99_us", N or null.
 * Requests include those that failed, and a key whose read failed counts as not found.
 * A pool may have "local_cache": cache_figures.h, and "lost_deletes" since the proxies' start. A
 * server may have "away": true while its keys are at the gutter, "waiting_deletes", and
 * "keeps_old_values": true.
 *
 * Threads: any. */

/* Add one proxy's, from two of its answers that are `took_us` apart. Begin with an empty object. */
void traffic_add(json_t *traffic, const json_t *before, json_t *now, uint64_t took_us);
/* After the last proxy: compute what needs all of them. */
void traffic_finish(json_t *traffic);

#endif
