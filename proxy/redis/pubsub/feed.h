/* feed.h - a worker's connection to one Redis server, for the messages of its subscribers.
 *
 * A feed connects, greets, sends commands and reads. After a failure it connects again. It knows
 * nothing of channels and clients: those are its hub's (pubsub.c).
 *
 * Threads:   the worker's own.
 * Ownership: the hub owns its feeds, and links each into its list after feed_new().
 * Errors:    are logged. on_loss() tells the hub when messages may be missing.
 */
#ifndef TWINRING_PROXY_REDIS_PUBSUB_FEED_H
#define TWINRING_PROXY_REDIS_PUBSUB_FEED_H

#include "common/base/list.h"
#include "common/proto/handshake_steps.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/server/destination.h"
#include "proxy/server/base/dial.h"

struct feed;
struct hub;

struct feed_events {
	/* The greeting is over: name all channels with feed_put(). */
	void (*on_up)(struct feed *f);
	/* The server may have taken a message that the feed does not get. */
	void (*on_loss)(const struct feed *f);
	/* False: the value is no message, but the answer to a command. `in` holds its bytes. */
	bool (*take_message)(struct feed *f, struct slice value, struct buf *in);
	void (*on_refusal)(struct feed *f, struct slice command, struct slice error);
	/* The server has refused this command during a script, and now takes commands again. */
	void (*on_put_off)(struct feed *f, struct slice command);
	/* The feed's state may have changed. Only after_timer() may free feeds. */
	void (*after_event)(struct hub *h);
	void (*after_timer)(struct hub *h);
};

enum feed_state { FEED_DOWN, FEED_CONNECTING, FEED_GREETING, FEED_UP };

/* A worker's connection to a server, for messages.
 *
 * Commands are confirmed in batches: while one batch waits for its answers, later commands form the
 * next. So two numbers say which channels a server has confirmed. */
struct feed {
	LIST_ENTRY(feed) entry;
	struct core *core;
	const struct feed_events *events;
	struct hub *hub;
	const uint64_t *serial; /* hub.serial */
	uint64_t server_id;	/* pool_server.id */
	char *server;		/* its name       */
	/* Not 0: the server is of the pool that clients SELECT by this number, and the feed is only
	 * for its notifications, unless `is_of_split_pool` is set. */
	uint32_t database;
	bool is_of_split_pool; /* its transactions and scripts publish on the hub's channels */
	bool awaits_mapping;   /* no client uses that pool yet, as its database is still fenced */
	uint32_t redis_db, timeout_ms; /* of the server's pool */
	bool has_gap;		       /* the server may take messages that the feed does not get */
	bool is_idle;	  /* a node of a Cluster without slots: it may leave without a loss */
	uint64_t replies; /* FEED_DOWN: of the server to this process, at the last try; or 0 */
	struct io_watch watch;
	struct io_timer timer; /* the next try, the end of a wait, or the next PING */
	uint32_t retry_ms;
	uint8_t state; /* enum feed_state */
	bool doubtful; /* it has failed, and confirmed nothing since */
	bool is_quiet; /* see channel_hides_message() */
	struct dial dial;
	uint32_t greeting;
	struct handshake_trial trial;
	const struct op_info *greeting_info;
	struct buf *in;
	struct reply_resume resume;
	struct scratch batch, next; /* commands */
	struct scratch put_off;	    /* commands that got -BUSY */
	size_t sent, answered;	    /* bytes of `batch`, and then of `next` */
	uint64_t covers, confirmed; /* hub.serial: with this batch, and with the one before */
	struct garbage garbage;
};

/* The feed is down until feed_connect(). `events` and `serial` are borrowed. */
struct feed *feed_new(struct core *core, const struct pool_server *server,
		      const struct feed_events *events, struct hub *h, const uint64_t *serial);
void feed_connect(struct feed *f);
/* Also takes the feed off its hub's list. */
void feed_free(struct feed *f);

/* Add a command to the next batch. With channel.p == NULL it has no argument. */
void feed_put(struct feed *f, enum resp_id id, struct slice channel);
/* True if this is the oldest command that the server has not answered. */
bool feed_awaits(const struct feed *f, enum resp_id id, struct slice channel);
/* Send what has gathered. Begin the next batch if this one is answered. */
void feed_go_on(struct feed *f);

/* The server as the newest snapshot has it; NULL: it is gone. */
struct dest *feed_dest(const struct feed *f);
/* The server's name has led elsewhere since the feed connected, or is gone. */
bool feed_is_astray(const struct feed *f);

#endif
