/* failure_policy.h - the rules by which a pool treats a failing server.
 *
 * Each pool gets a copy of one row of failure_policies[] when its snapshot is built. Options that
 * combine with several rows, such as `tko` and `write_extra_ms`, then set single fields. The code
 * in proxy/server reads these fields, and no options except the timeouts. The manual's table is
 * made from the rows by tests/unit/proxy/test_failure_policy.c.
 *
 * Threads:   any; a policy does not change.
 * Ownership: a policy is part of its pool.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_CORE_FAILURE_POLICY_H
#define TWINRING_PROXY_CORE_FAILURE_POLICY_H

#include "common/base/err.h"
#include "common/model/pool/topology.h"

/* A pool gets the first row that matches. */
enum policy_row {
	POLICY_CLUSTER,
	POLICY_REPLICAS,
	POLICY_GUTTER,
	POLICY_RACK,
	POLICY_STORAGE,
	POLICY_MCROUTER,
	POLICY_TWEMPROXY,
	POLICY_PLAIN,
	POLICY_COUNT,
};

enum {
	/* With `retries`, requests leave a server that is silent for this long. That is shorter
	 * than the timeouts of most clients. */
	RETRY_SILENCE_US = 200000,
	GUTTER_SILENCE_MIN_US = 300000,
	GUTTER_HANGUP_SILENCE_US = 700000,
	/* The gutter answers before a client with the same timeout gives up. A Redis may run a slow
	 * command, and gets all of its time. */
	GUTTER_MEMCACHED_PERCENT = 70,
	GUTTER_PROBE_US = 250000, /* the kernel would repeat a lost SYN only after a second */
};

/* What marks a server down, and how it is probed: one for each value of `tko`. */
struct marking {
	bool marks_down;
	bool is_shared;	      /* the workers count failures together, and tell each other */
	enum err fatal_error; /* one such failure is enough, as is one ERR_REFUSED */
	bool probes_early;    /* a probe may come before its time, if the server seems to be back */
	bool probes_for_deletes; /* the pauses between probes do not grow while deletes fail */
	/* After a broken connection, so that no client request has to detect the fault. */
	bool reconnects;
	uint32_t growth_percent;			 /* of the pause after each failed probe */
	uint32_t jitter_min_percent, jitter_max_percent; /* added to each pause */
};

/* Does a connection end in a reset, so that the kernel drops the writes that it has not sent? */
enum policy_reset {
	RESET_NEVER,
	RESET_WITH_JOURNAL, /* healing repairs those writes, so they would run twice */
	RESET_ALWAYS,	    /* they would come after their pending deletes */
};

struct failure_policy {
	enum policy_row row;
	const struct marking *marking;
	/* Silence marks a server down, and the gutter takes the requests that fail. */
	bool has_gutter;
	/* A retry queue takes the requests that fail at a server with a `copy`: proxy/retry. */
	bool retries;
	/* The main thread takes a failing server out of the ring: process/auto_eject.h. An error
	 * such as -LOADING counts as a failure, and requests cause no early probe. */
	bool ejects;
	bool blocks_late_writes; /* server/conn/late_writes.h */

	/* From the pool's options. */
	enum policy_reset reset;
	uint32_t failure_limit;
	uint32_t probe_initial_ms, probe_max_ms;
	uint32_t probe_timeout_ms, refused_probe_timeout_ms; /* the second after ERR_REFUSED */
	/* With `upper` servers down, the pool stops marking servers until at most `lower` are
	 * down. */
	uint32_t fail_open_upper, fail_open_lower;
	uint64_t write_extra_us;    /* writes wait this much longer than reads */
	uint64_t silence_us;	    /* with a gutter */
	uint64_t hangup_silence_us; /* the limit on silence once a client has disconnected */
	uint32_t outlast_ms;	    /* with a gutter: io_outlast_break(); else 0 */
};

/* Properties that are not in a pool's spec. The first three hold for both rings of a transition. A
 * topology names no mode, so a pool counts as a cache unless labels or a transition show it to be
 * storage.
 */
struct pool_traits {
	bool has_gutter, has_replicas, is_cluster, is_storage;
};

extern const struct failure_policy failure_policies[POLICY_COUNT];

struct failure_policy failure_policy_of(const struct pool_spec *spec, struct pool_traits traits);

#endif
