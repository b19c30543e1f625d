#include "proxy/core/failure_policy.h"

#include <sys/param.h>

#include "common/model/pool/gutter_check.h"

enum { PROBE_TIMEOUT_MS = 1000, USUAL_TIMEOUT_MS = 1000 };

static const struct marking markings[] = {
	[TKO_PER_WORKER] = { .marks_down = true,
			     .fatal_error = ERR_DESYNC,
			     .probes_early = true,
			     .growth_percent = 100,
			     .jitter_max_percent = 20 },
	/* mcrouter tolerates one invalid reply, but marks a server down after one connect
	 * timeout. */
	[TKO_MCROUTER] = { .marks_down = true,
			   .is_shared = true,
			   .fatal_error = ERR_CONNECT_TIMEOUT,
			   .probes_for_deletes = true,
			   .reconnects = true,
			   .fails_when_full = true,
			   .growth_percent = 50,
			   .jitter_min_percent = 5,
			   .jitter_max_percent = 50 },
	/* No server is marked down. The probe settings are still needed, because probes also go to
	 * a server for which our topology is outdated (DEST_FENCED). */
	[TKO_NEVER] = { .probes_early = true,
			.fails_when_full = true,
			.growth_percent = 100,
			.jitter_max_percent = 20 },
};

#define ROW(name, tko, ...) [name] = { .row = name, .marking = &markings[tko], __VA_ARGS__ }

const struct failure_policy failure_policies[POLICY_COUNT] = {
	ROW(POLICY_CLUSTER, TKO_PER_WORKER, .retries = true),
	ROW(POLICY_REPLICAS, TKO_PER_WORKER, .retries = true),
	ROW(POLICY_GUTTER, TKO_PER_WORKER, .has_gutter = true, .blocks_late_writes = true),
	ROW(POLICY_RACK, TKO_PER_WORKER),
	ROW(POLICY_STORAGE, TKO_PER_WORKER),
	ROW(POLICY_MCROUTER, TKO_MCROUTER),
	ROW(POLICY_TWEMPROXY, TKO_PER_WORKER, .ejects = true, .blocks_late_writes = true),
	ROW(POLICY_PLAIN, TKO_PER_WORKER, .blocks_late_writes = true),
};

static bool is_rack(const struct pool_spec *spec)
{
	return spec->rack != NULL || spec->distribution == RING_DYNOMITE;
}

static enum policy_row row_of(const struct pool_spec *spec, struct pool_traits traits)
{
	if (traits.is_cluster) return POLICY_CLUSTER;
	if (traits.has_replicas) return POLICY_REPLICAS;
	if (traits.has_gutter) return POLICY_GUTTER;
	if (is_rack(spec)) return POLICY_RACK;
	if (traits.is_storage) return POLICY_STORAGE;
	if (spec->tko == TKO_MCROUTER) return POLICY_MCROUTER;
	return spec->auto_eject_hosts ? POLICY_TWEMPROXY : POLICY_PLAIN;
}

/* A pool may match several rows, but gets only the first. This function adds the behavior that the
 * pool's other options ask for. For example, a pool with replicas and `tko: mcrouter` gets the row
 * POLICY_REPLICAS, but with mcrouter's marking. */
static void combine(struct failure_policy *p, const struct pool_spec *spec,
		    struct pool_traits traits)
{
	if (spec->tko != TKO_PER_WORKER) p->marking = &markings[spec->tko];
	p->ejects |= spec->auto_eject_hosts && !traits.has_gutter;
	p->has_gutter |= traits.has_gutter;
	/* With `blocks_late_writes`, a write that has timed out can get its server marked down, and
	 * further writes then fail instead of waiting. That conflicts with `tko` and `tko_upper`,
	 * which have their own rules for marking servers down. It also conflicts with
	 * `write_extra_ms`, racks and storage pools, where writes should wait for a slow server. */
	if (spec->tko != TKO_PER_WORKER || spec->tko_upper > 0 || spec->write_extra_ms > 0 ||
	    is_rack(spec) || traits.is_storage)
		p->blocks_late_writes = false;
}

static void set_probes(struct failure_policy *p, const struct pool_spec *spec)
{
	p->probe_initial_ms = spec->probe_initial_ms;
	p->probe_max_ms = spec->probe_max_ms;
	p->probe_timeout_ms = p->refused_probe_timeout_ms = PROBE_TIMEOUT_MS;
	/* With `tko: mcrouter` (`is_shared`), probes have the same timeout as requests, so a server
	 * that is too slow for requests stays down.
	 *
	 * In a Dynomite rack, after a server has refused a connection, new writes to that server
	 * wait for the result of a probe. If the probe times out, those writes fail, and the server
	 * misses them. So give the probe at least as much time as the writes would have had. */
	if (p->marking->is_shared && spec->timeout_ms > 0)
		p->probe_timeout_ms = p->refused_probe_timeout_ms = spec->timeout_ms;
	else if (spec->distribution == RING_DYNOMITE)
		p->refused_probe_timeout_ms = MAX(spec->timeout_ms, PROBE_TIMEOUT_MS);
}

static void set_silence(struct failure_policy *p, const struct pool_spec *spec)
{
	const uint64_t ms = spec->timeout_ms > 0 ? spec->timeout_ms : USUAL_TIMEOUT_MS;
	const uint64_t percent = spec->protocol == PROTOCOL_REDIS ? 100 : GUTTER_MEMCACHED_PERCENT;
	p->silence_us = MAX(ms * 10 * percent, GUTTER_SILENCE_MIN_US);
	p->hangup_silence_us = spec->gutter_on_hangup ? GUTTER_HANGUP_SILENCE_US : p->silence_us;
	/* A long `timeout_ms` is meant to let requests survive a short network outage. But TCP
	 * doubles its pause after each lost packet, so the server would still seem silent long
	 * after the outage has ended. For example, after an outage of 3.1 s the kernel would
	 * retransmit only at 6.3 s. With `outlast_ms` set, the proxy asks the kernel to limit that
	 * pause (io_outlast_break()). */
	if (spec->timeout_ms > USUAL_TIMEOUT_MS) p->outlast_ms = CACHE_TIMEOUT_MS;
}

struct failure_policy failure_policy_of(const struct pool_spec *spec, struct pool_traits traits)
{
	struct failure_policy p = failure_policies[row_of(spec, traits)];
	combine(&p, spec, traits);
	p.failure_limit = spec->server_failure_limit;
	p.fail_open_upper = spec->tko_upper;
	p.fail_open_lower = spec->tko_lower;
	p.write_extra_us = spec->write_extra_ms * UINT64_C(1000);
	if (spec->gutter_ms > 0) p.reset = RESET_ALWAYS;
	else if (is_rack(spec) && spec->protocol == PROTOCOL_REDIS) p.reset = RESET_WITH_JOURNAL;
	set_probes(&p, spec);
	if (p.has_gutter) set_silence(&p, spec);
	return p;
}
