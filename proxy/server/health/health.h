/* health.h - whether a worker may use a server, and when it probes it: a state machine without I/O.
 *
 * An event, the time and the pool's failure policy go in. The state and the next probe come out.
 * dest_health.c feeds it, and carries out each step. Only health_on_failure() leaves DEST_READY.
 *
 *   DEST_READY    requests go to the server
 *   DEST_TKO      it is marked down: requests fail at once, and probes look for its return. With
 *                 `write_extra_ms` it may still take writes, and their replies are the probe.
 *   DEST_FENCED   its label says that our topology is too old: requests fail at once
 *
 * Threads:   a worker's own. Each worker has a state of its own for each server.
 * Ownership: struct health is private to this module, and begins with zeros.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_HEALTH_HEALTH_H
#define TWINRING_PROXY_SERVER_HEALTH_HEALTH_H

#include "proxy/core/failure_policy.h"

enum dest_state { DEST_READY, DEST_TKO, DEST_FENCED };

struct health {
	uint8_t state;	   /* enum dest_state */
	bool takes_writes; /* TKO: in a short break */
	bool heard_up;	   /* TKO: the other workers know that it answers again */
	bool probes_often; /* TKO, with a gutter: this worker probes for all workers */
	bool is_near;	   /* a connection has opened well within the time between such probes */
	enum err last_error;
	uint32_t failures; /* in a row */
	uint32_t probe_delay_ms;
	uint64_t answered_us; /* when a probe was first answered; 0: not yet */
	uint64_t failed_us;   /* the last time */
	uint64_t tried_us;    /* when the last early or frequent probe began */
};

/* What the owner knows at the time of an event. */
struct health_input {
	const struct failure_policy *policy;
	uint64_t now_us, random;
	bool is_probing;	  /* a connection for probes is open, or opening */
	bool is_marked_elsewhere; /* with a gutter: by another worker */
	bool has_late_writes;	  /* in any worker */
	bool lets_writes_wait;	  /* `write_extra_ms` holds for this server */
	bool fails_open;	  /* `tko_upper` servers of the pool are down already */
};

#define HEALTH_KEEP_TIMER UINT64_MAX

/* What the owner has to do after an event. */
struct health_step {
	enum dest_state was;
	const char *why;     /* for the log; NULL: the state has not changed */
	uint64_t probe_us;   /* probe after this time; or HEALTH_KEEP_TIMER */
	bool tells_workers;  /* that the server is down because of ... */
	enum err news;	     /* ... this; ERR_NONE: that it answers again */
	bool reaches_limit;  /* it was down already, and has now failed `failure_limit` times */
	bool restarts_probe; /* abort a probe that is still connecting */
};

enum health_sign {
	SIGN_COUNTED,	   /* a connection has failed, or requests have timed out together */
	SIGN_SILENCE,	   /* with a gutter: it is silent, or a new connection has failed */
	SIGN_OVERDUE,	   /* a write has outlasted `write_extra_ms`, or holds up others */
	SIGN_LOST_WRITE,   /* a connection has closed with a write that may still run */
	SIGN_OTHER_WORKER, /* another worker has marked the server down */
	SIGN_OLD_TOPOLOGY, /* the server's label is newer than our topology */
};

struct health_failure {
	enum health_sign sign;
	enum err err;
	uint32_t requests;	 /* that have failed together; 0: it does not count */
	uint32_t of_all_workers; /* failed requests in a row, these included */
};

struct health_step health_on_failure(struct health *h, struct health_input in,
				     struct health_failure f);
/* True if health_on_failure() would mark the server down; changes nothing. Only in that case does
 * `fails_open` matter. */
bool health_would_mark_down(const struct health *h, struct health_input in,
			    struct health_failure f);
/* A reply, or an error reply, has come in time. Only called while there are failures. */
static inline void health_on_reply(struct health *h)
{
	if (h->state == DEST_READY) h->failures = 0;
}
/* The server may be used again, for this reason. */
struct health_step health_on_recovery(struct health *h, const char *why);
/* Its name has another address. */
struct health_step health_on_new_address(struct health *h, struct health_input in);
/* in.policy has replaced `was`. */
struct health_step health_on_new_policy(struct health *h, struct health_input in,
					const struct failure_policy *was);
/* Another worker has got an answer from it. */
struct health_step health_on_up_elsewhere(struct health *h, struct health_input in);
/* An old connection has got all its replies. */
struct health_step health_on_drained(const struct health *h, struct health_input in);
/* With a gutter: a connection has opened after this time. True: probes have a short time to
 * open. */
bool health_on_connected(struct health *h, uint64_t took_us);
/* The writes that waited in a short outage have failed. */
void health_end_break(struct health *h);

/* A probe begins. Returns how long its connection may take to open; 0: as long as any other. */
uint64_t health_on_probe(struct health *h, struct health_input in);
/* It has failed. Report the failure next, and then call health_plan_probe(). */
void health_on_failed_probe(struct health *h, struct health_input in);
struct health_step health_plan_probe(struct health *h, struct health_input in);
/* It is answered, and must stay so for `wait_us`. HEALTH_KEEP_TIMER: that time is over. */
struct health_step health_on_answered_probe(struct health *h, struct health_input in,
					    uint64_t wait_us);
/* After that. Unless `is_clear`, an old request may still run, and it checks again soon. */
struct health_step health_end_probes(struct health *h, struct health_input in, bool is_clear);

/* True if a request may wait behind a probe. The server has refused a moment ago, so a try costs
 * next to nothing, and the first request after its return finds it. */
static inline bool health_lets_requests_probe(const struct health *h,
					      const struct failure_policy *p)
{
	return h->state == DEST_TKO && h->last_error == ERR_REFUSED && !p->ejects &&
	       p->marking->probes_early;
}
/* For such a request. True: send a probe now. No client learns that an asynchronous (`is_unheard`)
 * request has failed, so it tries harder. */
bool health_on_probing_request(struct health *h, struct health_input in, bool is_unheard);
/* A delete has failed at once, because the server is down. */
struct health_step health_on_refused_delete(struct health *h, struct health_input in);

static inline enum dest_state health_state(const struct health *h)
{
	return h->state;
}

static inline enum err health_last_error(const struct health *h)
{
	return h->last_error;
}

static inline uint32_t health_failures(const struct health *h)
{
	return h->failures;
}

static inline bool health_takes_writes(const struct health *h)
{
	return h->takes_writes;
}

#endif
