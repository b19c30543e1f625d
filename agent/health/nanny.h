/* nanny.h - probes servers, and votes on which ones are bad.
 *
 * A server turns bad after `fall` bad probes in a row, and good after `rise` good ones. The first
 * probes are spread over at most one interval; later intervals differ by up to a tenth. Probes of
 * memcached and Redis keep their connections: probe_line.h.
 *
 * With has_default_fall a server is probed at once when it closes that connection, and soon again
 * if it refuses a new one. Three refusals make it bad. They are no reason to abstain. A good
 * probe then makes up for only one bad one. A connection that is closed without a byte counts as
 * refused, once any server of the pool has answered.
 *
 * With gutter_ms as well, the vote against a silent server says that the silence is brief, until
 * there have been bad probes for that long. Here too a good probe makes up for a bad one.
 *
 * A server whose primary is certainly gone turns bad at once, so that the nanny's veto does not
 * hold up a promotion: see nanny_set_losses().
 *
 * A nanny abstains when the fault may be its own: when half of all servers or more (and at least
 * two) turn bad within doubt_ms, when no server at all is good, or when nanny_doubt() says so. It
 * votes again after doubt_ms without such a reason. Meanwhile its votes go on changing, but do not
 * count for ejections.
 *
 * Threads:   the loop's; nothing blocks. Callbacks come from the loop, and from within
 * nanny_want(), nanny_set_losses() and nanny_doubt(). They must not call any function of the nanny.
 * Ownership: arguments of callbacks are borrowed for the call.
 * Errors:    a server that cannot be probed keeps its vote; that is logged once.
 * Time:      clock_now_us(); since_ms is milliseconds since 1970, for people.
 */
#ifndef TWINRING_AGENT_HEALTH_NANNY_H
#define TWINRING_AGENT_HEALTH_NANNY_H

#include <jansson.h>

#include "agent/server/probe.h"

enum { NANNY_DOUBT_MS = 10000 };

struct nanny_server {
	const char *name; /* in the ring */
	const char *host; /* "": it has replicas and no primary, so every probe fails */
	uint16_t port;
	bool ejected; /* when the nanny does not know the server yet, it counts as bad until probes
		       * find it good: a new nanny must not vote for a dead server */
	struct server_login login;
};

struct nanny_pool {
	const char *name;
	struct health_spec health; /* PROBE_NONE: not probed */
	uint32_t gutter_ms;  /* so long a silence counts as brief; 0: the pool has no gutter */
	uint32_t timeout_ms; /* the same for a pool that may be a storage pool; or 0 */
	const struct nanny_server *servers;
	uint32_t server_count;
	bool has_replicas;
	bool is_same; /* as in the last call: the fields above, but for `name`, are not read */
};

struct nanny_vote {
	const char *pool, *server;
	const char *host; /* ... and port: of the box that was probed */
	uint16_t port;
	bool bad;
	/* It answers, so this vote must not eject it. It is still bad because it was ejected, or
	 * after a brief silence. */
	bool is_presumed;
	bool is_untested; /* it is ejected, and no probe has failed yet */
	bool is_brief;	  /* it is bad only for a silence below gutter_ms, or timeout_ms */
	bool is_certain;  /* it has restarted in such a silence, which newer nannies cannot know */
	bool refuses;	  /* it is bad, and has refused connections since it was good */
	bool answers;	  /* the last probe was good, as after a restart */
	bool changed;	  /* `bad` differs from that of the last vote */
	bool restarted;	  /* it is another process than before, and may be empty */
	/* The same for all nannies: the incarnation of probe.h, or "unknown". */
	const char *process;
	const char *why;   /* printable */
	uint64_t since_ms; /* of `bad`  */
};

struct nanny_events {
	/* A server is good until this says otherwise. A bad server that is no longer wanted is
	 * reported as good, so that the vote on it can be taken back. */
	void (*on_vote)(void *ctx, const struct nanny_vote *v);
	/* why NULL: its votes count again. */
	void (*on_abstain)(void *ctx, const char *why);
	/* A probe has made nanny_has_opinions() true. May be NULL. */
	void (*on_opinions)(void *ctx);
	void *ctx;
	const char *script_dir; /* of health.script; NULL: scripts are whole paths */
	uint32_t doubt_ms;	/* 0: NANNY_DOUBT_MS */
	uint64_t seed;		/* for the times of probes; different on each host */
};

struct nanny;

/* Copies `events`, but borrows script_dir. */
struct nanny *nanny_new(struct io_loop *l, const struct nanny_events *events);
/* Probe the servers of these pools, and no others. A server with the same pool, name and address as
 * before keeps its state. */
void nanny_want(struct nanny *n, const struct nanny_pool *pools, uint32_t count);
/* Takes {POOL: {SERVER: WHY}}. These servers are bad from now on, and their probes do not count: an
 * old primary answers PING as a replica, too. Only for pools with PROBE_REDIS. */
void nanny_set_losses(struct nanny *n, json_t *losses);
/* Tell the nanny to abstain, as when it has lost its connection to the store; or no longer. */
void nanny_doubt(struct nanny *n, bool doubt, const char *why);
/* True once each server has answered a probe well, or has got a vote. */
bool nanny_has_opinions(const struct nanny *n);
/* NULL: it does not abstain. */
const char *nanny_abstains(const struct nanny *n);
/* No callbacks come. Sets *n to NULL; NULL is a no-op. */
void nanny_free(struct nanny **n);

#endif
