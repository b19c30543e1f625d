/* pool_status.h - all that is known about the state of one pool. Every screen is made from this
 * struct.
 *
 * Two sources fill it: the tree (agent/view/tree_status.h), and proxies (proxy_status.h), which
 * know less. pool_verdict.h then judges it. Its schema is the entry of `status --json`.
 *
 * Threads:   one.
 * Ownership: texts and arrays are in the arena of the fleet's status. An empty text may be NULL.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_POOL_STATUS_H
#define TWINRING_COMMON_MODEL_STATUS_POOL_STATUS_H

#include "common/model/pool/diagnosis.h"
#include "common/model/pool/replication.h"
#include "common/model/status/cluster_report.h"
#include "common/model/status/gutter_report.h"
#include "common/model/status/split_status.h"
#include "common/model/status/transition_status.h"
#include "common/model/status/verdict.h"
#include "common/model/usage/slow_server.h"

/* How far the spec is applied. It says nothing about the servers. */
enum spec_state {
	SPEC_OK,
	SPEC_MOVING,
	SPEC_WAITING, /* for hosts */
	SPEC_PENDING, /* the coordinator has not read the spec yet */
	SPEC_UNDONE,  /* its change was aborted */
	SPEC_NEW,
	SPEC_REJECTED,
	SPEC_BROKEN,
	SPEC_MISSING,
};

extern const char *const spec_state_words[];

struct spec_problem {
	const char *where, *why;
};

/* A nanny's vote against a server, or a host's suspicion of it. */
struct server_vote {
	const char *server; /* its node name */
	const char *agent, *address, *why;
	int64_t since_ms;
	bool untested; /* the nanny has not probed the ejected server yet */
	bool presumed;
	json_t *brief, *brief_redis; /* either is set if the server may only have paused */
	json_t *document;
};

struct server_votes {
	struct server_vote *items;
	size_t count;
};

/* A text or a time for each of some servers. In JSON both lists are objects. */
struct server_text {
	const char *server, *text;
};

struct server_texts {
	struct server_text *items;
	size_t count;
};

struct server_time {
	const char *server;
	int64_t at_ms;
};

struct ejected_server {
	const char *server, *address;
	int64_t since_ms, until_ms; /* it returns at until_ms at the earliest */
	const char *why;	    /* the coordinator's whole account */
	const char *reason;	    /* its short form */
	bool by_hand, quarantined;
	bool returning;	       /* it is back in the ring after the transition */
	const char *outlook;   /* when it returns, as far as a proxy can tell */
	const char *meanwhile; /* what becomes of its keys */
	bool keys_fail;
	const char *help;
};

/* A silent server of a pool with a gutter. It has either a time or a reason. */
struct next_ejection {
	const char *server;
	int64_t at_ms;
	const char *stays_because;
};

/* What only the tree knows. */
struct tree_facts {
	struct maybe_integer spec_version, applied_version, epoch, step;
	struct maybe_integer reported_version; /* the spec of the coordinator's latest report */
	const char *ring;
	bool spec_in_force, is_step_reported, aborted, is_storage;
	struct spec_problem *rejected, *problem;
	const char *server_problem;
	struct texts blocked_on; /* hosts, or sentences */
	struct texts pins_pending;
	struct server_votes votes, suspects;
	struct server_texts silent; /* in the ring, although most nannies or hosts find them bad */
	struct texts failing_hosts;
	int64_t reported_ms; /* when the coordinator's report last changed; or 0 */
};

struct pool_status {
	const char *pool;
	enum spec_state state;
	struct maybe_integer servers; /* of a Redis Cluster: its shards */
	bool is_from_tree, is_from_proxies;
	bool from_file; /* the proxies have the pool from their own configuration */
	struct tree_facts tree;
	bool coordinator_silent;
	struct transition_status *transition;
	struct split_status *split;
	const char *restoring; /* the pool's option */

	struct pool_faults faults;
	int64_t failed_percent;
	struct {
		struct ejected_server *items;
		size_t count;
	} ejected;
	struct gutter_statuses gutter;
	int64_t lost_deletes; /* of proxies without an agent */
	struct {
		struct next_ejection *items;
		size_t count;
	} next_ejections;

	const char *promoted_by;      /* promoted_by_name() */
	struct shard_statuses shards; /* the servers that have replicas */
	struct cluster_report *cluster;

	bool is_rack;
	const char *rack, *site;
	bool filling;

	struct pool_symptoms symptoms;
	struct slow_servers slow_servers;
	struct {
		struct server_time *items;
		size_t count;
	} restarted;
	struct texts warnings;

	json_t *pods; /* {SERVER: POD} */
	const char *helm_release;

	struct status_verdict verdict;
};

extern const struct schema spec_problem_schema, server_vote_schema, pool_status_schema;

/* --- what both sources do ------------------------------------------------------------------ */

/* What clients get for the keys of a server that is out. */
const char *pool_status_keys_meanwhile(const struct pool_spec *pool);
/* `origins` is the document of origin.h, or NULL. */
void pool_status_set_origin(struct arena *a, struct pool_status *p, const json_t *origins);
/* `report` may be NULL. */
void pool_status_set_cluster(struct arena *a, struct pool_status *p, const struct pool_spec *pool,
			     const json_t *report);
/* `servers` is {SERVER: SLOW}. Call it after the faults and ejections are known: a server that has
 * one of these is left out. */
void pool_status_set_slow(struct arena *a, struct pool_status *p, const json_t *servers);
/* Gives the faults, ejections and shards their `help`. */
void pool_status_diagnose(struct arena *a, struct pool_status *p,
			  const struct diagnosis_context *context);

#endif
