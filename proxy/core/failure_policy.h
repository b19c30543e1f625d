/* failure_policy.h - the rules by which a pool treats a failing server.
 *
 * failure_policies[] has one row for each kind of pool. Each pool gets a copy of its row when the
 * topology is loaded. Options that apply to several kinds of pool, such as `tko` and
 * `write_extra_ms`, then override single fields of that copy. The code in proxy/server reads the
 * policy rather than the pool's options. Only the timeouts come directly from the options.
 * tests/unit/proxy/test_failure_policy.c generates the manual's table from the rows.
 *
 * A server is *silent* while it owes a reply and sends nothing. A *late write* has timed out, but
 * the server may still run it.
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
	/* In a policy with `retries`, new requests stop going to a server that has been silent for
	 * this long. That is shorter than the timeouts of most clients. */
	RETRY_SILENCE_US = 200000,
	GUTTER_SILENCE_MIN_US = 300000,
	GUTTER_HANGUP_SILENCE_US = 700000,
	/* With a gutter, a silent memcached is marked down after this percentage of `timeout_ms`.
	 * The gutter can then answer before a client with the same timeout gives up. Redis gets the
	 * whole timeout, because it may be running a slow command. */
	GUTTER_MEMCACHED_PERCENT = 70,
	/* In a pool with a gutter, the interval between probes. Each probe opens a new connection.
	 * Waiting for the previous probe to connect would be slow, because the kernel resends a
	 * lost SYN only after 1 s. */
	GUTTER_PROBE_US = 250000,
};

/* What marks a server down, and how it is probed. Each value of the option `tko` has one such
 * struct. */
struct marking {
	bool marks_down;
	bool is_shared; /* workers count failures together, and mark the server down together */
	/* A single failure marks the server down if its error is `fatal_error` or ERR_REFUSED. */
	enum err fatal_error;
	bool probes_early;	 /* probe ahead of schedule if the server seems to be back */
	bool probes_for_deletes; /* the pauses between probes do not grow while deletes fail */
	/* Reconnect at once after a broken connection, so that no client request has to detect the
	 * fault. */
	bool reconnects;
	bool fails_when_full; /* as in mcrouter, requests beyond `inflight_max` fail at once */
	/* How much the pause between probes grows after each failed probe. */
	uint32_t growth_percent;
	/* The range of the random extra that is added to each pause. */
	uint32_t jitter_min_percent, jitter_max_percent;
};

/* Whether connections are closed with a TCP reset. A reset makes the kernel drop the writes that it
 * has not sent yet. */
enum policy_reset {
	RESET_NEVER,
	/* Reset if the proxy records its writes in flight in a journal. Healing (routes/heal) later
	 * repairs each key in the journal, by copying the key from another rack (a replica of the
	 * pool). If the kernel delivered a write after that repair, the write would take effect
	 * twice: once in the copied value, and once by itself. */
	RESET_WITH_JOURNAL,
	/* For pools with a gutter. The proxy later deletes the keys of failed writes, and a write
	 * must not arrive after that delete. */
	RESET_ALWAYS,
};

struct failure_policy {
	enum policy_row row;
	const struct marking *marking;
	/* A silent server is marked down, and the gutter takes the requests that fail. */
	bool has_gutter;
	/* Failed requests go to a retry queue (proxy/retry). This is for servers with replicas, and
	 * for the nodes of a Redis Cluster. */
	bool retries;
	/* The main thread takes a failing server out of the ring (process/auto_eject.h). In such a
	 * pool, an error reply such as -LOADING counts as a failure too. An ejected server is not
	 * probed early when requests arrive. */
	bool ejects;
	/* While a server has a late write, writes on all other connections to that server are
	 * blocked: server/conn/late_writes.h. */
	bool blocks_late_writes;

	/* The remaining members come from the pool's options. */
	enum policy_reset reset;
	uint32_t failure_limit;
	uint32_t probe_initial_ms, probe_max_ms;
	/* The timeout of a probe. refused_probe_timeout_ms applies if the server last refused a
	 * connection. */
	uint32_t probe_timeout_ms, refused_probe_timeout_ms;
	/* Once `fail_open_upper` servers are down, the pool marks no more servers down. Marking
	 * resumes when at most `fail_open_lower` are down. */
	uint32_t fail_open_upper, fail_open_lower;
	uint64_t write_extra_us; /* writes wait this much longer than reads */
	/* With a gutter: a server that is silent this long is marked down. */
	uint64_t silence_us;
	/* With a gutter: if there is a second sign that a server has failed, this much silence is
	 * enough to mark the server down. There are two such signs: a client that waited for the
	 * server has disconnected, or another worker has found the server down. */
	uint64_t hangup_silence_us;
	/* With a gutter: a connection must survive a network outage of this length
	 * (io_outlast_break()). 0 means the default. */
	uint32_t outlast_ms;
};

/* Properties of a pool that are not in its struct pool_spec. During a ring change, each of the
 * first three members is true if it holds for either ring.
 *
 * A topology does not say whether a pool is a cache or a storage pool. The proxy learns that only
 * from the labels on the pool's servers, or from a ring change. Until then, `is_storage` is
 * false. */
struct pool_traits {
	bool has_gutter, has_replicas, is_cluster, is_storage;
};

extern const struct failure_policy failure_policies[POLICY_COUNT];

struct failure_policy failure_policy_of(const struct pool_spec *spec, struct pool_traits traits);

#endif
