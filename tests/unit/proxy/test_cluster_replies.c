/* What the nodes of a Redis Cluster say: their map, and their redirections. */
#include <check.h>
#include <stdio.h>

#include "common/client/cluster_map.h"
#include "proxy/server/base/redirection.h"

#define COUNT(a) ((int)(sizeof(a) / sizeof((a)[0])))
#define A	 "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define B	 "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define C	 "cccccccccccccccccccccccccccccccccccccccc"
#define D	 "dddddddddddddddddddddddddddddddddddddddd"
#define MYSELF	 A " 10.0.0.1:6379@16379,one.example myself,master - 0 0 1 connected"

static const char nodes[] =
    B " ::1:6380@16380,,tls-port=0,shard-id=" B " master,fail? - 0 0 2 connected 101-16383\n" MYSELF
      " 0-50 99 [7->-" B "] [200-<-" B "]\n" C " 10.0.0.3:6379 slave " A " 0 0 1 connected\n" D
      " :0@0 master,fail,noaddr - 0 0 3 disconnected 60-70\n";

START_TEST(a_map_has_owners_replicas_and_moves)
{
	struct cluster_map *map = cluster_map_read(slice_of(nodes), "seed", NODES_BY_IP);
	ck_assert_uint_eq(map->node_count, 3);
	ck_assert_uint_eq(map->served_count, 51 + 1 + 16283);
	ck_assert_str_eq(map->nodes[map->reporter].id, A);
	ck_assert_str_eq(map->nodes[map->owners[99]].id, A);
	ck_assert_str_eq(map->nodes[map->owners[16383]].endpoint.host, "::1");
	ck_assert_uint_eq(map->owners[60], NO_NODE);
	ck_assert_uint_eq(map->owners[100], NO_NODE);
	ck_assert(map->has_lost_owner);
	ck_assert(cluster_map_node(map, B)->has_failed);
	ck_assert_str_eq(cluster_map_node(map, C)->primary_id, A);
	ck_assert_uint_eq(map->move_count, 2);
	ck_assert_str_eq(map->moves[0].to, B);
	ck_assert_uint_eq(map->moves[1].slot, 200);
	ck_assert_str_eq(map->moves[1].to, A);
	cluster_map_free(&map);
}
END_TEST

static const struct {
	const char *endpoint; /* in CLUSTER SLOTS */
	const char *named, *unnamed;
} namings[] = {
	{ "$8\r\n10.0.0.1\r\n", "10.0.0.1", "10.0.0.3" },
	{ "$11\r\none.example\r\n", "one.example", "10.0.0.3" },
	{ "$-1\r\n", "seed", "seed" },
};

START_TEST(nodes_are_reached_as_the_cluster_prefers)
{
	char reply[100];
	snprintf(reply, sizeof(reply), "*1\r\n*3\r\n:0\r\n:9\r\n*2\r\n%s:6379\r\n",
		 namings[_i].endpoint);
	struct cluster_map *map =
	    cluster_map_read(slice_of(nodes), "seed", cluster_naming_read(slice_of(reply)));
	ck_assert_str_eq(cluster_map_node(map, A)->endpoint.host, namings[_i].named);
	ck_assert_str_eq(cluster_map_node(map, C)->endpoint.host, namings[_i].unnamed);
	cluster_map_free(&map);
}
END_TEST

static const char *const no_maps[] = {
	"",
	MYSELF " 16384\n",
	MYSELF " 9-8\n",
	MYSELF " 0-9 9\n",
	MYSELF " 0\n" MYSELF " 1\n",
	B " 10.0.0.2:6379@1 master - 0 0 1 connected 0-16383\n",
	A " a\"b:6379@1 myself,master - 0 0 1 connected 0-16383\n",
	A " 10.0.0.1:6379@1 myself,master -\n",
};

START_TEST(a_text_that_makes_no_sense_gives_no_map)
{
	ck_assert_ptr_null(cluster_map_read(slice_of(no_maps[_i]), "seed", NODES_BY_IP));
}
END_TEST

static const struct {
	const char *reply, *host;
	enum redirection_kind kind;
	uint32_t slot, port;
} redirections[] = {
	{ "-MOVED 3999 10.0.0.1:6381\r\n", "10.0.0.1", REDIRECTION_MOVED, 3999, 6381 },
	{ "-MOVED 16383 fe80::1:6381\r\n", "fe80::1", REDIRECTION_MOVED, 16383, 6381 },
	{ "-ASK 0 :6381\r\n", "", REDIRECTION_ASK, 0, 6381 },
	{ "-TRYAGAIN Multiple keys\r\n", "", REDIRECTION_TRY_AGAIN, 0, 0 },
	{ "-CLUSTERDOWN Hash slot not served\r\n", "", REDIRECTION_UNSERVED, 0, 0 },
	{ "-CLUSTERDOWN The cluster is down\r\n", "", REDIRECTION_DOWN, 0, 0 },
	{ "-MOVED 16384 a:1\r\n", "", REDIRECTION_NONE, 0, 0 },
	{ "-MOVED 1 a:65536\r\n", "", REDIRECTION_NONE, 0, 0 },
	{ "-MOVED elsewhere\r\n", "", REDIRECTION_NONE, 0, 0 },
	{ "+MOVED 1 a:1\r\n", "", REDIRECTION_NONE, 0, 0 },
};

START_TEST(a_redirection_is_read)
{
	const struct redirection r = redirection_read(slice_of(redirections[_i].reply));
	ck_assert_int_eq(r.kind, redirections[_i].kind);
	ck_assert_uint_eq(r.slot, redirections[_i].slot);
	ck_assert_uint_eq(r.port, redirections[_i].port);
	ck_assert(slice_eq(r.host, slice_of(redirections[_i].host)));
}
END_TEST

int main(void)
{
	Suite *s = suite_create("cluster_replies");
	TCase *tc = tcase_create("cluster_replies");
	tcase_add_test(tc, a_map_has_owners_replicas_and_moves);
	tcase_add_loop_test(tc, nodes_are_reached_as_the_cluster_prefers, 0, COUNT(namings));
	tcase_add_loop_test(tc, a_text_that_makes_no_sense_gives_no_map, 0, COUNT(no_maps));
	tcase_add_loop_test(tc, a_redirection_is_read, 0, COUNT(redirections));
	suite_add_tcase(s, tc);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	const int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
