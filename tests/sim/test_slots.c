/* Requests that wait while a slot of a Redis Cluster moves. The Cluster has one node, and the test
 * plays it. */
#include <errno.h>

#include "proxy/snapshot/clusters.h"
#include "tests/sim/sim.h"

#define NODE_ID	 "0123456789012345678901234567890123456789"
#define NODES	 NODE_ID " 127.0.0.1:1000@11000 myself,master - 0 0 1 connected 0-16383\n"
#define MSET	 "*5\r\n$4\r\nMSET\r\n$4\r\n{s}a\r\n$1\r\n1\r\n$4\r\n{s}b\r\n$1\r\n1\r\n"
#define INCR	 "*2\r\n$4\r\nINCR\r\n$4\r\n{s}b\r\n"
#define TRYAGAIN "-TRYAGAIN Multiple keys request during rehashing of slot\r\n"

enum { LONGEST_PAUSE_MS = 50 }; /* between two tries of a request */

static struct cluster_plan *plan;

/* Takes the place of clusters.c, which would ask the nodes for their slots. */
struct cluster_plan *clusters_plan(const struct clusters *all, const char *pool)
{
	(void)all, (void)pool;
	return plan;
}

static void make_cluster(struct pool_spec *pool)
{
	struct cluster_map *map = cluster_map_read(SLICE(NODES), "127.0.0.1", NODES_BY_IP);
	ck_assert_ptr_nonnull(map);
	pool->distribution = RING_REDIS_CLUSTER;
	plan = cluster_plan_new(pool, map);
	pool_spec_fini(pool);
	pool_spec_share(pool, &plan->spec);
	cluster_map_free(&map);
}

static struct sock *start(void)
{
	sim_start("redis", 1, "", "");
	sim.edit_pool = make_cluster;
	sim_swap("redis", 1, "    timeout_ms: 60000\n", "");
	return sim_client();
}

static void stop(void)
{
	ck_assert_uint_eq(sim_live(), 0);
	sim_stop();
	cluster_plan_unref(plan);
}

/* The keys of the MSET are apart for `ms`: the node refuses each try. It must get no other
 * command. */
static void refuse_for(uint32_t ms)
{
	struct sock *node = sim_server(0);
	for (; ms > 0; ms--) {
		if (node->out_n > 0) {
			sim_expect(node, MSET);
			sim_send(node, TRYAGAIN);
		}
		sim_pass_ms(1);
	}
}

/* The client waits for `waited_ms` and leaves. The move ends `moving_ms` later. */
static const struct {
	uint32_t waited_ms, moving_ms;
	bool writes_run;
} departures[] = {
	{ 1, 1, true },
	{ 199, 999 - LONGEST_PAUSE_MS, true },
	{ 200, 1, false },
	{ 1, 1000 + LONGEST_PAUSE_MS, false },
};

/* An even _i closes the connection, and an odd one resets it. */
START_TEST(the_writes_of_a_client_that_has_gone_run_unless_it_has_given_up)
{
	struct sock *c = start();
	sim_send(c, MSET INCR);
	sim_expect(sim_server(0), "*2\r\n$7\r\nCLUSTER\r\n$4\r\nMYID\r\n");
	sim_send(sim_server(0), "$40\r\n" NODE_ID "\r\n");
	sim_expect(sim_server(0), "*1\r\n$4\r\nPING\r\n");
	sim_send(sim_server(0), "+PONG\r\n");
	refuse_for(departures[_i / 2].waited_ms);
	if (_i % 2 == 0) c->eof = true;
	else c->error = ECONNRESET;
	sim_send_bytes(c, "", 0);
	refuse_for(departures[_i / 2].moving_ms);
	sim_pass_ms(LONGEST_PAUSE_MS);
	if (departures[_i / 2].writes_run) {
		sim_expect(sim_server(0), MSET);
		sim_send(sim_server(0), "+OK\r\n");
		sim_expect(sim_server(0), INCR);
		sim_send(sim_server(0), ":2\r\n");
	}
	sim_pass_ms(2000);
	sim_expect(sim_server(0), "%s", "");
	ck_assert(c->closed);
	stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("slots");
	tcase_add_loop_test(t, the_writes_of_a_client_that_has_gone_run_unless_it_has_given_up, 0,
			    2 * sizeof(departures) / sizeof(departures[0]));
	return sim_run("slots", t);
}
