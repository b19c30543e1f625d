/* mcrouter's macros: what each expands to, and where an error stands. Apostrophes stand for the
 * quotes of JSON, and ~ for a backslash in a string. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/import/mcrouter/macros.h"
#include "common/import/mcrouter/reader.h"
#include "common/model/document/yaml.h"

#define COUNT(array) ((int)(sizeof(array) / sizeof((array)[0])))

static char *json_of(const char *text)
{
	struct scratch out = { 0 };
	for (; *text; text++)
		if (*text == '~') scratch_puts(&out, SLICE("\\\\"));
		else scratch_put(&out, *text == '\'' ? "\"" : text, 1);
	scratch_put(&out, "", 1);
	return out.p;
}

/* Each case stands in line 2 of a file with these macros. */
static const char macros[] =
    "['@import(macros.json)', {"
    "'late': {'type': 'constDef', 'result': '%later%!'},"
    "'later': {'type': 'constDef', 'result': '@twice(o)'},"
    "'unused': {'type': 'constDef', 'result': '@fail(never)'},"
    "'circle': {'type': 'constDef', 'result': ['%circle%']},"
    "'list': {'type': 'constDef', 'result': ['a', 'b', 'c']},"
    "'map': {'type': 'constDef', 'result': {'x': 1, 'y': 2, 'z': 3}},"
    "'server': {'type': 'macroDef', 'params': ['host', {'name': 'port', 'default': '11211'},"
    "  {'name': 'how', 'optional': true}],"
    "  'result': '@if(@defined(how), %host%:%port%:%how%, %host%:%port%)'},"
    "'peek': {'type': 'macroDef', 'result': '%secret%'},"
    "'sum': {'type': 'macroDef', 'params': ['n'], 'result':"
    "  '@if(@less(%n%, @int(1)), @int(0), @add(%n%, @sum(@sub(%n%, @int(1)))))'},"
    "'fork': {'type': 'macroDef', 'params': ['n'], 'result':"
    "  '@if(@empty(%n%), @int(1), @add(@fork(@cut(%n%)), @fork(@cut(%n%))))'},"
    "'cut': {'type': 'macroDef', 'params': ['n'], 'result': '@slice(%n%, @int(1), @int(99))'},"
    "'doubled': {'type': 'macroDef', 'result': {'type': 'process', 'initialValue': 1,"
    "  'dictionary': '@range(@int(1), @int(50))', 'transform': ['%value%', '%value%']}}"
    "}]";

static const char *const files[][2] = {
	{ "etc/macros.json",
	  "{'twice': {'type': 'macroDef', 'params': ['a'], 'result': '%a%%a%'}}" },
	{ "etc/pool.json", "\t// servers\n{'servers': ['@server(%site%)',],}\n\t// end" },
	{ "etc/broken.json", "{'a':\n [1, }" },
	{ "etc/wrong.json", "{'a':\n '%nothing%'}" },
	{ "etc/self.json", "['@import(self.json)']" },
	{ "other/file.json", "[7]" },
};

static struct report report;
static json_t *result;

static void expand(const char *value, uint32_t budget)
{
	struct mcrouter_options o = { .region = "eu/cache",
				      .ports = "5000,5001",
				      .params = "site:ams,url:a:b,hostid:no",
				      .by_name = json_pack("{s:s}", "num_proxies", "12"),
				      .macro_budget = budget };
	struct sources sources = { .is_closed = true };
	for (int i = 0; i < COUNT(files); i++) {
		char *text = json_of(files[i][1]);
		sources_put(&sources, files[i][0], slice_of(text), 0);
		free(text);
	}
	char *whole = xasprintf("{'macros': %s,\n'it': %s}", macros, value), *text = json_of(whole);
	report = (struct report){ .label = "etc/main.json" };
	struct node *doc = yaml_parse(text, strlen(text), &report);
	ck_assert_msg(doc != NULL, "%s", value);
	struct node *out = mcrouter_expand(doc, &o, &sources, &report);
	ck_assert((out == NULL) == (report.error_count > 0));
	result = out ? node_to_json(node_get(out, "it")) : NULL;
	node_free(&out);
	node_free(&doc);
	sources_fini(&sources);
	json_decref(o.by_name);
	free(whole);
	free(text);
}

static void teardown(void)
{
	json_decref(result);
	report_fini(&report);
}

static const char *const good[][2] = {
	/* Names and calls */
	{ "'%late%'", "'oo!'" },
	{ "['@server(a)', '@server( a , 1, ssl )', {'type': 'server', 'host': 'b', 'how': 'c'}]",
	  "['a:11211','a:1:ssl','b:11211:c']" },
	{ "'@sum(@int(10))'", "55" },
	{ "{'vars': {'m': 'twice'}, 'a': '@%m%(x)', 'b': {'type': '%m%', 'a': 'y'}}",
	  "{'a':'xx','b':'yy'}" },
	{ "{'vars': {'a': '%b%1', 'b': '%site%', 'list': 5}, '%a%': '%list%'}", "{'ams1':5}" },
	{ "{'type': 'define', 'vars': {'a': [1]}, 'result': '%a%'}", "[1]" },
	{ "['@defined(list)', '@defined(twice)', '@defined(item)']", "[true,false,false]" },
	{ "{'type': 'PoolRoute', 'pool': '@twice()', 'n': null}",
	  "{'type':'PoolRoute','pool':'','n':null}" },
	{ "['~@a~%b~~', '@twice(~,~) ~ )', 'a@b']", "['@a%b~',',)  ,)  ','a@b']" },
	{ "'@twice(\n a\n )'", "'aa'" },
	/* The command line */
	{ "['%default-route%', '%default-region%', '%default-cluster%', '%router-name%', '%url%']",
	  "['/eu/cache/','eu','cache','5000','a:b']" },
	{ "['%num-proxies%', '%mcr_opts-num_proxies%', '@isInt(%hostid%)']", "[12,'12',true]" },
	/* Other files */
	{ "'@import(pool.json)'", "{'servers':['ams:11211']}" },
	{ "['@import(file:other/file.json)', '@import(pool.json, @fail(no))']",
	  "[[7],{'servers':['ams:11211']}]" },
	{ "['@import(none.json, %list%)', '@import(broken.json, a)', '@import(wrong.json, b)']",
	  "[['a','b','c'],'a','b']" },
	/* Kinds and numbers */
	{ "['@int( -7 )', '@int(@double(3))', '@int(@bool(yes))', '@double(0.5)']",
	  "[-7,3,1,0.5]" },
	{ "['@str(@int(12))', '@str(@double(0.1))', '@str(@bool(true))']", "['12','0.1','1']" },
	{ "['@bool(0)', '@bool(True)', '@bool(@int(2))', '@not(@bool(off))']",
	  "[false,true,true,true]" },
	{ "['@isArray(%list%)', '@isObject(%map%)', '@isString(1)', '@isBool(@bool(1))', "
	  "'@isDouble(@double(1))', '@isInt(1)']",
	  "[true,true,true,true,true,false]" },
	{ "{'vars': {'a': -17, 'b': 5}, 'r': ['@add(%a%,%b%)', '@sub(%a%,%b%)', '@mul(%a%,%b%)', "
	  "'@div(%a%,%b%)', '@mod(%a%,%b%)']}",
	  "{'r':[-12,-22,-85,-3,-2]}" },
	{ "{'vars': {'a': 12, 'b': 2, 'c': 6}, 'r': ['@bitwiseAnd(%a%,%c%)', "
	  "'@bitwiseOr(%a%,%c%)', "
	  "'@bitwiseXor(%a%,%c%)', '@bitwiseNot(%a%)', '@bitwiseLeftShift(%a%,%b%)', "
	  "'@bitwiseRightShift(%a%,%b%)']}",
	  "{'r':[4,14,10,-13,48,3]}" },
	{ "['@and(@bool(0), @fail(no))', '@and(@bool(1), @bool(1))', '@or(@bool(1), @fail(no))', "
	  "'@or(@bool(0), @bool(0))']",
	  "[false,true,true,false]" },
	{ "['@less(10, 9)', '@less(@int(10), @int(9))', '@equals(@int(1), @double(1))', "
	  "'@equals(1, @int(1))', {'type': 'equals', 'A': '%map%', 'B': {'z': 3, 'x': 1, 'y': 2}}, "
	  "{'type': 'equals', 'A': '%map%', 'B': {'z': 3, 'x': 1, 'y': 0}}]",
	  "[true,false,true,false,true,false]" },
	/* Texts, lists and mappings */
	{ "['@keys(%map%)', '@values(%map%)', '@size(%map%)', '@size(four)', '@empty()', "
	  "'@empty(%list%)']",
	  "[['x','y','z'],[1,2,3],3,4,true,false]" },
	{ "[{'type': 'merge', 'params': ['%map%', {'a': 0, 'x': 9}]}, "
	  "{'type': 'merge', 'params': ['%list%', [1]]}, '@merge(%list%)']",
	  "[{'x':9,'y':2,'z':3,'a':0},['a','b','c',1],'abc']" },
	{ "['@select(%map%, y)', '@select(%list%, @int(-1))', '@select(%list%, @int(3), no)', "
	  "'@select(%map%, x, @fail(no))']",
	  "[2,'c','no',1]" },
	{ "['@slice(%list%, @int(1), @int(9))', '@slice(%map%, a, y)', '@slice(word, @int(-1), "
	  "@int(1))', "
	  "'@slice(word, @int(2), @int(1))']",
	  "[['b','c'],{'x':1,'y':2},'wo','']" },
	{ "['@split(a--b--, --)', '@split(ab,)', '@range(@int(-1), @int(1))', '@range(@int(1), "
	  "@int(0))']",
	  "[['a','b',''],['ab'],[-1,0,1],[]]" },
	{ "['@contains(%list%, b)', '@contains(%map%, b)', '@contains(abc, bc)', "
	  "'@contains(%list%, d)']",
	  "[true,false,true,false]" },
	{ "['@set(%list%, @int(0), z)', '@set(%map%, y, n)', '%list%']",
	  "[['z','b','c'],{'x':1,'y':'n','z':3},['a','b','c']]" },
	{ "{'type': 'sort', 'dictionary': ['b', 20, 'a', 3]}", "[3,20,'a','b']" },
	/* Loops */
	{ "{'type': 'transform', 'dictionary': '%list%', 'itemName': 'h', "
	  "'itemTransform': '@server(%h%, @str(%key%))'}",
	  "['a:0','b:1','c:2']" },
	{ "{'type': 'transform', 'dictionary': {'a': ['p', 'q'], 'b': [], 'c': 'r'}, "
	  "'keyTransform': '%item%', 'itemTransform': '%key%'}",
	  "{'p':'a','q':'a','r':'c'}" },
	{ "{'type': 'process', 'dictionary': '%map%', 'initialValue': '', 'valueName': 'all', "
	  "'transform': '%all%%key%%item%'}",
	  "'x1y2z3'" },
	{ "{'type': 'foreach', 'from': '%map%', 'where': '@less(@int(1), %item%)'}",
	  "{'y':2,'z':3}" },
	{ "{'type': 'foreach', 'from': '%map%', 'key': 'k', 'top': 2, 'use': ['%k%', '%item%']}",
	  "['x',1,'y',2]" },
	{ "[{'type': 'foreach', 'from': '%list%', 'use': {'%item%': '%key%'}}, "
	  "{'type': 'foreach', 'from': '%list%', 'where': false, 'noMatchResult': 0}, "
	  "{'type': 'foreach', 'from': {}}]",
	  "[{'a':0,'b':1,'c':2},0,{}]" },
	/* The two numbers that mcrouter has for these arguments */
	{ "['@str(@hash(abcd))', '@str(@hash(@int(2313)))']",
	  "['6660178300034425268','-4996987850411076878']" },
	/* As std::shuffle() of GCC 12 with std::minstd_rand; 46,340 is the most that it takes in
	   pairs */
	{ "['@shuffle(@range(@int(1), @int(7)), @int(42))', '@shuffle(@range(@int(1), @int(8)), "
	  "@int(0))']",
	  "[[3,6,4,7,1,5,2],[6,8,2,5,1,3,7,4]]" },
	{ "'@slice(@shuffle(@range(@int(1), @int(46340)), @int(7)), @int(0), @int(2))'",
	  "[2108,32647,37962]" },
	{ "'@slice(@shuffle(@range(@int(1), @int(46341)), @int(7)), @int(0), @int(2))'",
	  "[17718,35643,17119]" },
	{ "{'vars': {'all': '@range(@int(1), @int(30))'}, 'r': ['@equals(@shuffle(%all%), "
	  "@shuffle(%all%))', "
	  "'@equals(@sort(@shuffle(%all%)), %all%)']}",
	  "{'r':[false,true]}" },
	{ "['@isLocalIp(127.0.0.1)', '@isLocalIp(192.0.2.99)', '@isLocalIp(word)']",
	  "[true,false,false]" },
};

START_TEST(expands)
{
	expand(good[_i][0], 0);
	ck_assert_msg(result != NULL, "%s: %s", good[_i][0], report.items[0].at.why);
	char *got = json_dumps(result, JSON_COMPACT | JSON_ENCODE_ANY),
	     *want = json_of(good[_i][1]);
	ck_assert_str_eq(got, want);
	free(got);
	free(want);
}

/* Each name gets its share of the keys, and a name that is added takes keys only for itself. */
START_TEST(weighted_hash_is_consistent)
{
	expand(
	    "{'type': 'transform', 'dictionary': '@range(@int(1), @int(4000))', 'itemTransform': ["
	    "{'type': 'weightedHash', 'key': 'k%item%', 'dictionary': {'a': 3, 'b': 1, 'c': 0}},"
	    "{'type': 'weightedHash', 'key': 'k%item%', 'dictionary': {'d': 1, 'b': 1, 'a': 3}}]}",
	    0);
	unsigned count[4] = { 0 };
	size_t i;
	json_t *pair;
	json_array_foreach (result, i, pair) {
		const char before = *json_string_value(json_array_get(pair, 0));
		const char after = *json_string_value(json_array_get(pair, 1));
		ck_assert(after == before || after == 'd');
		count[before - 'a']++;
	}
	ck_assert(count[0] > 2850 && count[0] < 3150 && count[0] + count[1] == 4000);
}

#define TOO_MUCH "the macros need too much time or memory"

/* The value, the end of the error's place, and a part of its reason. */
static const char *const bad[][3] = {
	{ "'@nothing(x)'", ":2:7", "there is no macro 'nothing'" },
	{ "[1,\n '%nothing%']", ":3:2", "%nothing% is not defined" },
	{ "'100%'", ":2:7", "has no closing" },
	{ "'a%list%'", ":2:7", "a list cannot be part of a string" },
	{ "'@twice(a'", ":2:7", "does not end with ')'" },
	{ "'@twice'", ":2:7", "'twice' needs 'a'" },
	{ "'@twice(a,b)'", ":2:7", "at most 1 arguments, not 2" },
	{ "{'type': 'range', 'from': 1}", ":2:7", "'range' needs 'to'" },
	{ "{'vars': {'secret': 1}, 'a': '@peek'}", "",
	  "%secret% is not defined (called from line 2)" },
	{ "{'vars': [], 'a': 1}", ":2:7", "'vars' cannot be a list" },
	{ "{'%list%': 1}", ":2:7", "'key' cannot be a list" },
	{ "'@add(1, 2)'", ":2:7", "'A' cannot be a string: write @int(...)" },
	{ "'@int(1.5)'", ":2:7", "'1.5' is no whole number" },
	{ "'@bool(perhaps)'", ":2:7", "neither true nor false" },
	{ "'@div(@int(1), @int(0))'", ":2:7", "has no result" },
	{ "'@mod(@int(-9223372036854775808), @int(-1))'", ":2:7", "has no result" },
	{ "'@mul(@int(4611686018427387904), @int(2))'", ":2:7", "has no result" },
	{ "'@select(%map%, q)'", ":2:7", "finds no 'q'" },
	{ "'@set(%list%, @int(3), a)'", ":2:7", "'3' cannot be set in a list of 3" },
	{ "{'type': 'merge', 'params': [[], {}]}", ":2:7", "only lists" },
	{ "{'type': 'foreach', 'from': '%list%', 'use': 'a'}", ":2:7", "'use' cannot be a string" },
	{ "{'type': 'weightedHash', 'key': 1, 'dictionary': {'a': 0}}", ":2:7",
	  "a weight above 0" },
	{ "'@fail(no site)'", ":2:7", "no site" },
	{ "'@import(none.json)'", ":2:7", "'etc/none.json' cannot be read: No such file" },
	{ "'@import(broken.json)'", ":2:7", "etc/broken.json:2:6: " },
	{ "'@import(wrong.json)'", ":2:7", "etc/wrong.json:2:2: %nothing% is not defined" },
	/* Files that try to use up the stack, the time or the memory */
	{ "'%circle%'", "", "lead to themselves" },
	{ "{'vars': {'a': '%b%', 'b': '%a%'}}", "", "lead to themselves" },
	{ "'@import(self.json)'", ":2:7", "lead to themselves" },
	{ "'@fork(aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa)'", "", TOO_MUCH },
	{ "'@range(@int(0), @int(9223372036854775807))'", ":2:7", TOO_MUCH },
	{ "'@doubled'", "", TOO_MUCH },
	{ "'@equals(@doubled, @doubled)'", ":2:7", TOO_MUCH },
	{ "'@import(none.json, @equals(@doubled, @doubled))'", ":2:7", TOO_MUCH },
	{ "{'type': 'process', 'dictionary': '@range(@int(1), @int(99))', 'initialValue': 'a', "
	  "'transform': '%value%%value%'}",
	  "", TOO_MUCH },
	{ "{'type': 'process', 'dictionary': '@range(@int(1), @int(99))', 'initialValue': 1, "
	  "'transform': ['%value%']}",
	  "", "nested deeper than 64" },
};

START_TEST(refuses)
{
	struct err_at at;
	expand(bad[_i][0], 16 << 20);
	ck_assert_msg(report_outcome(&report, &at) == ERR_INVALID, "%s", bad[_i][0]);
	ck_assert_msg(strstr(at.where, bad[_i][1]) && strstr(at.why, bad[_i][2]), "%s: %s: %s",
		      bad[_i][0], at.where, at.why);
}

START_TEST(warns)
{
	expand("{'a': '@import(broken.json, b)',\n'c': 1, 'c': 2}", 0);
	ck_assert_int_eq(json_integer_value(json_object_get(result, "c")), 2);
	report_sort(&report);
	ck_assert_uint_eq(report.count, 2);
	ck_assert_ptr_nonnull(strstr(report.items[0].at.why, "the default is used"));
	ck_assert_str_eq(report.items[1].at.where, "etc/main.json:3:9");
}

int main(void)
{
	Suite *s = suite_create("mcrouter_macros");
	TCase *tc = tcase_create("all");
	tcase_set_timeout(tc, 60);
	tcase_add_checked_fixture(tc, NULL, teardown);
	tcase_add_loop_test(tc, expands, 0, COUNT(good));
	tcase_add_test(tc, weighted_hash_is_consistent);
	tcase_add_loop_test(tc, refuses, 0, COUNT(bad));
	tcase_add_test(tc, warns);
	suite_add_tcase(s, tc);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
