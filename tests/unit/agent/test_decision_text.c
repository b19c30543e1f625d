/* The screens read the parts of a decision, and not its words. */
#include <check.h>

#include "agent/coordinate/transition/survey_warnings.h"
#include "agent/store/old_words.h"
#include "agent/view/decision_text.h"

static const struct {
	const char *what, *parts, *text;
} decisions[] = {
	{ "applied", "{\"summary\": \"3 servers\"}", "spec applied: 3 servers" },
	{ "applied", "{\"summary\": \"1 server\", \"remark\": \"; one is out\"}",
	  "spec applied: 1 server; one is out" },
	{ "transition begun", "{\"summary\": \"+ s4\"}", "transition begun: + s4" },
	{ "put back", "{\"summary\": \"the spec was deleted\"}", "put back: the spec was deleted" },
	{ "step", "{\"from\": \"dual\", \"to\": \"dual\", \"remark\": \"a new mark\"}",
	  "transition: a new mark" },
	{ "step", "{\"from\": \"drain-r\", \"to\": \"stable\"}",
	  "transition: the old servers have all keys" },
};

static void text_is(json_t *entry, const char *text)
{
	decision_add_text(entry);
	ck_assert_str_eq(json_string_value(json_object_get(entry, "text")), text);
	json_decref(entry);
}

START_TEST(other_words_change_no_screen)
{
	text_is(json_pack("{s:s, s:s, s:o}", "what", decisions[_i].what, "why", "any other words",
			  "parts", json_loads(decisions[_i].parts, 0, NULL)),
		decisions[_i].text);
}
END_TEST

START_TEST(a_sentence_of_another_form_stays_as_it_is)
{
	text_is(json_pack("{s:s, s:s}", "what", "step", "why", "a: b > c"), "step: a: b > c");
	ck_assert_str_eq(old_words_ejection_reason("2 of 3 nannies and 4 agents: a: b"), "a: b");
	ck_assert_str_eq(old_words_ejection_reason("no replica: timeout"), "no replica: timeout");
}
END_TEST

START_TEST(a_note_stays_whole)
{
	json_t *list = survey_warnings_list("a; b\nc"), *text = survey_warnings_text("a; b\nc");
	json_t *two = json_pack("[s, s]", "a; b", "c");
	ck_assert(json_equal(list, two));
	ck_assert_str_eq(json_string_value(text), "a; b; c");
	ck_assert(json_is_null(survey_warnings_text("")));
	json_decref(json_pack("[o, o, o]", list, text, two));
}
END_TEST

int main(void)
{
	const int count = (int)(sizeof(decisions) / sizeof(decisions[0]));
	Suite *s = suite_create("decision_text");
	TCase *t = tcase_create("decision_text");
	tcase_add_loop_test(t, other_words_change_no_screen, 0, count);
	tcase_add_test(t, a_sentence_of_another_form_stays_as_it_is);
	tcase_add_test(t, a_note_stays_whole);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	const int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
