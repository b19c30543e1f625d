/* probe.h - find out whether one server can serve.
 *
 * memcached is asked `version`, Redis PING, after the same greeting as a proxy sends. A server
 * that answers is also asked for its incarnation: a text that changes when the server starts anew,
 * and has perhaps lost its data. TCP only connects. HTTP needs status 2xx or 3xx; redirects are
 * not followed. A script gets the arguments HOST PORT POOL SERVER; exit status 0 means good, and
 * the first line of its output is the reason.
 *
 * Threads:   the loop's; nothing blocks. Call curl_global_init() before HTTP probes.
 * Ownership: the target and its texts are copied. A probe frees itself when `done` returns;
 *            probe_cancel() frees it earlier.
 * Errors:    struct probe_result has the outcome and a reason.
 */
#ifndef TWINRING_AGENT_SERVER_PROBE_H
#define TWINRING_AGENT_SERVER_PROBE_H

#include "agent/server/probe_line.h"
#include "common/client/server_conn.h"
#include "common/model/pool/spec.h"
#include "common/net/io.h"
#include "common/net/net.h"

enum { PROBE_WHY_MAX = 160, PROBE_INCARNATION_MAX = 64 };

struct probe_target {
	enum probe_kind kind; /* neither PROBE_AUTO nor PROBE_NONE                      */
	struct endpoint endpoint;
	const struct address_list
	    *addresses;		   /* NULL: look its host up; better not for every probe       */
	const char *pool, *server; /* for scripts                                            */
	struct server_login login;
	const char *http_path; /* begins with '/'                                        */
	const char *script;    /* path of the program                                    */
	uint32_t timeout_ms;   /* for all together                                       */
	bool bears_misconf;    /* Redis: a server that cannot save still counts as well  */
	bool asks_position;    /* Redis: set `written` in the result                     */
	/* Redis: the last incarnation, or "". With this a restart is noticed without INFO, too: the
	 * incarnation is then the SHA-1 of a script that we have loaded, which a restart forgets.
	 * NULL: load no script. */
	const char *incarnation;
	/* memcached and Redis: keeps the connection for the next probe; NULL: close it. A kept
	 * connection leads to the same process, so the result has no incarnation then, unless
	 * `asks_position` is set. Borrowed until the probe ends. */
	struct probe_line *line;
	/* probe_caps() of memcached adds to it: size_settings.h. Borrowed as well; or NULL. */
	struct json_t *settings;
};

/* A place in the stream of writes that a Redis sends to its replicas. */
struct replication_position {
	char id[41]; /* of the stream; "": not known */
	int64_t offset;
};

enum probe_outcome {
	PROBE_GOOD,
	PROBE_ILL,
	PROBE_UNKNOWN, /* the agent could not ask: no descriptors left, no such script */
};

struct probe_result {
	enum probe_outcome outcome;
	char why[PROBE_WHY_MAX];		 /* printable ASCII; "" when good          */
	char incarnation[PROBE_INCARNATION_MAX]; /* "": not known                           */
	/* Redis without INFO. SCRIPT FLUSH gives it another incarnation, too. */
	bool lacks_info;
	bool has_old_conn; /* the line's earlier connection is still open */
	int64_t client_id; /* with a line, if SCRIPT is refused as well: it begins anew in each
			    * process. 0: not known */
	uint64_t uptime_s; /* Redis: rounded up, so 0 means not known */
	struct replication_position written;
	bool has_answered; /* to PING or version, perhaps with an error */
	bool is_unflushed; /* rejoin_flush(): the server has refused, and is empty already */
	bool is_refused;   /* nothing listens at the server's address */
	bool is_hung_up;   /* a new connection was closed without a byte, as by a relay */
	bool is_silent;	   /* the time ran out, or no route leads to the server's host */
	uint64_t took_us;
	struct net_addr addr; /* that was tried last; len 0: not known */
};

struct probe;
typedef void (*probe_done_fn)(void *ctx, const struct probe_result *r);

/* Calls `done` once, later; the result is borrowed for that call. */
struct probe *probe_start(struct io_loop *l, const struct probe_target *t, probe_done_fn done,
			  void *ctx);
/* Stop and free the probe; `done` is not called. Sets *p to NULL; does nothing for NULL. Not from
 * within `done`. */
void probe_cancel(struct probe **p);

/* --- can keys be copied to this server while clients use them? ----------------------------- */

/* If the probe is good, `incarnation` of the result is PROBE_CAPS_PROMOTE: yes, or
 * PROBE_CAPS_PLAIN: no, because this memcached has no cas, or no meta commands. Only for memcached
 * and Redis. */

#define PROBE_CAPS_PROMOTE "promote"
#define PROBE_CAPS_PLAIN   "plain"

struct probe *probe_caps(struct io_loop *l, const struct probe_target *t, probe_done_fn done,
			 void *ctx);

#endif
