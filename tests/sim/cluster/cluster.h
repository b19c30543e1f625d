/* cluster.h - a whole cluster in one process: agents, a proxy, memcached servers and the store.
 *
 * The agents and the proxy are the real ones, each with its threads; what they stand on (io.h,
 * clock.h, the store) is simulated. Nothing happens but while the test lets time pass, and the same
 * seed gives the same run, byte by byte.
 *
 * The cluster has one pool, "main". Server i listens on port CLUSTER_PORT + i; clients come through
 * the proxy.
 */
#ifndef TWINRING_TESTS_SIM_CLUSTER_CLUSTER_H
#define TWINRING_TESTS_SIM_CLUSTER_CLUSTER_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/sim/cluster/cache_server.h"

enum { CLUSTER_PORT = 1000, CLUSTER_SERVERS = 4 };

/* The servers run, and the store has a cluster without pools. */
void cluster_start(uint64_t seed);
/* End the programs in good order. The caller frees the trace: all that was written to the store and
 * to sockets, with its time. */
char *cluster_stop(void);

/* An agent on a host of its own; `coordinates`: it may be elected. */
void cluster_start_agent(const char *host, bool coordinates);
/* Lines of YAML for the agents that start from now on. */
void cluster_configure_agents(const char *lines);
/* As SIGSTOP and SIGCONT, but its session with the store stays. */
void cluster_pause_agent(const char *host, bool is_paused);
/* As kill -9 does it; the host may start another one. */
void cluster_kill_agent(const char *host);
/* The proxy on that agent's host; returns when it serves. */
void cluster_start_proxy(const char *host);
/* Break the connection between the proxy and its agent. */
void cluster_cut_control(void);

void cluster_set_health(uint32_t server, enum cache_health health);

/* Lines of YAML for the specs from now on, in place of the one that turns the probes off. */
void cluster_configure_pool(const char *lines);
/* As an operator writes it: the pool has its first `count` servers. */
void cluster_resize_pool(uint32_t count);
/* Is the ring of so many servers in force, and no transition under way? */
bool cluster_has_settled(uint32_t count);
/* Do keys change hands right now? */
bool cluster_moves_keys(void);
/* A node of the store; NULL: there is none. Good until it is written again. */
const char *cluster_read(const char *path);
void cluster_write(const char *path, const char *text);
/* Let things happen until the pool's state is written, and stop before any agent hears of it. */
void cluster_await_step(void);

void cluster_pass_ms(uint64_t ms);
/* Simulated, since the start. */
double cluster_seconds(void);
/* Let time pass until it is so; fails the test after `seconds`. */
#define cluster_await(what, seconds)                                     \
	for (double await_end = cluster_seconds() + (seconds); !(what);) \
	cluster_pass_or_fail(#what, await_end)
void cluster_pass_or_fail(const char *what, double end);

/* What a client gets for it from the proxy; good until the next call. */
const char *cluster_ask(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Which server owns the key in a ring of so many. */
uint32_t cluster_owner(const char *key, uint32_t count);
/* NULL: the server does not have it. */
const char *cluster_value_at(uint32_t server, const char *key);

#endif
