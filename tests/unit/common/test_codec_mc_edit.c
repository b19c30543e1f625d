/* What routes change in memcached's requests. */
#include <check.h>

#include "common/proto/memcached/codec_mc.h"

enum { NOW = 1800000000 };

static const struct {
	unsigned op;
	const char *head;
	int32_t exptime;
	bool lowers;
	const char *want;
} exptimes[] = {
	{ MC_SET, "set k 5 0 3\r\n", 600, false, "set k 5 600 3\r\n" },
	{ MC_SET, "set k 5 0 3\r\n", 600, true, "set k 5 600 3\r\n" },
	{ MC_SET, "set k 5 60 3\r\n", 600, true, "set k 5 60 3\r\n" },
	{ MC_SET, "set k 5 60 3\r\n", 600, false, "set k 5 600 3\r\n" },
	{ MC_SET, "set k 5 -1 3\r\n", 600, true, "set k 5 -1 3\r\n" },
	{ MC_SET, "set k 5 1800000599 3\r\n", 600, true, "set k 5 1800000599 3\r\n" },
	{ MC_SET, "set k 5 1800000601 3\r\n", 600, true, "set k 5 600 3\r\n" },
	{ MC_SET, "set k 5 60 3\r\n", -1, false, "set k 5 -1 3\r\n" },
	{ MC_MS, "ms k 3\r\n", -1, true, "ms k 3 T-1\r\n" },
	{ MC_CAS, "cas k 5 0 3 77\r\n", 9, true, "cas k 5 9 3 77\r\n" },
	{ MC_TOUCH, "touch k 0\r\n", 9, true, "touch k 9\r\n" },
	{ MC_GAT, "gat 0 k\r\n", 9, true, "gat 9 k\r\n" },
	{ MC_MS, "ms k 3\r\n", 9, true, "ms k 3 T9\r\n" },
	{ MC_MS, "ms k 3 T0 c\r\n", 9, true, "ms k 3 T9 c\r\n" },
	{ MC_MS, "ms k 3 F1 T5\r\n", 9, true, "ms k 3 F1 T5\r\n" },
	{ MC_MG, "mg k v\r\n", 9, true, "mg k v\r\n" },
	{ MC_MG, "mg T0 N0 v\r\n", 9, true, "mg T0 N9 v\r\n" }, /* the key is T0 */
	{ MC_MA, "ma k N0 T20\r\n", 9, true, "ma k N9 T9\r\n" },
	{ MC_MD, "md k\r\n", 9, false, "md k\r\n" },
	{ MC_SET, "set k 5 60 3\r\n", 0, true, "set k 5 60 3\r\n" },
	/* a value behind the line */
	{ MC_SET, "set k 5 0 6\r\n a b \n\r\n", 9, true, "set k 5 9 6\r\n a b \n\r\n" },
	{ MC_MS, "ms k 4\r\n T0 \r\n", 9, true, "ms k 4 T9\r\n T0 \r\n" },
};

START_TEST(changes_lifetimes)
{
	struct scratch out = { 0 };
	const struct op_info *info = &mc_ops[exptimes[_i].op];
	ck_assert(mc_has_exptime(info));
	mc_put_exptime(info, slice_of(exptimes[_i].head), exptimes[_i].exptime, exptimes[_i].lowers,
		       NOW, &out);
	ck_assert_msg(slice_eq(scratch_slice(&out), slice_of(exptimes[_i].want)), "%s became %.*s",
		      exptimes[_i].head, (int)out.n, out.p);
	scratch_fini(&out);
}
END_TEST

static const struct {
	const char *reply, *token, *body; /* body NULL: there is no value */
	uint32_t flags;
} values[] = {
	{ "VALUE k 7 3\r\nabc\r\nEND\r\n", "", "abc\r\n", 7 },
	{ "VALUE k 4294967295 0 99\r\n\r\nEND\r\n", "99", "\r\n", UINT32_MAX },
	{ "END\r\n", NULL, NULL, 0 },
	{ "SERVER_ERROR x\r\n", NULL, NULL, 0 },
	{ "VALUE k 7 3\r\nab", NULL, NULL, 0 },
	{ "VALUE k 7 18446744073709551615\r\nab\r\n", NULL, NULL, 0 },
	{ "VALUE k 7 3", NULL, NULL, 0 },
	{ "", NULL, NULL, 0 },
};

START_TEST(reads_a_value)
{
	struct mc_value v;
	const bool good = mc_read_value(slice_of(values[_i].reply), &v);
	ck_assert_int_eq(good, values[_i].body != NULL);
	if (!good) return;
	ck_assert(slice_eq(v.key, SLICE("k")) && slice_eq(v.token, slice_of(values[_i].token)));
	ck_assert(slice_eq(v.body, slice_of(values[_i].body)));
	ck_assert_uint_eq(v.flags, values[_i].flags);
}
END_TEST

START_TEST(changes_keys)
{
	struct scratch out = { 0 };
	const struct slice k = SLICE("k");
	const struct slice whole = SLICE("/a/b/k");
	ck_assert(mc_put_key(&mc_ops[MC_SET], SLICE("set /a/b/k 0 0 3\r\n"), whole, k, &out));
	ck_assert(mc_put_key(&mc_ops[MC_GAT], SLICE("gat 5 /a/b/k\r\n"), whole, k, &out));
	ck_assert(mc_put_key(&mc_ops[MC_GET], SLICE("get /a/b/k\r\n"), whole, k, &out));
	ck_assert(!mc_put_key(&mc_ops[MC_MG], SLICE("mg L2EvYi9r b\r\n"), whole, k, &out));
	ck_assert(slice_eq(scratch_slice(&out), SLICE("set k 0 0 3\r\ngat 5 k\r\nget k\r\n")));

	const struct slice before = SLICE("/a/b/");
	scratch_clear(&out);
	ck_assert(
	    mc_rename_keys(&mc_ops[MC_GET], SLICE("VALUE k 0 1\r\nv\r\nEND\r\n"), 0, before, &out));
	ck_assert(
	    mc_rename_keys(&mc_ops[MC_MG], SLICE("VA 2 f0 kk t1\r\n k\r\n"), 0, before, &out));
	ck_assert(slice_eq(scratch_slice(&out), SLICE("VALUE /a/b/k 0 1\r\nv\r\nEND\r\n"
						      "VA 2 f0 k/a/b/k t1\r\n k\r\n")));
	ck_assert(!mc_rename_keys(&mc_ops[MC_GET], SLICE("END\r\n"), 0, before, &out));
	ck_assert(!mc_rename_keys(&mc_ops[MC_MG], SLICE("VA 2\r\n k\r\n"), 0, before, &out));
	ck_assert(!mc_rename_keys(&mc_ops[MC_SET], SLICE("STORED\r\n"), 0, before, &out));
	scratch_clear(&out);
	const struct slice two =
	    SLICE("VALUE a:k 0 9\r\nVALUE a:k\r\nVALUE a:l 0 0 7\r\n\r\nEND\r\n");
	ck_assert(mc_rename_keys(&mc_ops[MC_GETS], two, 2, SLICE("b"), &out));
	scratch_put(&out, "", 1);
	ck_assert_str_eq(out.p, "VALUE bk 0 9\r\nVALUE a:k\r\nVALUE bl 0 0 7\r\n\r\nEND\r\n");
	scratch_clear(&out);
	ck_assert(mc_rename_keys(&mc_ops[MC_GET], SLICE("VALUE k::1 0 1\r\nv\r\nEND\r\n"),
				 MC_WHOLE_KEY, k, &out));
	ck_assert(mc_rename_keys(&mc_ops[MC_MD], SLICE("HD kk::1\r\n"), MC_WHOLE_KEY, k, &out));
	ck_assert(slice_eq(scratch_slice(&out), SLICE("VALUE k 0 1\r\nv\r\nEND\r\nHD kk\r\n")));
	scratch_fini(&out);
}
END_TEST

/* No kind of request is forgotten: each has a group or none, and an answer of its own form. */
START_TEST(knows_all_operations)
{
	ck_assert_int_eq(mc_group(&mc_ops[MC_GATS]), OP_GET_LIKE);
	ck_assert_int_eq(mc_group(&mc_ops[MC_MS]), OP_UPDATE_LIKE);
	ck_assert_int_eq(mc_group(&mc_ops[MC_TOUCH]), OP_NO_GROUP);
	ck_assert_str_eq(mc_plain_op(&mc_ops[MC_MD], SLICE("md k\r\n"))->name, "delete");
	ck_assert_str_eq(mc_plain_op(&mc_ops[MC_INCR], SLICE("incr k 1\r\n"))->name, "incr");
	ck_assert_str_eq(mc_plain_op(&mc_ops[MC_MS], SLICE("ms k 2\r\n MA\r\n"))->name, "set");
	ck_assert_str_eq(mc_plain_op(&mc_ops[MC_MS], SLICE("ms k 2 ME\r\nab\r\n"))->name, "add");
	ck_assert_str_eq(mc_plain_op(&mc_ops[MC_MA], SLICE("ma k MD\r\n"))->name, "decr");
	for (unsigned i = MC_GET; i <= MC_ME; i++) {
		struct reply_resume resume = { 0 };
		struct reply reply;
		const struct slice sent = SLICE("get k\r\n");
		struct scratch text = { 0 };
		mc_put_empty(&mc_ops[i], sent, 1, &text);
		ck_assert_int_eq(mc_parse_reply(&mc_ops[i], sent, text.p, text.n, &resume, &reply),
				 PARSE_OK);
		ck_assert_msg(reply.kind == REPLY_MISS, "%s", mc_ops[i].name);
		scratch_fini(&text);
	}
	struct scratch text = { 0 };
	mc_put_empty(&mc_ops[MC_MG], SLICE("mg key O12 v k b t\r\n"), 1, &text);
	ck_assert(slice_eq(scratch_slice(&text), SLICE("EN O12 kkey b\r\n")));
	scratch_fini(&text);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("codec_mc_edit");
	TCase *t = tcase_create("edit");
	tcase_add_loop_test(t, changes_lifetimes, 0, sizeof(exptimes) / sizeof(exptimes[0]));
	tcase_add_loop_test(t, reads_a_value, 0, sizeof(values) / sizeof(values[0]));
	tcase_add_test(t, changes_keys);
	tcase_add_test(t, knows_all_operations);
	suite_add_tcase(s, t);

	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
