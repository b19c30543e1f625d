/* probe_run.h - what all kinds of probes share: the target, the deadline, the result, and the
 * connection to a memcached or Redis server. Only the files probe*.c use it.
 *
 * Threads, ownership, errors: as probe.h.
 */
#ifndef TWINRING_AGENT_SERVER_PROBE_RUN_H
#define TWINRING_AGENT_SERVER_PROBE_RUN_H

#include "agent/server/probe.h"

struct probe_ops {
	bool wants_addr;		/* p->addresses must be known first */
	void (*start)(struct probe *p); /* begin; may call probe_finish()     */
	void (*stop)(struct probe *p);	/* after start; frees p->own          */
	/* memcached and Redis: what to ask once the server has answered version or PING. */
	void (*next)(struct probe *p, struct slice answer);
};

struct probe {
	struct io_loop *loop;
	const struct probe_ops *ops;
	struct probe_target target; /* with texts of its own */
	struct address_list addresses;
	struct resolver *resolver; /* while a name is looked up */
	struct io_timer timer;	   /* the deadline; then, at once, the delivery */
	uint64_t start_us;
	const char *doing; /* static: what a timeout interrupts        */
	bool fit;	   /* what comes now cannot make it bad        */
	bool started;
	bool over;
	void *own;		  /* of HTTP and scripts              */
	struct probe_conn *link;  /* of the other kinds ...           */
	struct server_conn *conn; /* ... and its connection           */
	bool is_kept;		  /* that comes from target.line      */
	bool starts_anew;	  /* it has broken: the timer makes a new one */
	struct {
		uint64_t pid, time_s, uptime_s;
		int found; /* of these three */
		bool cas;
	} stats; /* memcached's */
	struct probe_result result;
	probe_done_fn done;
	void *ctx;
};

extern const struct probe_ops probe_http_ops, probe_script_ops;

struct probe *probe_begin(struct io_loop *l, const struct probe_ops *ops,
			  const struct probe_target *t, probe_done_fn done, void *ctx);
/* The first call counts. `done` is called in the next turn of the loop. */
void probe_finish(struct probe *p, enum probe_outcome outcome, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void probe_free(struct probe *p);

/* For kinds that connect to the server itself. events->on_down is probe_on_down(). */
void probe_connect(struct probe *p, const struct server_conn_events *events);
void probe_disconnect(struct probe *p);
void probe_on_down(void *ctx, const char *why);
/* PROBE_ILL, with what the server answered instead. */
void probe_refused(struct probe *p, struct slice answer);

#endif
