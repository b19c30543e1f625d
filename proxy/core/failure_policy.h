/* failure_policy.h - the rules by which a pool treats a failing server.
 *
 * Each pool gets a copy of one row of failure_policies[] when its snapshot is built. Some options,
 * such as `tko` and `write_extra_ms`, apply to several rows, and override single fields of the
 * copy. The code in proxy/server reads these fields instead of the options, except for the
 * timeouts. tests/unit/proxy/test_failure_policy.c generates the manual's table from the rows.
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
	/* With `retries`, a server counts as silent after this time, and new requests stop going to
	 * it. That is shorter than the timeouts of most clients. */
	RETRY_SILENCE_US = 200000,
	GUTTER_SILENCE_MIN_US = 300000,
	GUTTER_HANGUP_SILENCE_US = 700000,
	/* memcached counts as silent after this share of `timeout_ms`, so that the gutter answers
	 * before a client with the same timeout gives up. Redis gets the whole timeout, because it
	 * may be running a slow command. */
	GUTTER_MEMCACHED_PERCENT = 70,
	/* Between frequent probes; the kernel would resend a lost SYN only after 1 s. */
	GUTTER_PROBE_US = 250000,
};

/* What marks a server down, and how it is probed. There is one of these for each value of `tko`. */
struct marking {
	bool marks_down;
	bool is_shared;	      /* the workers count failures together, and tell each other */
	enum err fatal_error; /* one such failure marks the server down, as does one ERR_REFUSED */
	bool probes_early;    /* a probe may come before its time, if the server seems to be back */
	bool probes_for_deletes; /* the pauses between probes do not grow while deletes fail */
	/* Reconnect at once after a broken connection, so that no client request has to detect the
	 * fault. */
	bool reconnects;
	uint32_t growth_percent;			 /* of the pause after each failed probe */
	uint32_t jitter_min_percent, jitter_max_percent; /* added to each pause */
};

/* When a connection is closed with a TCP reset, so that the kernel drops the writes that it has not
 * sent. */
enum policy_reset {
	RESET_NEVER,
	/* Healing repairs those writes, so they would otherwise be applied twice. */
	RESET_WITH_JOURNAL,
	/* With a gutter: they could otherwise arrive after their pending deletes. */
	RESET_ALWAYS,
};

struct failure_policy {
	enum policy_row row;
	const struct marking *marking;
	/* Silence marks a server down, and the gutter takes the requests that fail. */
	bool has_gutter;
	/* A retry queue takes the requests that fail at a server with replicas, or at a Cluster's
	 * node: proxy/retry. */
	bool retries;
	/* The main thread takes a failing server out of the ring: process/auto_eject.h. An error
	 * such as -LOADING counts as a failure, and requests cause no early probe. */
	bool ejects;
	bool blocks_late_writes; /* server/conn/late_writes.h */

	/* From the pool's options. */
	enum policy_reset reset;
	uint32_t failure_limit;
	uint32_t probe_initial_ms, probe_max_ms;
	/* The second applies after ERR_REFUSED. */
	uint32_t probe_timeout_ms, refused_probe_timeout_ms;
	/* Once `fail_open_upper` servers are down, the pool marks no more servers down. It resumes
	 * when at most `fail_open_lower` are down. */
	uint32_t fail_open_upper, fail_open_lower;
	uint64_t write_extra_us; /* writes wait this much longer than reads */
	/* With a gutter: a server that is silent this long is marked down. */
	uint64_t silence_us;
	uint64_t hangup_silence_us; /* the limit on silence once a client has disconnected */
	uint32_t outlast_ms;	    /* with a gutter: io_outlast_break(); else 0 */
};

/* Properties that are not in a pool's spec. The first three apply to both rings of a ring change. A
 * topology does not include the pool's mode. So a pool counts as a cache, unless its labels or a
 * ring change show that it is a storage pool. */
struct pool_traits {
	bool has_gutter, has_replicas, is_cluster, is_storage;
};

extern const struct failure_policy failure_policies[POLICY_COUNT];

struct failure_policy failure_policy_of(const struct pool_spec *spec, struct pool_traits traits);

#endif
