/* Labels of a store's servers: what they say, and which proxies may serve by an older topology. */
#include <check.h>
#include <stdlib.h>

#include "common/model/pool/label.h"
#include "common/model/pool/ring_body.h"
#include "common/model/topology_message.h"

static const char *const two = "{'lineage':'l','epoch':0,'step':0,'version':1,'pools':{'store':"
			       "{'protocol':'redis','ring_epoch':5,'ring_step':3,'servers':%s}}}";

static struct topology *pool_of(const char *servers)
{
	char text[500];
	struct topology *t;
	struct err_at at;
	snprintf(text, sizeof(text), two, servers);
	for (char *p = text; *p; p++)
		if (*p == '\'') *p = '"';
	json_t *doc = json_loads(text, 0, NULL);
	ck_assert_msg(topology_from_json(doc, &t, &at) == ERR_NONE, "%s: %s", at.where, at.why);
	json_decref(doc);
	return t;
}

static void ring_of(const char *servers, char out[LABEL_RING_CHARS + 1])
{
	struct topology *t = pool_of(servers);
	struct ring *ring;
	ck_assert_int_eq(pool_ring_build(&t->pools[0], &ring), ERR_NONE);
	label_ring(&t->pools[0], ring, out);
	ring_free(&ring);
	topology_free(&t);
}

START_TEST(ring_identity_follows_names_and_addresses)
{
	char a[LABEL_RING_CHARS + 1], b[LABEL_RING_CHARS + 1];
	ring_of("['h:1:1 a','h:2:1 b']", a);
	ring_of("['h:2:1 b','h:1:1 a']", b);
	ck_assert_str_eq(a, b);
	static const char *const others[] = { "['h:1:1 a']", "['h:1:1 a','h:3:1 b']",
					      "['h:1:2 a','h:2:1 b']", "['h:2:1 a','h:1:1 b']" };
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
		ring_of(others[i], b);
		ck_assert_str_ne(a, b);
	}
}
END_TEST

START_TEST(label_survives_its_text)
{
	struct label l = { .cluster = "c",
			   .pool = "store",
			   .server = "s\"0",
			   .epoch = 7,
			   .step = 2 },
		     back;
	struct scratch text = { 0 };
	label_print(&l, &text);
	ck_assert(label_parse(scratch_slice(&text), &back));
	ck_assert_str_eq(back.cluster, "c");
	ck_assert_str_eq(back.server, "s\"0");
	ck_assert_uint_eq(back.epoch, 7);
	ck_assert_uint_eq(back.step, 2);
	ck_assert_str_eq(back.ring, "");
	scratch_fini(&text);
	ck_assert(!label_parse(SLICE("{\"pool\":\"store\"}"), &back));
	ck_assert(!label_parse(SLICE("hello"), &back));
}
END_TEST

START_TEST(proxies_with_an_older_ring_are_refused)
{
	struct topology *t = pool_of("['h:1:1 a','h:2:1 b']");
	const struct pool_spec *pool = &t->pools[0]; /* ring_epoch 5 */
	struct label l = {
		.cluster = "l", .pool = "store", .epoch = 5, .ring = "0123456789abcdef"
	};
	ck_assert(label_allows(&l, "l", pool, "another ring"));
	l.step = 4; /* the same change, a later step */
	ck_assert(!label_allows(&l, "l", pool, "another ring"));
	l.epoch = 6;
	l.step = 0;
	ck_assert(!label_allows(&l, "l", pool, "another ring"));
	ck_assert(label_allows(&l, "l", pool, l.ring));
	ck_assert(label_allows(&l, "", pool, l.ring)); /* pools from a file, the same ring */
	struct transition transition = { 0 };
	t->pools[0].transition = &transition; /* it has no ring of its own to compare */
	ck_assert(!label_allows(&l, "l", pool, l.ring));
	t->pools[0].transition = NULL;
	l.epoch = 1;
	ck_assert(!label_allows(&l, "", pool, "another ring"));
	ck_assert(!label_allows(&l, "another cluster", pool, "another ring"));
	l.ring[0] = 0; /* keys move */
	ck_assert(!label_allows(&l, "", pool, ""));
	strcpy(l.pool, "other");
	ck_assert(label_allows(&l, "", pool, "another ring")); /* two pools share a server */
	topology_free(&t);
}
END_TEST

START_TEST(a_server_with_replicas_counts_by_its_name)
{
	char plain[LABEL_RING_CHARS + 1], one[LABEL_RING_CHARS + 1], other[LABEL_RING_CHARS + 1];
	ring_of("['a:1:1 s0']", plain);
	ring_of("[{'name':'s0','host':'a','port':1,'rack':'x','replicas':[]}]", one);
	ck_assert_str_eq(one, plain);
	ring_of("[{'name':'s0','host':'a','port':1,'replicas':['b:1']}]", one);
	ring_of("[{'name':'s0','host':'c','port':2,'replicas':['b:1 x','[::1]:3']}]", other);
	ck_assert_str_eq(one, other);
	ck_assert_str_ne(one, plain);
}
END_TEST

START_TEST(term_and_process_are_written_only_when_set)
{
	struct label l = { .cluster = "l", .pool = "store", .server = "s0" }, back;
	struct scratch text = { 0 };
	label_print(&l, &text);
	ck_assert_ptr_null(memmem(text.p, text.n, "term", 4));
	ck_assert_ptr_null(memmem(text.p, text.n, "process", 7));
	l.term = 7;
	strcpy(l.process, "abc");
	label_print(&l, &text);
	ck_assert(label_parse(scratch_slice(&text), &back));
	ck_assert_uint_eq(back.term, 7);
	ck_assert_str_eq(back.process, "abc");
	scratch_fini(&text);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("label");
	TCase *c = tcase_create("label");
	tcase_add_test(c, ring_identity_follows_names_and_addresses);
	tcase_add_test(c, label_survives_its_text);
	tcase_add_test(c, proxies_with_an_older_ring_are_refused);
	tcase_add_test(c, a_server_with_replicas_counts_by_its_name);
	tcase_add_test(c, term_and_process_are_written_only_when_set);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
