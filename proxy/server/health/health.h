/* health.h - decides whether a worker may use a server, and when the worker probes it. This is a
 * state machine without I/O.
 *
 * Each function takes an event, the time and the pool's failure policy. It updates the state, and
 * returns a *step* that dest_health.c carries out. A server leaves DEST_READY only in
 * health_on_failure(). The states are:
 *
 *   DEST_READY    Requests go to the server.
 *   DEST_TKO      The server is marked down, so requests fail at once. With `write_extra_ms`,
 *                 writes may still be sent; a reply to one counts as a successful probe.
 *   DEST_FENCED   The server's label, a key that the coordinator writes, shows that our topology
 *                 is outdated. Requests fail at once.
 *
 * A *late write* has timed out, but the server may still run it.
 *
 * Threads:   a worker's own. Each worker has its own state for each server.
 * Ownership: struct health is private to this module. The caller zeroes it before its first use.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_HEALTH_HEALTH_H
#define TWINRING_PROXY_SERVER_HEALTH_HEALTH_H

#include "proxy/core/failure_policy.h"

enum dest_state { DEST_READY, DEST_TKO, DEST_FENCED };

struct health {
	uint8_t state;	   /* enum dest_state */
	bool takes_writes; /* in DEST_TKO: writes are still accepted, as the outage may be short */
	/* in DEST_TKO: all workers have been told that the server answers again */
	bool heard_up;
	/* In DEST_TKO, with a gutter: this worker probes every GUTTER_PROBE_US, without backing
	 * off. */
	bool probes_often;
	/* The server's latency is low: at least one connection has opened within GUTTER_PROBE_US /
	 * 2. */
	bool is_near;
	enum err last_error;
	uint32_t failures; /* how many failures in a row */
	uint32_t probe_delay_ms;
	uint64_t answered_us; /* when the current series of answered probes began; 0: none */
	uint64_t failed_us;   /* when the server last failed */
	/* When the last probe began. It is set only if `probes_often` is true, or if a request has
	 * triggered the probe. */
	uint64_t tried_us;
};

/* What the caller knows at the time of an event. */
struct health_input {
	const struct failure_policy *policy;
	uint64_t now_us, random;
	bool is_probing;	  /* a connection for probes is open, or opening */
	bool is_marked_elsewhere; /* with a gutter: another worker has marked the server down */
	bool has_late_writes;	  /* some worker has a late write at this server */
	bool lets_writes_wait;	  /* `write_extra_ms` applies to this server */
	/* The number of servers that are down has reached `tko_upper`, so no more may be marked
	 * down. */
	bool fails_open;
};

#define HEALTH_KEEP_TIMER UINT64_MAX

/* What the caller has to do after an event. */
struct health_step {
	enum dest_state was;
	const char *why;    /* for the log; NULL: the state has not changed */
	uint64_t probe_us;  /* the delay until the next probe; or HEALTH_KEEP_TIMER */
	bool tells_workers; /* send `news` to the other workers */
	enum err news;	    /* why the server is down; ERR_NONE: it answers again */
	/* The server was down already, and has just reached `failure_limit` failures. */
	bool reaches_limit;
	bool restarts_probe; /* abort a probe that is still connecting */
};

enum health_sign {
	SIGN_COUNTED, /* a connection has failed, or requests have timed out together */
	SIGN_SILENCE, /* with a gutter: the server is silent, or a new connection has failed */
	/* A write is still unanswered after `write_extra_ms`, or a late write has blocked other
	 * writes for too long. */
	SIGN_OVERDUE,
	SIGN_LOST_WRITE,   /* a connection has closed with a write that may still run */
	SIGN_OTHER_WORKER, /* another worker has marked the server down */
	SIGN_OLD_TOPOLOGY, /* the server's label is newer than our topology */
};

struct health_failure {
	enum health_sign sign;
	enum err err;
	/* How many requests have failed together. With 0, the failure is not counted. */
	uint32_t requests;
	/* Requests of all workers that have failed in a row, including these. */
	uint32_t of_all_workers;
};

struct health_step health_on_failure(struct health *h, struct health_input in,
				     struct health_failure f);
/* True if health_on_failure() would mark the server down. Changes nothing. If this returns false,
 * in.fails_open does not matter, so the caller need not compute it. */
bool health_would_mark_down(const struct health *h, struct health_input in,
			    struct health_failure f);
/* Call it when a reply, even an error reply, has come in time. The caller may skip the call while
 * health_failures() is 0. */
static inline void health_on_reply(struct health *h)
{
	if (h->state == DEST_READY) h->failures = 0;
}
/* Mark the server up again. `why` is for the log. */
struct health_step health_on_recovery(struct health *h, const char *why);
/* Call it when the server's DNS name has got another address. */
struct health_step health_on_new_address(struct health *h, struct health_input in);
/* Call it when in.policy has replaced `was`. */
struct health_step health_on_new_policy(struct health *h, struct health_input in,
					const struct failure_policy *was);
/* Call it when another worker has got an answer from the server. */
struct health_step health_on_up_elsewhere(struct health *h, struct health_input in);
/* Call it when a connection that was open before the server failed has got all its outstanding
 * replies. */
struct health_step health_on_drained(const struct health *h, struct health_input in);
/* With a gutter: call it when a connection has opened. `took_us` is how long connecting took.
 * Returns true if this worker is sending frequent probes, which may have a short connect timeout.
 * If the result is true and the connection is a probe, the caller must restore the usual timeout
 * for the handshake. */
bool health_on_connected(struct health *h, uint64_t took_us);
/* With `write_extra_ms`, a server that is down still takes writes, which wait for its return. Call
 * this when those writes have failed. The server then takes no more writes. */
void health_end_break(struct health *h);

/* Call it when a probe begins. Returns the probe's connect timeout, or 0 for the usual one. */
uint64_t health_on_probe(struct health *h, struct health_input in);
/* Call it when a probe has failed. Call health_on_failure() next, and then health_plan_probe(). */
void health_on_failed_probe(struct health *h, struct health_input in);
struct health_step health_plan_probe(struct health *h, struct health_input in);
/* Call it when a probe was answered. Before the server counts as up, it must keep answering probes
 * for `wait_us`. Until that time has passed, the returned step schedules another probe. Afterwards
 * the step's `probe_us` is HEALTH_KEEP_TIMER, and the caller must call health_end_probes(). */
struct health_step health_on_answered_probe(struct health *h, struct health_input in,
					    uint64_t wait_us);
/* Call it when the server has answered probes for long enough. Pass `is_clear` as true if the
 * server can no longer run any request that was sent before the failure. The server is then marked
 * up. Otherwise another probe follows soon. */
struct health_step health_end_probes(struct health *h, struct health_input in, bool is_clear);

/* True if a request may trigger a probe and wait for it, instead of failing at once. The first
 * request after the server's return then succeeds. The last failure must have been a refused
 * connection. If such a server is still down, it refuses the probe at once, so the request hardly
 * waits. Once a server has failed often enough to be ejected, only the timer probes it. */
static inline bool health_lets_requests_probe(const struct health *h,
					      const struct failure_policy *p)
{
	return h->state == DEST_TKO && h->last_error == ERR_REFUSED && p->marking->probes_early &&
	       (!p->ejects || h->failures < p->failure_limit);
}
/* Call it for a request if health_lets_requests_probe() is true. Returns true if a probe should be
 * sent now. Normally probes pause for a short time after a failure, and requests fail meanwhile.
 * `is_unheard` means that no client waits for the reply. If such a request fails, it is lost,
 * because no client knows to repeat it. So for such a request the pause ends earlier: the pause is
 * measured from the start of the last probe, not from the last failure. */
bool health_on_probing_request(struct health *h, struct health_input in, bool is_async);
/* Call it when a delete has failed at once, because the server is down. */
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
